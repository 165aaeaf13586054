// The panel of a pair: both directions, their past, and the phases of the latest probe.

import { Chart } from "./chart.js";
import { element, fact, link, name } from "./dom.js";
import { METRICS } from "./matrix.js";
import { Panel } from "./panel.js";
import { folded, pulseList } from "./pulse.js";
import { PairRecord } from "./record.js";
import { PairRoute } from "./route.js";
import { PairRules } from "./rules.js";
import { explains } from "./selection.js";
import { clock, date, duration, lasted, moment, percent, state, time, value } from "./words.js";

/** The panel lists so many changes of the state, and so many other incidents. */
const CHANGES_MAX = 6;

/** A value of a direction. An old one is in brackets. */
function latest(measured, key) {
  const text = duration(measured[key]);
  return measured.state === "stale" && measured[key] !== null ? `(${text})` : text;
}

const usual = ({ usual_rtt_seconds: usual }) => (usual === null ? "–" : duration(usual));

const loss = ({ loss_ratio: ratio }) => percent(ratio);

/** The pulse finds breaks of less than a second. */
const brief = (seconds) => (seconds < 1 ? `${seconds.toFixed(1)} s` : lasted(seconds));

const isFailing = ({ state, reverse }) => [state, reverse.state].includes("failed");

const isExcluded = ({ state }) => ["not_required", "forbidden"].includes(state);

const age = ({ age_seconds: age }) => (age === null ? "never" : `${lasted(age)} ago`);

export class PairPanel extends Panel {
  #chart = null;
  #record = null;
  #route = null;
  #rules = new PairRules();

  constructor(page) {
    super(page, "pair");
  }

  clear() {
    super.clear();
    this.#chart?.destroy();
    this.#record?.end();
    this.#route?.end();
    this.#chart = this.#record = this.#route = null;
  }

  render() {
    const { source, target } = this.page.address;
    if (source === null || target === null) return this.clear();
    const path = `pairs/${encodeURIComponent(source)}/${encodeURIComponent(target)}`;
    const swap = element("button", {
      type: "button",
      text: "⇄",
      "aria-label": "Other direction",
      "data-key": "swap",
      onclick: () => this.page.address.openPair(target, source),
    });
    const title = { heading: [this.named(source), " → ", this.named(target)], buttons: [swap] };
    const isPast = this.page.shown.at !== null;
    if (!isPast)
      this.ask(path, "reverse", title, (pair) => [
        ...this.#open(source, target),
        ...this.#rules.lines(this.page, source, target),
        ...this.#measured(pair, source, target),
      ]);
    // Another pair has cleared the panel.
    this.#look(source, target);
    if (!isPast) return;
    const chart = this.#drawn(source, target);
    const then = [...this.#open(source, target), this.#then(source, target)];
    this.tell(title, then, this.#answer(), chart, this.#changes());
  }

  #measured(pair, source, target) {
    if (isExcluded(pair) && isExcluded(pair.reverse))
      return [element("p", { text: "No direction is required, so there is no latency." })];
    return [
      both(pair, source, target),
      delay(pair, source, target),
      ...this.#routes(source, target).parts(isFailing(pair)),
      this.#answer(),
      this.#drawn(source, target),
      ...(isExcluded(pair) ? [] : phases(pair, source)),
    ];
  }

  /** The open incidents that explain the pair. */
  #open(source, target) {
    const isOfPair = (incident) => {
      const has = explains(incident, this.page.shown.matrix);
      return incident.state === "open" && (has(source, target) || has(target, source));
    };
    const open = this.page.shown.incidents.filter(isOfPair);
    return open.map(({ headline }) => element("p", { class: "bad", text: headline }));
  }

