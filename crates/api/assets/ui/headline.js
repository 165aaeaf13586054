// An incident in about ten words. The bot sends a full sentence, which is the tooltip.

import { median } from "./matrix.js";
import { count, list, sentence } from "./words.js";

/** Words in braces stand for names and for verbs in the right tense. */
const SENTENCES = {
  bot_down: "{who}: the bot {is} down",
  node_unreachable: "{who} {is} unreachable",
  host_cut_off: "{who} {is} cut off from all other nodes",
  inbound_broken: "Other nodes {cannot} connect to {who}",
  outbound_broken: "{who} {cannot} connect to other nodes",
  partition: "{from} and {to} {are} cut off from each other",
  one_way: "{from} {cannot} connect to {to}",
  path_failing: "{from} {cannot} connect to {to}",
  node_lossy: "{who} {loses} packets",
  group_lossy: "Packets {way} {are} lost",
  path_lossy: "Packets {way} {are} lost",
  node_slow: "{who} {is} slow",
  group_slow: "{pair} {is} slow",
  path_slow: "{pair} {is} slow",
  observer_unreliable: "{who} {is} too busy to measure",
  certificate_expired: "The certificate of {who} {has} expired",
  certificate_expiring: "The certificate of {who} must be renewed",
  name_conflict: "Two nodes {are} called {who}",
  target_unanswered: "{who} {does} not answer or does not admit this bot",
  version_skew: "{who}: another version than most",
  original_stuck: "{who} answers, but {is} stuck",
  node_refused: "{who} {is} refused",
  large_packets_lost: "Large packets {way} {are} lost",
  clock_wrong: "The clock of {who} {is} wrong",
  names_not_resolved: "{who} {cannot} resolve host names",
  no_new_connections: "{who} {has} no new connections",
  some_connections_fail: "Some connections {way} {fail}",
  address_conflict: "Two machines {have} the address of {who}",
  check_failed: "A check {fails}: {who}",
};

/** The present and the past of each verb. */
const VERBS = {
  is: ["is", "was"],
  are: ["are", "were"],
  has: ["has", "had"],
  have: ["have", "had"],
  cannot: ["cannot", "could not"],
  loses: ["loses", "lost"],
  fail: ["fail", "failed"],
  fails: ["fails", "failed"],
  does: ["does", "did"],
};

/** A group by its label, such as `fra-1` or `zone 1`, or by its nodes. */
function groupName({ label, is_rest: isRest, nodes: names }) {
  if (label) {
    const value = label.slice(label.indexOf("=") + 1);
    return /^\d+$/.test(value) ? label.replace("=", " ") : value;
  }
  if (isRest) return `the other ${count(names.length, "node")}`;
  return names.length <= 2 ? names.join(" and ") : count(names.length, "node");
}

/** The names in a sentence about this culprit. */
function namesOf(culprit) {
  const { type, node, group, target, source, both_ways: isBoth } = culprit;
  if (type === "node") return { who: node, way: `to and from ${node}`, pair: node };
  if (type === "nodes") return { who: list(group.nodes), way: `of ${groupName(group)}` };
  if (type === "target") return { who: target, way: `to ${target}` };
  const isPath = type === "path";
  const [from, to] = isPath ? [source, target] : [culprit.from, culprit.to].map(groupName);
  const way = isBoth ? `between ${from} and ${to}` : `from ${from} to ${to}`;
  return { from, to, way, who: way, pair: `${from} ${isBoth ? "↔" : "→"} ${to}` };
}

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

/** What is wrong, and a figure, if there is one. `isPast` tells it as something that is over. */
export function headline(incident, matrix = null, isPast = false) {
  const { kind, subkind, culprit, summary } = incident;
  const known = [subkind, kind].find((kind) => Object.hasOwn(SENTENCES, kind ?? ""));
  if (!known) return { text: summary, detail: "" };
  const isMutual = known === "path_failing" && culprit.both_ways;
  const template = isMutual ? "{from} and {to} {cannot} reach each other" : SENTENCES[known];
  const words = namesOf(culprit);
  for (const [verb, tenses] of Object.entries(VERBS)) words[verb] = tenses[Number(isPast)];
  const text = template.replace(/\{(\w+)\}/g, (_, word) => words[word] ?? words.who);
  const detail = known.endsWith("_slow") && !isPast ? slowness(incident, matrix) : "";
  // A sentence begins with a capital letter, unless it begins with a name.
  const { label, is_rest: isRest } = culprit.from ?? {};
  const isName = label ? /=.*\D/.test(label) : !isRest;
  return { text: isName ? text : sentence(text), detail };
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
