// The plots of one pair or service, with their legend.

import { element, name, say } from "./dom.js";
import { Plot, seconds } from "./plot.js";
import { Poll } from "./poll.js";
import { count, lasted } from "./words.js";

/**
 * @typedef {import("./plot.js").Point} Point
 * @typedef {"points" | "server_points" | "look_up_points"} Part
 * @typedef {object} Answer
 * @property {string} from
 * @property {string} to
 * @property {number} step_seconds
 * @property {({ label: string } & Record<Part, Point[]>)[]} lines
 * @property {number} zones_left_out
 * @property {{ since: string, closed_at: ?string, severity: string, headline: string,
 *   id: string }[]} incidents
 * @property {{ from: string, to: string, reason: string }[]} silences
 */

/** @type {Record<string, string>} */
const MARKS = { warning: "warning", critical: "critical incident", silence: "silence" };

export class Charts {
  /** @type {Poll<Answer>} */
  #poll;
  /** @type {?Answer} */
  #drawn = null;
  #legend = element("div", { class: "legend" });
  #note = element("p", { class: "small" });
  #figures = element("div");
  /** @type {Record<string, [Part, Plot]>} */
  #plots = {
    server: ["server_points", new Plot("Time of the server", "seconds", 0.005)],
    network: ["points", new Plot("Latency of the network", "seconds", 0.0005)],
    loss: ["points", new Plot("Lost packets and failures", "ratio", 0.02)],
    lookUp: ["look_up_points", new Plot("Look-up of the name", "seconds", 0.02)],
  };
  /** The names of those that are shown, in their order. */
  #shown = Object.keys(this.#plots);

  /**
   * @param {import("./poll.js").Page} page
   * @param {?HTMLElement} holder
   */
  constructor(page, holder) {
    this.#poll = new Poll(page, "lines");
    holder?.append(this.#legend, this.#figures, this.#note);
  }

  get answer() {
    return this.#poll.answer;
  }

  clear() {
    this.#poll.clear();
    this.#draw(null);
    this.#note.textContent = "";
  }

  /**
   * @param {{ source: ?string, target: string }} subject
   * @param {{ from: string, to?: string }} period
   * @param {number} every How often it is renewed, in milliseconds.
   * @param {string[]} shown
   */
  show({ source, target }, period, every, shown = this.#shown) {
    this.#shown = shown;
    const query = new URLSearchParams({ ...(source && { source }), target, ...period });
    this.#poll.look(`chart?${query}`, every);
    const { answer, problem } = this.#poll;
    if (answer !== this.#drawn) this.#draw(answer);
    say(this.#note, problem || (answer ? note(answer) : "Reading the history …"));
  }

  /** @param {?Answer} answer */
  #draw(answer) {
    this.#drawn = answer;
    this.#legend.replaceChildren();
    if (!answer?.lines.length) return Object.values(this.#plots).forEach(([, of]) => of.clear());
    const plots = this.#shown.map((key) => this.#plots[key]);
    this.#figures.replaceChildren(...plots.map(([, plot]) => plot.holder));
    const [from, to] = [answer.from, answer.to].map(seconds);
    const frame = { from, to, step: answer.step_seconds, marks: marksOf(answer) };
    for (const [part, plot] of plots) {
      const lines = answer.lines.map((line) => ({ label: line.label, points: line[part] }));
      plot.show(lines, frame);
    }
    const hasFailures = answer.lines.some(({ points }) => points.some((of) => of.failure_ratio));
    const kinds = new Set(frame.marks.map(({ kind }) => kind));
    this.#legend.append(
      ...answer.lines.map(({ label }, index) => entry(`line-${index}`, label)),
      hasFailures ? entry("failures", "failed measurements") : "",
      ...[...kinds].map((kind) => entry(kind, MARKS[kind])),
    );
  }
}

/**
 * @param {string} type
 * @param {string} label
 */
function entry(type, label) {
  return element("span", {}, element("i", { class: `key ${type}` }), name(label));
}

/**
 * Critical incidents come last, so that they are painted over the others.
 * @param {Answer} answer
 */
function marksOf({ incidents, silences, to }) {
  const ofIncidents = incidents.toReversed().map((incident) => ({
    from: seconds(incident.since),
    to: seconds(incident.closed_at ?? to),
    kind: incident.severity,
    text: incident.headline,
  }));
  const ofSilences = silences.map((silence) => ({
    from: seconds(silence.from),
    to: seconds(silence.to),
    kind: "silence",
    text: `silenced: ${silence.reason}`,
  }));
  return [...ofIncidents, ...ofSilences];
}

/** @param {Answer} answer */
function note({ lines, step_seconds: step, zones_left_out: more }) {
  if (!lines.length) return "There is no record of this period.";
  const each = step === 60 ? "minute" : lasted(step);
  const rest = more ? ` Left out: ${count(more, "more zone")}.` : "";
  const shade = "The shade reaches up to the worst result, or to the top.";
  return `A line is the median of each ${each}. ${shade} Times are UTC.${rest}`;
}