  /** The route of the pair that the panel shows. */
  #routes(source, target) {
    const key = JSON.stringify([source, target]);
    if (this.#route?.key !== key) {
      this.#route?.end();
      this.#route = new PairRoute(this.page, source, target);
      this.#route.key = key;
    }
    return this.#route;
  }

  /** Requests the record of the pair at the time that the page shows. */
  #look(source, target) {
    const { at } = this.page.shown;
    const key = JSON.stringify([source, target, at]);
    if (this.#record?.key !== key) {
      this.#record?.end();
      this.#record = new PairRecord(this.page, source, target, at);
      this.#record.key = key;
    }
    this.#record.look();
  }

  /** Both directions at an earlier time. */
  #then(source, target) {
    const { matrix } = this.page.shown;
    const way = (from, to) => {
      const places = [from, to].map((node) => matrix.places.get(node));
      if (places.includes(undefined)) return fact(`${from} → ${to}`, "no record");
      const { word, failure, value: seconds } = matrix.cell(...places);
      const states = { ok: value(seconds, matrix.unit), failed: `failed (${failure})` };
      const rest = matrix.isRequired(...places) ? "no record" : word;
      return fact([name(from), " → ", name(to)], states[word] ?? rest);
    };
    return element("dl", {}, ...way(source, target), ...way(target, source));
  }

  /** Whether it was the network, and what the answer is based on. */
  #answer() {
    const { answer } = this.#record;
    if (!answer) return null;
    const { from, to, measured, usual_seconds: usual, noticeable } = answer;
    const now = Date.parse(this.page.shown.at ?? to);
    const isOpen = ({ since, closed_at: until }) =>
      Date.parse(since) <= now && (until === null || Date.parse(until) > now);
    const open = answer.incidents.find(isOpen);
    const others = answer.incidents.filter((incident) => incident !== open);
    others.sort((a, b) => Date.parse(b.since) - Date.parse(a.since));
    const other = ({ since, headline }) => element("li", {}, time(since), ` ${headline}`);
    const pulse = [...folded(answer.breaks ?? []), ...(answer.pulse_facts ?? [])];
    // The answer quotes some of them, also within a sentence.
    const isNew = ({ summary }) => !answer.answer.includes(summary.slice(1, -1));
    const isOneDay = date(from) === date(to);
    const end = isOneDay ? clock(to).slice(0, 5) : `${date(to)} ${clock(to).slice(0, 5)}`;
    const facts = [
      `${measured.attempts} probes, ${measured.failures} failed`,
      usual !== null && `usual latency ${duration(usual)}`,
      noticeable && `a break of less than ${brief(noticeable.break_seconds)} may be missing`,
    ];
    return [
      element(
        "h3",
        {},
        "Was it the network? ",
        element("span", { class: "small" }, time(from, `${clock(from).slice(0, 5)} to ${end} UTC`)),
      ),
      element("p", { text: answer.answer }),
      element("p", { class: "small", text: `${facts.filter(Boolean).join("; ")}.` }),
      pulseList(pulse.filter(isNew)),
      others.length > 0 &&
        element("ul", { class: "entries small" }, ...others.slice(0, CHANGES_MAX).map(other)),
    ];
  }

  #changes() {
    const changes = this.#record.answer?.changes ?? [];
    if (!changes.length) return null;
    const line = ({ at, source, target, failure }) => {
      const state = failure ? ` failed: ${failure}` : " works";
      return element("li", {}, time(at), " ", name(source), " → ", name(target), state);
    };
    const more = changes.length - CHANGES_MAX;
    return [
      element("ul", { class: "entries" }, ...changes.slice(0, CHANGES_MAX).map(line)),
      more > 0 && element("p", { class: "small", text: `${more} more` }),
    ];
  }

  /** The chart and a link. The chart needs a place on the page before it can be drawn. */
  #drawn(source, target) {
    const chart = this.#chartOf(source, target);
    requestAnimationFrame(() => chart.draw(this.#points(source, target), this.#usual()));
    const { address } = this.page;
    const wide = link(address, address.ofChart(source, target), "Latency and loss, up to a month");
    return [chart.holder, element("p", {}, wide)];
  }

  #usual() {
    const isLatency = this.page.shown.matrix?.metric === "total";
    return isLatency ? (this.#record?.answer?.usual_seconds ?? null) : null;
  }

  /** The record, and after it what the page has received. */
  #points(source, target) {
    const { recent, matrix } = this.page.shown;
    const recorded = this.#record?.points(matrix?.metric) ?? [];
    const end = recorded.at(-1)?.at ?? 0;
    const back = new Map(recent.points(target, source).map((point) => [point.at, point]));
    const none = { value: null, isFailed: false };
    const received = recent.points(source, target).filter(({ at }) => at >= end + 60);
    const present = received.map((there) => {
      return { at: there.at, there, back: back.get(there.at) ?? none };
    });
    return [...recorded, ...present];
  }

  /** The chart of a pair and a metric. Another metric has another chart. */
  #chartOf(source, target) {
    const { matrix, at } = this.page.shown;
    const { metric, unit } = matrix ?? { metric: "total" };
    const key = JSON.stringify([source, target, metric, at]);
    if (this.#chart?.key !== key) {
      this.#chart?.destroy();
      this.#chart = new Chart(source, target, unit, METRICS[metric].label);
      this.#chart.key = key;
    }
    return this.#chart;
  }
}

