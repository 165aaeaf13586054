// The list of what is not measured: green cells say nothing about it.

import { CardView, element } from "./dom.js";
import { count, moment, sentence } from "./words.js";

/** A part of a mesh may be missing as a whole. The list is for a few nodes. */
const ENTRIES_MAX = 12;

/** Pairs of living nodes, by the reason why they are not measured. */
const REASONS = {
  never: "not measured yet",
  source_busy: "not measured in time, because their source is busy",
  old: "without a new result",
  no_record: "without a record",
};

export class MissingView extends CardView {
  static id = "missing";

  render() {
    const { shown: known } = this.page;
    if (!known.verdict) return this.clear();
    const entries = [
      ...this.#refused(known),
      ...this.#silent(known),
      ...this.#targets(known),
      ...this.#pairs(known),
      ...known.verdict.left.map(({ name, at }) => this.#entry(name, " left at ", moment(at))),
    ];
    if (!entries.length) return this.clear();
    const more = entries.length - ENTRIES_MAX;
    this.card.show(
      element("h2", { text: "Not measured" }),
      element("ul", { class: "entries" }, ...entries.slice(0, ENTRIES_MAX)),
      more > 0 && element("p", { class: "small", text: `${more} more` }),
    );
  }

  #entry(name, ...parts) {
    const isKnown = this.page.shown.matrix?.places.has(name);
    const open = () => this.page.address.openNode(name);
    const button = { type: "button", class: "plain", text: name, onclick: open };
    const keyed = { ...button, "data-key": `missing ${name}` };
    const subject = isKnown ? element("button", keyed) : element("b", { text: name });
    return element("li", {}, subject, ...parts);
  }

  /** Hosts that ask to join and are refused. */
  #refused({ incidents }) {
    const isRefused = ({ state, kind, subkind }) =>
      state === "open" && [kind, subkind].includes("node_refused");
    return incidents.filter(isRefused).map((incident) => {
      const text = incident.headline;
      const since = [" since ", moment(incident.since)];
      return element("li", {}, element("b", { text }), ...since, `. ${incident.advice}.`);
    });
  }

  /** Nodes that measure nothing, or whose results do not arrive. */
  #silent({ matrix, at }) {
    const words = (node) => {
      // A node that was cut off may have measured, and may still be out of reach.
      const unreached = node.state === "dead" ? " was not reached" : "";
      if (at) return `${unreached}: no record of its measurements`;
      return node.state === "dead" ? " does not answer" : ": no results arrive from it";
    };
    const silent = (matrix?.nodes ?? []).filter((node) => node.state === "dead" || !node.visible);
    return silent.map((node) => this.#entry(node.name, words(node)));
  }

  #targets({ mesh, verdict }) {
    const isMissing = ({ joined, problem }) => !joined && problem;
    // A bot with peers needs no other targets to be in the mesh.
    const targets = verdict.nodes.known > 1 ? [] : mesh.targets.filter(isMissing);
    return targets.map(({ target, problem }) => this.#entry(target, `: ${sentence(problem)}`));
  }

  /** The verdict is of another moment than the matrix, so its numbers must fit the cells. */
  #pairs({ verdict: { coverage }, matrix }) {
    const cells = matrix ? matrix.whole.counts.unmeasured + matrix.whole.red.silent : 0;
    if (!cells) return [];
    const fits = cells === coverage.expected_pairs - coverage.measured_pairs;
    const subject = (pairs) => (fits ? count(pairs, "pair") : "Some pairs");
    return Object.entries(coverage.not_measured)
      .filter(([why, pairs]) => pairs && Object.hasOwn(REASONS, why))
      .map(([why, pairs]) => element("li", { text: `${subject(pairs)} ${REASONS[why]}` }));
  }
}
