// The page of one pair or service: its charts from an hour to a month, and its incidents.

import { Charts } from "./charts.js";
import { byId, Card, element, link, name, say } from "./dom.js";
import { Poll } from "./poll.js";
import { moment } from "./words.js";

/**
 * @typedef {import("./poll.js").Page} Page
 * @typedef {{ check: string, name: ?string, results: { node: string }[] }} Check
 */

/**
 * The periods, and how often each is renewed.
 * @type {Record<string, { label: string, every: number }>}
 */
export const RANGES = {
  "1h": { label: "1 h", every: 20_000 },
  "6h": { label: "6 h", every: 60_000 },
  "1d": { label: "1 day", every: 120_000 },
  "7d": { label: "7 days", every: 600_000 },
  "31d": { label: "31 days", every: 600_000 },
};
/** The most incidents, and the most hosts, that are listed. */
const LISTED_MAX = 20;
/** An earlier time is shown with so much before and after it. */
const AROUND = 1_800_000;

/**
 * The name by which the API finds a check. Its text stands in for a name that others have, too.
 * @param {Check} check
 * @param {Page} page
 */
export function titleOf(check, { follower }) {
  /** @type {{ checks: Check[] }} */
  const { checks } = follower.known;
  const namesakes = checks.filter((other) => other.name === check.name);
  const isNode = follower.known.matrix?.places.has(check.name);
  return check.name && namesakes.length === 1 && !isNode ? check.name : check.check;
}

/**
 * The check that is the chosen target, if it is one.
 * @param {Page} page
 * @returns {Check | undefined}
 */
export function chosenCheck({ address: { target }, follower: { known } }) {
  if (target === null || known.matrix?.places.has(target)) return undefined;
  return known.checks.find((/** @type {Check} */ of) => [of.check, of.name].includes(target));
}

export class TrendView {
  #page;
  #charts;
  #more = new Card("trend-more");
  /** @type {Poll<{ answer: string }>} */
  #history;

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
    this.#charts = new Charts(page, byId("trend-charts"));
    this.#history = new Poll(page, "answer");
  }

  clear() {
    this.#charts.clear();
    this.#history.clear();
    this.#more.clear();
    for (const id of ["trend-title", "trend-ranges"]) byId(id)?.replaceChildren();
  }

  render() {
    const { address } = this.#page;
    const { source, target } = address;
    const range = Object.hasOwn(RANGES, address.chart) ? address.chart : "1h";
    const check = chosenCheck(this.#page);
    const from = source && !check ? [name(source), " ↔ "] : [];
    say(byId("trend-title"), ...from, name(check?.name ?? target));
    const ranges = Object.entries(RANGES).map(([chart, { label }]) =>
      link(address, { chart, at: null }, label, chart === range),
    );
    say(byId("trend-ranges"), ...ranges);
    const period = this.#period(range);
    this.#charts.show({ source, target }, period, RANGES[range].every);
    // A bot has room for the month of one question at a time.
    if (source && this.#charts.answer) {
      const query = new URLSearchParams({ source, target, ...period });
      this.#history.look(`history?${query}`, RANGES[range].every);
    } else this.#history.clear();
    this.#more.show(this.#answer(check), this.#incidents());
  }

  /**
   * @param {string} range
   * @returns {{ from: string, to?: string }}
   */
  #period(range) {
    const at = Date.parse(this.#page.address.at);
    if (!(at + AROUND < this.#page.follower.now)) return { from: `-${range}` };
    return { from: new Date(at - AROUND).toISOString(), to: new Date(at + AROUND).toISOString() };
  }

  /** @param {Check | undefined} check */
  #answer(check) {
    const { address } = this.#page;
    const hosts = (check?.results ?? []).slice(0, LISTED_MAX).map(({ node }) => {
      const isChosen = node === address.source;
      return link(address, { source: isChosen ? null : node }, node, isChosen);
    });
    const text = this.#history.problem || this.#history.answer?.answer;
    if (!hosts.length && !text) return [];
    return [
      element("h2", { text: "Was it the network?" }),
      hosts.length > 0 && element("p", { class: "tabs" }, "For the host ", ...hosts),
      text && element("p", { text }),
    ];
  }

  #incidents() {
    const all = this.#charts.answer?.incidents ?? [];
    const latest = all.toSorted((a, b) => Date.parse(b.since) - Date.parse(a.since));
    const rows = latest.slice(0, LISTED_MAX).map((incident) => {
      const { address } = this.#page;
      const opener = link(address, address.ofIncident(incident), incident.headline);
      return element("li", {}, moment(incident.since), " ", opener);
    });
    if (!rows.length) return [];
    const title = all.length > rows.length ? `The latest of ${all.length} incidents` : "Incidents";
    return [element("h2", { text: title }), element("ul", { class: "entries" }, ...rows)];
  }
}
