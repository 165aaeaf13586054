// How good the network was between two nodes or groups, and an incident as a file to send.

import { byId, Card, element, fact, link, save } from "./dom.js";
import { date, percent, sentence } from "./words.js";

/**
 * @typedef {import("./bot.js").Bot} Bot
 * @typedef {import("./poll.js").Page} Page
 * @typedef {{ id: string, since: string }} Incident
 * @typedef {{ label: string, text: string, incident?: Incident }} Fact
 * @typedef {{ trouble: Fact[], sentences: string[], figures: Fact[] }} Words
 * @typedef {{ name: string, labels: Record<string, string> }} Node
 */

/** The form offers this month and so many before it. */
const MONTHS_BEFORE = 3;

/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {unknown} error */
const message = (error) => (error instanceof Error ? error.message : String(error));

/**
 * A button that saves an incident as one HTML file.
 * @param {Bot} bot
 * @param {Incident} incident
 * @param {string} text
 */
export function exportButton(bot, { id, since }, text) {
  const button = element("button", { type: "button", text, "data-key": `export ${id} ${since}` });
  button.addEventListener("click", async () => {
    const path = `incidents/${encodeURIComponent(id)}/export?time=${encodeURIComponent(since)}`;
    try {
      const html = await bot.text(path, "text/html", new AbortController().signal, undefined);
      save(`incident-${date(since)}-${id}.html`, "text/html", html);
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
      void this.#ask(false);
    });
    field("report-print").addEventListener("click", () => void this.#ask(true));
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
    /** @type {Node[]} */
    const nodes = this.#page.follower.known.matrix?.nodes ?? [];
    const labels = nodes.flatMap((node) => Object.entries(node.labels).map((of) => of.join("=")));
    const sides = new Set([...labels.toSorted(), ...nodes.map(({ name }) => name)]);
    const options = [...sides].map((value) => element("option", { value }));
    field("report-sides").replaceChildren(...options);
  }

  /** @param {boolean} isPrintable */
  async #ask(isPrintable) {
    this.#asking?.abort();
    const { signal } = (this.#asking = new AbortController());
    const query = new URLSearchParams(field("report-period").value);
    for (const side of ["source", "target"]) {
      const name = field(`report-${side}`).value.trim();
      if (name && !isPrintable) query.set(side, name);
    }
    if (isPrintable) query.set("printable", "true");
    const note = field("report-note");
    note.textContent = "Reading the history …";
    if (!isPrintable) this.#card.clear();
    /** @param {Uint8Array} part */
    const arrived = (part) => {
      const step = /"done":(\d+),"all":(\d+)\}\s*$/.exec(new TextDecoder().decode(part));
      if (step) note.textContent = `Reading the history: ${percent(+step[1] / +step[2])}`;
    };
    try {
      const path = `report?${query}`;
      const events = await this.#page.bot.text(path, "text/event-stream", signal, arrived);
      /** @param {string} kind */
      const data = (kind) => JSON.parse(events.split(`event: ${kind}\ndata: `)[1].split("\n")[0]);
      const file = `report-${query.get("month") ?? date(this.#page.follower.now)}`;
      if (isPrintable) save(`${file}.html`, "text/html", data("html"));
      else this.#show(data("words"), () => save(`${file}.csv`, "text/csv", data("csv")));
      note.textContent = "";
    } catch (error) {
      if (!signal.aborted) note.textContent = message(error);
    }
  }

  /**
   * The bot writes the words, as for the command.
   * @param {Words} words
   * @param {() => void} saveCsv
   */
  #show({ trouble, sentences, figures }, saveCsv) {
    const { address } = this.#page;
    /** @param {Fact} one */
    const entry = ({ label, text, incident }) =>
      fact(sentence(label), incident ? link(address, address.ofIncident(incident), text) : text);
    this.#card.show(
      element("p", { text: sentences.join(" ") }),
      element("dl", {}, ...trouble.flatMap(entry)),
      element("dl", {}, ...figures.flatMap(entry)),
      element("button", { type: "button", text: "Save as CSV", onclick: saveCsv }),
    );
  }
}
