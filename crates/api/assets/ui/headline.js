// The headline of an incident, which the bot sends, and a figure from the matrix.

import { median } from "./matrix.js";
import { list } from "./words.js";

/** How slow the pairs of an incident are, such as `120 ms instead of 0.3 ms`. */
function slowness({ pairs }, matrix) {
  if (matrix?.metric !== "total" || !matrix.usual.size) return "";
  const slow = [];
  const add = (sources, targets) => {
    for (const source of sources)
      for (const target of targets) {
        const [from, to] = [matrix.places.get(source), matrix.places.get(target)];
        const usual = matrix.usual.get(from * matrix.n + to);
        if (usual !== undefined) slow.push([matrix.cell(from, to).value, usual]);
      }
  };
  add(pairs.sources, pairs.targets);
  if (pairs.both_ways) add(pairs.targets, pairs.sources);
  if (!slow.length) return "";
  const [now, usual] = [0, 1].map((at) => median(slow.map((pair) => pair[at])));
  // More digits would change with every probe.
  const rounded = (seconds) => `${Number((seconds * 1000).toPrecision(2))} ms`;
  return `${rounded(now)} instead of ${rounded(usual)}`;
}

/** What is wrong, and a figure, if there is one. With `isPast`, there is no figure. */
export function headline(incident, matrix = null, isPast = false) {
  const { kind, subkind, summary } = incident;
  const detail = (subkind ?? kind).endsWith("_slow") && !isPast ? slowness(incident, matrix) : "";
  return { text: incident.headline ?? summary, detail };
}

const DOWN = ["bot_down", "node_unreachable"];

/** The headline of all incidents that are or were open at one time, and those that it covers. */
export function worst(open, matrix, isPast = false) {
  const down = open.filter(({ kind }) => DOWN.includes(kind));
  if (down.length < 2 || !DOWN.includes(open[0].kind))
    return { ...headline(open[0], matrix, isPast), covered: open.slice(0, 1) };
  const names = down.map(({ culprit }) => culprit.node).sort();
  return {
    text: `${names.length} nodes ${isPast ? "were" : "are"} down`,
    detail: list(names),
    covered: down,
  };
}
