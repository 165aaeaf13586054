// How good the network was between two nodes or groups, and an incident as a file to send.

import { byId, Card, element, fact, save } from "./dom.js";
import { dated, folded, pulseList } from "./pulse.js";
import { count, date, duration, lasted, moment } from "./words.js";

/**
 * @typedef {import("./bot.js").Bot} Bot
 * @typedef {{ id: string, since: string, closed_at: ?string, headline: string }} Incident
 * @typedef {{ lost_packets: number, loss_ratio: ?number, failures: number }} Loss
 * @typedef {Loss & { source: string, target: string }} Direction
 * @typedef {object} Report
 * @property {string} from
 * @property {string} to
 * @property {number} pairs
 * @property {?number} availability_ratio
 * @property {string} counting
 * @property {number} down_seconds
 * @property {number} planned_down_seconds
 * @property {string} [check]
 * @property {number} [break_seconds]
 * @property {?{ summary: string }} [worst_pair]
 * @property {?string} [note]
 * @property {?string} away
 * @property {number} any_down_seconds
 * @property {number} measured_ratio
 * @property {?number} median_seconds
 * @property {?number} worst_seconds
 * @property {Direction[]} directions
 * @property {Incident[]} incidents
 * @property {import("./pulse.js").Break[]} [breaks]
 * @typedef {{ name: string, labels: Record<string, string> }} Node
 * @typedef {{ bot: Bot, follower: { now: number, known: { matrix: ?{ nodes: Node[] } } } }} Page
 */

const INCIDENTS_MAX = 8;
/** The form offers this month and so many before it. */
const MONTHS_BEFORE = 3;

/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {unknown} error */
const message = (error) => (error instanceof Error ? error.message : String(error));

/**
 * Only the whole is 100 %, and a tiny share gets more digits.
 * @param {number} ratio
 * @param {number} digits
 */
function share(ratio, digits) {
  const percent = ratio < 1 ? Math.min(ratio * 100, 100 - 0.1 ** digits) : 100;
  const needed = percent > 0 ? Math.min(8, Math.ceil(-Math.log10(percent))) : 0;
  return `${percent.toFixed(Math.max(digits, needed))} %`;
}

/** @param {number} seconds */
function length(seconds) {
  if (seconds > 0 && seconds < 1) return "less than 1 s";
  return seconds < 90 ? lasted(seconds) : `${(seconds / 60).toFixed(1)} min`;
}

/**
 * A button that saves an incident as one HTML file.
 * @param {Bot} bot
 * @param {Incident} incident
 * @param {string} text
 */
export function exportButton(bot, { id, since }, text) {
  const button = element("button", { type: "button", text, "data-key": `export ${id} ${since}` });
  button.addEventListener("click", async () => {
    const path = `incidents/${encodeURIComponent(id)}/export?at=${encodeURIComponent(since)}`;
    try {
      const html = await bot.text(path, "text/html", new AbortController().signal, undefined);
      save(`incident-${date(since)}.html`, "text/html", html);
    } catch (error) {
      button.textContent = message(error);
    }
  });
  return button;
}

