// The page of one incident, during the fault and after it.

import { Charts } from "./charts.js";
import { byId, Card, element, link, say, setTitle } from "./dom.js";
import { routes, told, victims } from "./evidence.js";
import { markdown } from "./markdown.js";
import { Poll } from "./poll.js";
import { exportButton } from "./report.js";
import { SilenceForm } from "./silences.js";
import { during } from "./timeline.js";
import { date, lasted, moment, sentence, time } from "./words.js";

/** @typedef {import("./evidence.js").IncidentRecord} IncidentRecord */

const EVERY = 5000;
/** The last messages follow the end by some minutes. After that, nothing changes. */
const SETTLED_AFTER = 600_000;
/** The chart has this time before and after the incident, or more for a longer one. */
const MARGIN_MIN = 600_000;
const MARGIN_MAX = 86_400_000;
const CHART_MAX = 31 * 86_400_000;
const PARTS = ["head", "subject", "victims", "route", "told", "runbook"];

export class IncidentView {
  #page;
  /** @type {Poll<IncidentRecord>} */
  #record;
  /** @type {Poll<import("./evidence.js").Alerts>} */
  #alerts;
  #charts;
  #form;
  #cards = Object.fromEntries(PARTS.map((part) => [part, new Card(`incident-${part}`)]));
  /** The position of the chosen chart. */
  #chosen = 0;

  /** @param {import("./poll.js").Page & { shown: any }} page */
  constructor(page) {
    this.#page = page;
    this.#record = new Poll(page, "incident", { network: null });
    this.#alerts = new Poll(page, "receivers", { network: null });
    this.#charts = new Charts(page, byId("incident-charts"));
    this.#form = new SilenceForm(page);
  }

  clear() {
    this.#record.clear();
    this.#alerts.clear();
    this.#empty();
  }

  #empty() {
    this.#chosen = 0;
    this.#charts.clear();
    this.#form.clear();
    Object.values(this.#cards).forEach((card) => card.clear());
    byId("incident-charts")?.toggleAttribute("hidden", true);
    byId("incident-matrix")?.replaceChildren();
    document.body.classList.remove("has-pairs");
  }

  render() {
    const { address, follower } = this.#page;
    const { time: within = "latest" } = address;
    const query = within === "latest" ? "" : `?time=${encodeURIComponent(within)}`;
    const end = Date.parse(this.#record.answer?.incident.closed_at ?? "");
    const every = follower.now - end > SETTLED_AFTER ? SETTLED_AFTER : EVERY;
    this.#record.look(`incidents/${encodeURIComponent(address.incident)}${query}`, every);
    this.#alerts.look("alerts", every);
    const record = this.#record.answer;
    if (!record) return this.#wait();
    if (!query) return address.show({ time: record.incident.since }, { replace: true });
    if (this.#follow(record)) return;
    this.#head(record);
    this.#chart(record, every);
    this.#cards.victims.show(victims(record, this.#page.shown.matrix));
    this.#cards.route.show(routes(record, this.#page.shown.matrix));
    this.#cards.told.show(told(record, this.#alerts.answer, address));
    const kind = record.incident.subkind ?? record.incident.kind;
    const title = element("h2", {}, "What to do", element("span", { text: kind }));
    this.#cards.runbook.show(title, markdown(record.runbook, record.runbook_url, kind));
    this.#matrix(record);
  }

  #wait() {
    const { problem } = this.#record;
    this.#empty();
    const text = problem ? "This incident cannot be shown" : "Reading the history …";
    const words = element("div", {}, element("h2", { text }), element("p", { text: problem }));
    this.#cards.head.holder?.setAttribute("class", "verdict");
    this.#cards.head.show(element("span"), words);
  }

  /**
   * Has the matrix show the network and the time of the incident. Returns whether that is a change.
   * @param {IncidentRecord} record
   */
  #follow({ incident, network }) {
    const { address, follower } = this.#page;
    const isPast = incident.closed_at !== null && incident.pairs.sources.length > 0;
    const own = network ?? (follower.known.main?.verdict.networks?.length ? "main" : null);
    if (isPast === (address.at !== null) && (own === null || own === address.network)) return false;
    const at = isPast ? during(incident, follower.now) : null;
    address.show({ at, network: own ?? address.network }, { replace: true });
    return true;
  }

