// The route between the two nodes of a pair: which routers packets pass, and where they end.

import { CardView, element, name } from "./dom.js";
import { picture } from "./picture.js";
import { duration, time } from "./words.js";

/** The traces side by side: the direction, and which trace. */
const TRACES = [
  ["there", "now"],
  ["there", "before"],
  ["back", "now"],
  ["back", "before"],
];

/** The route of an open incident is traced again after this time. */
const AGAIN = 20_000;

const ENDS = {
  reached: () => "arrives",
  refused: () => "refused",
  rejected: (by) => `rejected by ${by}`,
  unreachable: (by) => `no route from ${by}`,
  loop: () => "a loop",
};

const end = ({ end: kind, end_address: by }) => ENDS[kind]?.(by) ?? "no answer";

const hop = ({ address, rtt_seconds: rtt }) =>
  address === null ? "no answer" : `${address} ${duration(rtt)}`;

export class PairRoute {
  #page;
  #ways;
  #answer = null;
  #problem = "";
  #isAsking = false;
  #isAsked = false;
  #ended = new AbortController();

  constructor(page, source, target) {
    this.#page = page;
    this.#ways = { there: [source, target], back: [target, source] };
  }

  end() {
    this.#ended.abort();
  }

  /** Both nodes trace their direction. This takes some seconds if packets are lost. */
  async #ask() {
    if (this.#isAsking) return;
    this.#isAsking = this.#isAsked = true;
    const [source, target] = this.#ways.there;
    const query = new URLSearchParams({ source, target });
    try {
      this.#answer = await this.#page.bot.json(`route?${query}`, "there", this.#ended.signal);
      this.#problem = "";
    } catch (error) {
      this.#problem = error.message;
    }
    this.#isAsking = false;
    if (!this.#ended.signal.aborted) this.#page.render();
  }

  /** The parts of the panel. The route of a pair that fails is traced without a request. */
  parts(isFailing) {
    if (isFailing && !this.#isAsked) this.#ask();
    const button = element("button", {
      type: "button",
      text: this.#isAsking ? "Tracing …" : "Trace",
      disabled: this.#isAsking,
      "data-key": "trace",
      onclick: () => {
        this.#ask();
        this.#page.render();
      },
    });
    const problem = this.#problem && `The route cannot be read. ${this.#problem}`;
    const text = problem || this.#answer?.answer;
    return [
      element("h3", {}, "Route ", button),
      text && element("p", { text }),
      this.#answer?.loss && element("p", { text: this.#answer.loss }),
      this.#answer && picture(this.#answer, this.#page.shown.matrix, false),
      this.#answer && this.#table(),
      ...this.#problems(),
    ];
  }

  #problems() {
    const line = ([way, [source]]) => {
      const problem = this.#answer?.[way].problem;
      const text = `${source} sent no new trace: ${problem}.`;
      return problem && element("p", { class: "small", text });
    };
    return Object.entries(this.#ways).map(line);
  }

  #table() {
    const traces = TRACES.map(([way, when]) => ({ way, when, trace: this.#answer[way][when] }));
    const shown = traces.filter(({ trace }) => trace);
    if (!shown.length) return null;
    const heading = ({ way, when, trace }) => {
      const source = this.#ways[way][0];
      return element(
        "th",
        { scope: "col" },
        ...[name(source), " → ", name(trace.target), `, ${when}, `, time(trace.at)],
      );
    };
    const cells = (read) => shown.map(({ trace }) => element("td", { text: read(trace) }));
    const row = (label, read) =>
      element("tr", {}, element("th", { scope: "row", text: label }), ...cells(read));
    const count = Math.max(...shown.map(({ trace }) => trace.hops.length));
    const hops = Array.from({ length: count }, (_, place) =>
      row(String(place + 1), ({ hops }) => (hops[place] ? hop(hops[place]) : "")),
    );
    return element(
      "div",
      { class: "scroll" },
      element(
        "table",
        { class: "route" },
        element("thead", {}, element("tr", {}, element("td"), ...shown.map(heading))),
        element("tbody", {}, ...hops, row("End", end)),
      ),
    );
  }
}

/** The picture of the chosen incident, or of the worst one. */
export class FaultView extends CardView {
  static id = "fault";
  #asked = {};

  clear() {
    this.#asked = {};
    super.clear();
  }

  render() {
    const { address, shown } = this.page;
    const chosen = shown.incidents.find(({ id }) => id === address.incident);
    const incident = chosen ?? shown.incidents.find(({ state }) => state === "open");
    if (!incident?.pairs.explained) return this.clear();
    const at = shown.at || incident.closed_at ? `?at=${encodeURIComponent(incident.since)}` : "";
    const path = `incidents/${encodeURIComponent(incident.id)}/route${at}`;
    if (path !== this.#asked.path) this.#asked = { path, next: 0 };
    if (performance.now() >= this.#asked.next) this.#ask(this.#asked, at ? Infinity : AGAIN);
    const { route } = this.#asked;
    // Without a router, or if all packets arrive, the picture says nothing about the fault.
    const isBroken = (trace) => trace?.hops.length && !["reached", "refused"].includes(trace.end);
    const isOfUse = route && [route.there.now, route.back.now, route.alike].flat().some(isBroken);
    const isPartial = incident.kind.endsWith("lossy");
    this.card.show(isOfUse && picture(route, shown.matrix, isPartial));
  }

  async #ask(asked, again) {
    asked.next = performance.now() + again;
    const { signal } = new AbortController();
    // New traces take some seconds. Until then, the page shows those that the bot has recorded.
    const isNew = !asked.route && again === AGAIN;
    for (const path of isNew ? [`${asked.path}?at=now`, asked.path] : [asked.path]) {
      asked.route = await this.page.bot.json(path, "there", signal).catch(() => asked.route);
      if (asked !== this.#asked) return;
      this.page.render();
    }
  }
}