/** Both directions side by side. */
function both(pair, source, target) {
  const directions = [pair, pair.reverse];
  const cell = (measured, read) => element("td", { class: "number", text: read(measured) });
  const row = (label, read) =>
    element(
      "tr",
      {},
      element("th", { scope: "row", text: label }),
      ...directions.map((measured) => cell(measured, read)),
    );
  const heading = ([from, to]) =>
    element("th", { scope: "col", class: "number" }, name(from), " → ", name(to));
  // The probes of both nodes use each direction: one for requests, the other for answers.
  const lost = (measured) =>
    measured.lost_to_target + (measured === pair ? pair.reverse : pair).lost_to_source;
  const states = row("State", state);
  directions.forEach((measured, index) => {
    const isBad = measured.state === "failed";
    states.cells[index + 1].className = `number state ${isBad ? "bad" : ""}`;
  });
  const ways = [
    [source, target],
    [target, source],
  ].map(heading);
  return element(
    "table",
    {},
    element("thead", {}, element("tr", {}, element("td"), ...ways)),
    element(
      "tbody",
      {},
      states,
      row("Latest probe", (measured) => latest(measured, "rtt_seconds")),
      directions.some((measured) => measured.usual_rtt_seconds !== null) && row("Usually", usual),
      row("Request", (measured) => latest(measured, "request_seconds")),
      row("Jitter", (measured) => latest(measured, "jitter_seconds")),
      row("Failed of 64", loss),
      row("Retransmitted", (measured) => String(measured.retransmissions)),
      directions.some((measured) => lost(measured) > 0) &&
        row("Lost packets", (measured) => String(lost(measured))),
      row("Measured", age),
    ),
  );
}

/** Which way of a slow pair takes longer, if one of its nodes knows it. */
function delay(pair, source, target) {
  const { reverse } = pair;
  const there = pair.delay_to_target_seconds ?? reverse.delay_to_source_seconds;
  const back = pair.delay_to_source_seconds ?? reverse.delay_to_target_seconds;
  if (!there && !back) return null;
  const [from, to] = there ? [source, target] : [target, source];
  const other = there && back ? `${duration(back)} longer` : "does not";
  const takes = ` takes ${duration(there || back)} longer than usual, the way back ${other}.`;
  return element("p", {}, "The way from ", name(from), " to ", name(to), takes);
}

function phases({ detail, detail_problem: problem, detail_age_seconds: age }, source) {
  if (!detail) {
    const text = `Phases and counters of this pair are kept by ${source}, and ${problem}.`;
    return [element("p", { class: "small", text })];
  }
  const parts = detail.phases;
  const times = parts && [
    ["Resolve", parts.resolve_seconds],
    ["Connect", parts.connect_seconds],
    ["TLS", parts.tls_seconds],
    ["First request", parts.first_request_seconds],
    ["Request", parts.request_seconds],
    ["Kernel’s RTT", parts.kernel_rtt_seconds],
  ];
  const failures = Object.entries(detail.failures).map(([kind, count]) => `${count} ${kind}`);
  const failed = failures.length ? `; failed: ${failures.join(", ")}` : "";
  const facts = [
    ...(times ?? [])
      .filter(([, seconds]) => seconds !== null)
      .map(([label, seconds]) => fact(label, duration(seconds))),
    detail.failing_since && fact("Failing since", moment(detail.failing_since)),
    fact("Last success", moment(detail.last_success_at)),
    fact("Attempts", `${detail.successes} answered${failed}`),
    fact("Segments", `${detail.retransmissions} of ${detail.segments} retransmitted`),
    detail.lost_to_target + detail.lost_to_source > 0 &&
      fact("Lost", `${detail.lost_to_target} there, ${detail.lost_to_source} back`),
    fact("Reported by", `${source}, ${age < 1 ? "just now" : `${lasted(age)} ago`}`),
  ];
  const text = parts ? "Phases of the latest attempt" : "The latest attempt failed";
  return [element("h3", { text }), element("dl", {}, ...facts.filter(Boolean).flat())];
}