export class ReportView {
  #page;
  #card = new Card("report");
  /** @type {?AbortController} */
  #asking = null;

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
    field("report-form").addEventListener("focusin", () => this.#offerSides());
    field("report-form").addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#ask();
    });
  }

  clear() {
    this.#asking?.abort();
    this.#card.clear();
    for (const id of ["report-sides", "report-note"]) field(id).replaceChildren();
    for (const id of ["report-source", "report-target"]) field(id).value = "";
  }

  render() {
    const now = new Date(this.#page.follower.now);
    if (field("report-period").children.length || Number.isNaN(now.getTime())) return;
    const months = Array.from({ length: MONTHS_BEFORE + 1 }, (_, ago) => {
      const month = date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - ago)).slice(0, 7);
      return [`month=${month}`, month];
    });
    const periods = [["from=-1d", "the last day"], ["from=-7d", "the last 7 days"], ...months];
    field("report-period").append(
      ...periods.map(([value, text]) => element("option", { value, text })),
    );
  }

  #offerSides() {
    const nodes = this.#page.follower.known.matrix?.nodes ?? [];
    const labels = nodes.flatMap((node) => Object.entries(node.labels).map((of) => of.join("=")));
    const sides = new Set([...labels.toSorted(), ...nodes.map(({ name }) => name)]);
    const options = [...sides].map((value) => element("option", { value }));
    field("report-sides").replaceChildren(...options);
  }

  async #ask() {
    this.#asking?.abort();
    const { signal } = (this.#asking = new AbortController());
    const query = new URLSearchParams(field("report-period").value);
    for (const side of ["source", "target"]) {
      const name = field(`report-${side}`).value.trim();
      if (name) query.set(side, name);
    }
    const note = field("report-note");
    note.textContent = "Reading the history …";
    this.#card.clear();
    /** @param {Uint8Array} part */
    const arrived = (part) => {
      const step = /"done":(\d+),"all":(\d+)\}\s*$/.exec(new TextDecoder().decode(part));
      if (step) note.textContent = `Reading the history: ${share(+step[1] / +step[2], 0)}`;
    };
    try {
      const path = `report?${query}`;
      const events = await this.#page.bot.text(path, "text/event-stream", signal, arrived);
      /** @param {string} kind */
      const data = (kind) => JSON.parse(events.split(`event: ${kind}\ndata: `)[1].split("\n")[0]);
      this.#show(data("report"), data("csv"));
      note.textContent = "";
    } catch (error) {
      if (!signal.aborted) note.textContent = message(error);
    }
  }

  /**
   * @param {Report} report
   * @param {string} csv
   */
  #show(report, csv) {
    const { availability_ratio: available, pairs, incidents, breaks = [] } = report;
    const rows = incidents.slice(0, INCIDENTS_MAX).map((incident) => {
      const button = exportButton(this.#page.bot, incident, "Save");
      const text = ` ${incident.headline}${incident.closed_at ? "" : " (open)"} `;
      return element("li", {}, moment(incident.since), text, button);
    });
    const listed = incidents.length > rows.length ? `, the worst ${rows.length} are listed` : "";
    const trouble = [
      element("h3", { text: `${count(incidents.length, "incident")}${listed}` }),
      rows.length > 0 && element("ul", { class: "entries" }, ...rows),
    ];
    if (available === null) {
      const none = element("p", { text: "There is no record of this period." });
      return this.#card.show(...(rows.length ? trouble : []), none);
    }
    const average = pairs > 1 ? " for each pair, on average" : "";
    const any = pairs > 1 ? `; at least one pair for ${length(report.any_down_seconds)}` : "";
    const [median, worst] = [report.median_seconds, report.worst_seconds].map(duration);
    const { worst_pair: worstPair, break_seconds: stalled } = report;
    // A check counts round trips, each of which has two packets.
    const lost = (/** @type {number} */ ratio) =>
      share(report.check ? 1 - Math.sqrt(1 - ratio) : ratio, 3);
    const facts = [
      worstPair && pairs > 1 ? fact("Worst pair", worstPair.summary) : [],
      fact("Available", [share(available, 3), average, report.note ? `. ${report.note}` : ""]),
      fact("Period", [moment(report.from), " to ", moment(report.to)]),
      fact("Down", `${length(report.down_seconds)}${average}${any}`),
      stalled ? fact("Stalled", `${duration(stalled)} more in short breaks${average}`) : [],
      report.planned_down_seconds ? fact("Planned", lasted(report.planned_down_seconds)) : [],
      report.away ? fact("Copies", report.away) : [],
      fact("Measured", `${share(report.measured_ratio, 1)} of the period`),
      fact("Latency", `${median} median, ${worst} worst`),
      ...report.directions.map(({ source, target, failures, lost_packets, loss_ratio: ratio }) =>
        fact("Lost", [
          `${source} → ${target}: `,
          ratio === null ? "not known" : `${count(lost_packets, "packet")} (${lost(ratio)})`,
          `; ${count(failures, "probe")} failed`,
        ]),
      ),
      breaks.length ? fact("Short breaks", String(breaks.length)) : [],
    ];
    const onclick = () => save(`report-${date(report.from)}.csv`, "text/csv", csv);
    return this.#card.show(
      ...trouble,
      element("dl", {}, ...facts.flat()),
      pulseList(folded(breaks).map(dated)),
      element("p", { class: "small", text: report.counting }),
      element("button", { type: "button", text: "Save as CSV", onclick }),
    );
  }
}
