// The panel of a service outside the mesh: whether it was the network, and its latency and loss.

import { Chart } from "./chart.js";
import { element } from "./dom.js";
import { Panel } from "./panel.js";
import { SPANS } from "./timeline.js";
import { duration, percent } from "./words.js";

/**
 * @typedef {{ check: string, name: string | null }} Check
 * @typedef {object} Page
 * @property {{ target: string }} address
 * @property {{ known: { checks: Check[] } }} follower
 * @typedef {{ attempts: number, failures: number, retransmissions: number }} Counts
 * @typedef {{ packet_loss_ratio?: number }} Loss
 * @typedef {Loss & { at: string, state: string, median_seconds: number | null }} Point
 * @typedef {object} Past The answer of the history about a check.
 * @property {string} source
 * @property {string} target
 * @property {string} check
 * @property {string} answer
 * @property {Counts} measured
 * @property {number | null} usual_seconds
 * @property {{ loss_ratio: number } | null} noticeable
 * @property {Point[]} points
 * @property {Point[]} [server_points]
 */

/** An earlier time is shown with so much before and after it. */
const AROUND = 1_800_000;
const NONE = { value: null, isFailed: false };

/**
 * The name by which the API finds a check. Its text stands in for a name that others have, too.
 * @param {Check} check
 * @param {Page} page
 */
export function titleOf({ check, name }, { follower }) {
  const namesakes = follower.known.checks.filter((other) => other.name === name);
  return name && namesakes.length === 1 ? name : check;
}

/**
 * Whether the chosen target is a check.
 * @param {Page} page
 */
export function isService({ address: { target }, follower }) {
  return follower.known.checks.some((check) => [check.check, check.name].includes(target));
}

export class ServicePanel extends Panel {
  /** The history changes once a minute, and takes time to read. */
  static every = 20_000;
  /** @type {Chart[] | null} */
  #charts = null;

  /** @param {Page} page */
  constructor(page) {
    super(page, "service");
  }

  clear() {
    super.clear();
    this.#charts?.forEach((chart) => chart.destroy());
    this.#charts = null;
  }

  render() {
    const { source, target, span, at } = this.page.address;
    if (source === null || !isService(this.page)) return this.clear();
    const query = new URLSearchParams({ source, target });
    const time = Date.parse(at);
    if (time) {
      query.set("from", new Date(time - AROUND).toISOString());
      if (time + AROUND < this.page.follower.now)
        query.set("to", new Date(time + AROUND).toISOString());
    } else if (span !== "1h") {
      const { ms } = SPANS[/** @type {keyof typeof SPANS} */ (span)];
      query.set("from", `-${ms / 3_600_000}h`);
    }
    const title = { heading: [this.named(source), " → ", target] };
    this.ask(`history?${query}`, "points", title, (/** @type {Past} */ past) => this.#past(past));
  }

  /** @param {Past} past */
  #past(past) {
    const { measured, usual_seconds: usual, noticeable } = past;
    const facts = [
      `${measured.attempts} measurements, ${measured.failures} failed`,
      `${measured.retransmissions} packets lost`,
      usual !== null && `usual latency ${duration(usual)}`,
      noticeable && `a loss under ${percent(noticeable.loss_ratio)} may be missed`,
    ];
    this.#charts ??= [
      new Chart(past.source, past.target, "seconds", "Latency", ["round trip", "server"]),
      new Chart(past.source, past.target, "ratio", "Loss", ["lost packets"]),
    ];
    const [latency, loss] = this.#charts;
    // A chart needs a place on the page before it can be drawn.
    requestAnimationFrame(() => {
      const server = new Map((past.server_points ?? []).map((of) => [of.at, of.median_seconds]));
      const times = points(past, (of) => of.median_seconds, server);
      latency.draw(times, usual);
      const losses = points(past, (of) => of.packet_loss_ratio ?? null);
      loss.draw(losses, null);
    });
    return [
      element("h3", { text: "Was it the network?" }),
      element("p", { text: past.answer }),
      element("p", { class: "small", text: `${facts.filter(Boolean).join("; ")}.` }),
      element("h3", { text: "Latency" }),
      latency.holder,
      element("h3", { text: "Loss" }),
      loss.holder,
    ];
  }
}

/**
 * The points of a chart.
 * @param {Past} past
 * @param {(point: Point) => number | null} read
 * @param {Map<string, number | null>} second The values of a second line by their times.
 */
function points(past, read, second = new Map()) {
  return past.points.map((point) => ({
    at: Date.parse(point.at) / 1000,
    there: { value: read(point), isFailed: point.state !== "ok" },
    back: { ...NONE, value: second.get(point.at) ?? null },
  }));
}