  /** @param {IncidentRecord} record */
  #head({ incident, network, began_silenced: isPlanned, silence_covers: covers }) {
    const { bot, follower } = this.#page;
    const { since, closed_at: until, severity, planned } = incident;
    const length = lasted(((until ? Date.parse(until) : follower.now) - Date.parse(since)) / 1000);
    const end = until && (date(until) === date(since) ? time(until) : moment(until));
    const times = end ? ["From ", moment(since), " to ", end] : ["Since ", moment(since)];
    const state = [until ? `Over, was ${severity}` : sentence(severity)];
    if (planned) state.push(isPlanned ? "planned" : "silenced");
    /** @param {string} text */
    const capital = (text) => this.#page.shown.matrix?.sentence(text) ?? text;
    const found = incident.parts?.found;
    const present = incident.advice && `. ${capital(incident.advice)}`;
    const advice = until ? found && `. Diagnosis at the time: ${found}` : present;
    const words = element(
      "div",
      {},
      element("p", { class: "small", text: `${state.join(", ")} · ${incident.id}` }),
      element("h2", {}, element("em", { text: incident.headline })),
      element("p", {}, ...times, ` (${length})`, advice, "."),
    );
    const maySilence = !until && !planned && covers.length > 0;
    const silence = element("button", {
      type: "button",
      class: "primary",
      text: "Silence",
      "data-key": "silence",
      onclick: () =>
        this.#form.open(incident.id, this.#record.answer?.silence_covers ?? covers, severity),
    });
    if (!maySilence) this.#form.clear();
    const save = bot.network === network && exportButton(bot, incident, "Save as a file to send");
    const sign = until ? "●" : severity === "critical" ? "✖" : "▲";
    this.#cards.head.holder?.setAttribute("class", `verdict ${until ? "over" : severity}`);
    this.#cards.head.show(
      element("span", { class: "sign", "aria-hidden": "true", text: sign }),
      words,
      element("div", { class: "buttons" }, maySilence && silence, save),
    );
    setTitle(incident.headline, this.#page.follower.known);
  }

  /**
   * @param {IncidentRecord} record
   * @param {number} every
   */
  #chart({ incident, charts, network }, every) {
    const { address, bot, follower } = this.#page;
    const subject = charts[this.#chosen] ?? charts[0];
    const isShown = subject !== undefined && bot.network === network;
    byId("incident-charts")?.toggleAttribute("hidden", !isShown);
    if (!isShown) return;
    const options = charts.map(({ title }, value) =>
      element("option", { value, text: title, selected: value === this.#chosen }),
    );
    const select = element("select", { "aria-label": "Chart", "data-key": "chart" }, ...options);
    select.addEventListener("change", () => {
      this.#chosen = Number(select.value);
      this.render();
    });
    const { source, target } = subject;
    const others = incident.pairs.explained > 2 ? "one of the pairs" : "";
    this.#cards.subject.show(
      charts.length > 1 && select,
      charts.length === 1 && element("h2", {}, subject.title, element("span", { text: others })),
      link(address, address.ofChart(source, target, "1d"), "Longer periods"),
    );
    this.#charts.show(subject, periodOf(incident, follower.now), 3 * every, plotsOf(incident));
  }

  /** @param {IncidentRecord} record */
  #matrix({ incident }) {
    const { at } = this.#page.shown;
    const isOfItsTime = Boolean(at) === Boolean(incident.closed_at);
    const hasPairs = incident.pairs.sources.length > 0 && isOfItsTime;
    document.body.classList.toggle("has-pairs", hasPairs);
    const when = at ? ["All pairs as they were at ", moment(at)] : ["All pairs now"];
    say(byId("incident-matrix"), ...(hasPairs ? when : []));
  }
}

/**
 * The plot that shows a fault, and one to compare it with.
 * @param {import("./evidence.js").Incident} incident
 */
function plotsOf({ kind, parts }) {
  const fault = parts?.service_fault;
  if (fault === "slow_answer") return ["server", "network"];
  if (fault === "slow_look_up") return ["lookUp", "network"];
  return kind.endsWith("slow") || fault === "slow_path" ? ["network", "loss"] : ["loss", "network"];
}

/**
 * The time of an incident with a margin. The margin grows in steps, so that the chart stays still.
 * @param {{ since: string, closed_at: ?string }} incident
 * @param {number} now
 */
function periodOf({ since, closed_at: until }, now) {
  const [begin, end] = [Date.parse(since), until ? Date.parse(until) : now];
  let margin = MARGIN_MIN;
  while (margin < Math.min(MARGIN_MAX, (end - begin) / 4)) margin *= 2;
  const from = new Date(begin - margin).toISOString();
  const to = Math.min(end + margin, begin - margin + CHART_MAX);
  return to < now ? { from, to: new Date(to).toISOString() } : { from };
}
