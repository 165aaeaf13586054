// The paths between the groups of nodes, such as zones. Those that changed most come first.

import { CardView, element, sparkline } from "./dom.js";
import { median } from "./matrix.js";
import { grouped, groupKey, ordered } from "./selection.js";
import { duration, sentence } from "./words.js";

const ROWS_MAX = 8;
const ROWS_NARROW = 3;
/** A line is made of the values of so many pairs. */
const LINES_MAX = 9;

export class PlacesView extends CardView {
  static id = "places";

  render() {
    const { matrix, incidents } = this.page.shown;
    const chosen = this.page.address.group;
    const groups = matrix ? grouped(ordered(matrix, chosen, incidents)) : [];
    // Without groups, the matrix has nothing to sum up.
    if (matrix?.metric !== "total" || groups.length < 2 || groups.length > 40) return this.clear();
    const pairs = groups.flatMap((from, at) =>
      groups.slice(at).map((to) => ({ from, to, ...measured(this.page.shown, from, to) })),
    );
    const shown = pairs.filter(({ total }) => total > 0).sort((a, b) => b.rank - a.rank);
    const key = groupKey(matrix.nodes, chosen);
    const most = innerWidth < 640 ? ROWS_NARROW : ROWS_MAX;
    const rows = shown.slice(0, most).map((row) => this.#row(row));
    const more = shown.length - rows.length;
    this.card.show(
      element("h2", {}, sentence(key), " to ", key, element("span", { text: "worst first" })),
      element("table", { class: "places" }, element("tbody", {}, ...rows)),
      more > 0 && element("p", { class: "small", text: `${more} more` }),
    );
  }

  #row({ from, to, value, usual, isSpike, red, lossy, slower, unmeasured, tone }) {
    const { address, shown } = this.page;
    const name = from === to ? `in ${from.label}` : `${from.label} ↔ ${to.label}`;
    const open = () => address.show({ from: from.label, to: to.label, find: "" });
    const button = { type: "button", class: "plain", text: name, onclick: open };
    const states = [
      [red, red, "bad"],
      [usual !== null, `was ${duration(usual)}`, "warn"],
      [lossy, `↓ ${lossy} lossy`, "warn"],
      [slower, `${slower} slower`, "warn"],
      [isSpike, "spike", "warn"],
      [unmeasured, `${unmeasured} not measured`, "dim"],
      [true, shown.at ? "worked" : "works", "dim"],
    ];
    const [, state, type] = states.find(([isTrue]) => isTrue);
    const values = lineOf(shown, from, to);
    const line = values.length > 2 ? sparkline(values, 90, 16) : null;
    return element(
      "tr",
      { class: tone },
      element("td", {}, element("button", { ...button, "data-key": `place ${name}` })),
      element("td", { class: "trend" }, line),
      element("td", { class: "number", text: duration(value) }),
      element("td", { class: `number ${type}`, text: state }),
    );
  }
}

/** Both directions between two groups. The share of troubled pairs is the rank. */
function measured({ matrix, recent }, from, to) {
  const between = (one, other) => recent.steadyGroup(matrix, one.nodes, other.nodes);
  const ways = [between(from, to), between(to, from)];
  const sum = (tone) => ways[0].counts[tone] + ways[1].counts[tone];
  const total = ways[0].total + ways[1].total;
  // Within a group, both ways are the same pairs.
  const same = from === to ? 2 : 1;
  const [failed, slower] = [sum("failed") / same, (sum("slower") + sum("slowest")) / same];
  const [lossy, unmeasured] = [sum("lossy") / same, sum("unmeasured") / same];
  // Latency, baseline and tone are all those of the way that is slower than usual, or else longer.
  const longest = [...ways].sort((a, b) => (b.value ?? 0) - (a.value ?? 0));
  const way = longest.find(({ usual }) => usual !== null) ?? longest[0];
  const { value, usual, isSpike } = way;
  const reasons = Object.keys(way.red).flatMap((why) => {
    const pairs = (ways[0].red[why] + ways[1].red[why]) / same;
    return pairs ? `${pairs} ${why}` : [];
  });
  const red = reasons.join(", ");
  const tone = failed ? "failed" : usual !== null ? way.tone : "calm";
  const share = (same * (2 * failed + lossy + slower)) / total;
  const rank = 1e6 * share + (value ?? 0);
  return { total, red, lossy, slower, unmeasured, value, usual, isSpike, tone, rank };
}

/** The median of a few pairs at each time. */
function lineOf({ recent, matrix }, from, to) {
  const name = (node) => matrix.nodes[node].name;
  const some = from.nodes.slice(0, 3);
  const pairs = some.flatMap((source) => to.nodes.slice(0, 3).map((target) => [source, target]));
  const lines = pairs
    .filter(([source, target]) => source !== target)
    .slice(0, LINES_MAX)
    .map(([source, target]) => recent.line(name(source), name(target)));
  return (lines[0] ?? []).map((_, at) => median(lines.map((line) => line[at] ?? null)));
}
