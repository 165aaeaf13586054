// The results of the pulse: short breaks, and facts that cause no alert.

import { Card, element } from "./dom.js";
import { eventsOf } from "./timeline.js";

/**
 * @typedef {{ summary: string, summary_without_count?: string }} BreakText
 * @typedef {{ kind: string, location: object, at: string } & BreakText} Break
 * @typedef {{ kind: string, summary: string }} Fact
 * @typedef {{ is_beating: boolean, summary: string, facts: Fact[] }} Pulse
 * @typedef {{ events: object[], history?: ?object, pulse: ?Pulse }} Known
 * @typedef {{ follower: { known: Known }, shown: { at: ?string } }} Page
 */

const LINES_MAX = 6;
/** An earlier time is shown with the breaks of so many milliseconds before and after it. */
const AROUND = 60_000;

/**
 * Whether only a bot was paused. That is frequent on busy hosts, and no fault of the network.
 * @param {Break} found
 */
export const isMinor = ({ kind }) => kind === "process_paused";

/**
 * The breaks that began in a period, in no order.
 * @param {Known} known
 * @returns {Break[]}
 */
export const breaksOf = ({ events, history }, from = 0, to = Infinity) =>
  eventsOf({ events, history })
    .map((event) => event.break)
    .filter((found) => found && Date.parse(found.at) >= from && Date.parse(found.at) <= to);

/**
 * The latest break of each kind and place, newest first. All pauses of bots are one, the last.
 * @param {Break[]} breaks
 */
export function folded(breaks) {
  /** @type {Map<string, Break & { earlier: number }>} */
  const latest = new Map();
  for (const found of [...breaks].sort((a, b) => Date.parse(b.at) - Date.parse(a.at))) {
    const key = isMinor(found) ? "" : JSON.stringify([found.kind, found.location]);
    const later = latest.get(key);
    if (later) later.earlier++;
    else latest.set(key, { ...found, earlier: 0 });
  }
  for (const found of latest.values()) {
    if (!found.earlier) continue;
    // The bot counts from midnight. A second count, of another period, would look like a mistake.
    const summary = found.summary_without_count ?? found.summary;
    const what = isMinor(found) ? "pauses of bots" : "such breaks";
    found.summary = `${summary} The latest of ${found.earlier + 1} ${what}.`;
  }
  return [...latest.values()].sort((a, b) => Number(isMinor(a)) - Number(isMinor(b)));
}

/**
 * A short list of sentences, or `null` if there are none.
 * @param {{ summary: string }[]} results
 */
export function pulseList(results) {
  const more = results.length - LINES_MAX;
  const texts = results.slice(0, LINES_MAX).map(({ summary }) => summary);
  if (more > 0) texts.push(`${more} more`);
  const lines = texts.map((text) => element("li", { text }));
  return lines.length ? element("ul", { class: "entries small" }, ...lines) : null;
}

/** A card that is there only if it has something to say. */
export class PulseView {
  #page;
  #card = new Card("pulse");

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
  }

  clear() {
    this.#card.clear();
  }

  render() {
    const list = pulseList(this.#results());
    const text = this.#page.shown.at ? "breaks around that time" : "notices without an alert";
    this.#card.show(list && [element("h2", {}, "Pulse", element("span", { text })), list]);
  }

  #results() {
    const { follower, shown } = this.#page;
    if (shown.at) {
      const at = Date.parse(shown.at);
      return folded(breaksOf(follower.known, at - AROUND, at + AROUND));
    }
    const { pulse } = follower.known;
    if (!pulse) return [];
    // In a large mesh, some counters always rise.
    const facts = [...pulse.facts];
    facts.sort((a, b) => +(a.kind === "counter") - +(b.kind === "counter"));
    return pulse.is_beating ? facts : [pulse, ...facts];
  }
}
