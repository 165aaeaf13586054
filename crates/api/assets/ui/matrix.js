// The matrix as the bot sends it: names, and for each pair a state and a value.

import { FAILURES } from "./failures.js";
import { sentence } from "./words.js";

/** What the matrix can show, by the name in the address. The bot is asked for `metric`. */
export const METRICS = {
  change: {
    label: "Change",
    metric: "total",
    about: "with a colour where it differs from usual",
    past: "median of the minute, with a colour where it differed from usual",
  },
  total: {
    label: "Latency",
    metric: "total",
    about: "to connect and get a first answer",
    past: "to connect and get a first answer, median of the minute",
  },
  request: { label: "Request", metric: "request", about: "round trip of a request alone" },
  jitter: { label: "Jitter", metric: "jitter", about: "difference between successive probes" },
  loss: {
    label: "Loss",
    metric: "loss",
    about: "share of the latest 64 probes that failed",
    past: "share of the probes of the minute that failed",
  },
};

const SELF = 0x40;
const STALE = 0x80;
/** From so many times the usual latency on, a pair is much slower. */
const MUCH = 4;

/** Seconds, or a ratio, of a packed value. `null` for none. */
function decode(code, metric) {
  if (code === 0) return null;
  if (metric === "loss") return (code - 1) / 10000;
  return 1e-9 * Math.exp(((code - 1) * 27.631021) / 16383);
}

export function median(values) {
  const sorted = values.filter((value) => value !== null).sort((a, b) => a - b);
  return sorted.length ? sorted[sorted.length >> 1] : null;
}

export class Matrix {
  #groups = new Map();

  /** `buffer` has the packed form, which the API documentation describes. */
  constructor(buffer) {
    const view = new DataView(buffer);
    if (view.getUint32(0) !== 0x43424d31) throw new Error("the matrix is of another release");
    const length = view.getUint32(4, true);
    const head = JSON.parse(new TextDecoder().decode(new Uint8Array(buffer, 8, length)));
    const n = head.nodes.length;
    Object.assign(this, { nodes: head.nodes, metric: head.metric, unit: head.unit });
    Object.assign(this, { n, asOf: head.as_of });
    this.states = new Uint8Array(n * n);
    this.values = new Uint16Array(n * n);
    let at = 8 + length;
    for (let row = 0; row < n; row++, at += 4 + 3 * n) {
      this.states.set(new Uint8Array(buffer, at + 4, n), row * n);
      for (let column = 0; column < n; column++)
        this.values[row * n + column] = view.getUint16(at + 4 + n + 2 * column, true);
    }
    /** The usual latency of the pairs that are slower now. */
    this.usual = new Map();
    for (; at + 10 <= buffer.byteLength; at += 10) {
      const pair = view.getUint32(at, true) * n + view.getUint32(at + 4, true);
      this.usual.set(pair, decode(view.getUint16(at + 8, true), "total"));
    }
    this.names = head.nodes.map((node) => node.name).join("\n");
    this.places = new Map(head.nodes.map((node, place) => [node.name, place]));
    this.isDead = head.nodes.map((node) => node.state === "dead");
    this.troubled = new Set();
  }

  /**
   * Marks the pairs of open incidents that neither fail nor are slow, such as lossy ones.
   * Records of earlier releases have no usual latencies, so `isPast` also marks the slow ones.
   */
  blame(incidents, isPast = false) {
    this.troubled.clear();
    const kinds = isPast
      ? /lossy|connections_fail|packets_lost|slow/
      : /lossy|connections_fail|packets_lost/;
    for (const { kind, state, pairs } of incidents) {
      if (state !== "open" || !kinds.test(kind)) continue;
      const mark = (sources, targets) => {
        for (const source of sources)
          for (const target of targets)
            this.troubled.add(this.places.get(source) * this.n + this.places.get(target));
      };
      mark(pairs.sources, pairs.targets);
      if (pairs.both_ways) mark(pairs.targets, pairs.sources);
    }
  }

  /** The state of a pair in words, its value, and how it differs from usual. */
  cell(source, target) {
    const at = source * this.n + target;
    const byte = this.states[at];
    const low = byte & ~STALE;
    const failure = low >= 2 && low !== SELF ? (FAILURES[low - 2] ?? "other") : null;
    const known = low === SELF ? "self" : low === 0 ? "unknown" : failure ? "failed" : "ok";
    const word = byte & STALE ? "stale" : known;
    const value = low === SELF || low === 0 ? null : decode(this.values[at], this.metric);
    return { word, failure, value, usual: this.usual.get(at) ?? null, tone: this.tone(at) };
  }

  /** A sentence begins with a capital letter, but the name of a node stays as it is. */
  sentence(text) {
    return this.places.has(text.split(/[ ,:']/)[0]) ? text : sentence(text);
  }

  /** The kinds of the present failures. */
  failures() {
    const found = new Set(this.states.filter((byte) => byte >= 2 && byte < SELF));
    return [...found].map((byte) => FAILURES[byte - 2] ?? "other");
  }

  /** How a pair differs from usual. Each tone has a colour. */
  tone(at) {
    const byte = this.states[at];
    if (byte === SELF) return "self";
    // All pairs of a dead node look alike, whether they still failed or are no longer measured.
    if (this.isDead[Math.floor(at / this.n)]) return "unmeasured";
    if (this.isDead[at % this.n]) return "failed";
    if (byte & STALE || byte === 0) return "unmeasured";
    if (byte !== 1) return "failed";
    const usual = this.usual.get(at);
    if (usual === undefined) return this.troubled.has(at) ? "slower" : "calm";
    // Other metrics than the latency have no usual value.
    const times = this.metric === "total" ? decode(this.values[at], "total") / usual : 1;
    return times >= MUCH ? "slowest" : "slower";
  }

  /** All pairs from some nodes to others as one cell: how many have which tone, and the median. */
  group(sources, targets) {
    // Several parts of the page show the same groups, which may have a million pairs.
    const key = `${sources} ${targets}`;
    if (!this.#groups.has(key)) this.#groups.set(key, this.#sum(sources, targets));
    return this.#groups.get(key);
  }

  #sum(sources, targets) {
    const counts = { self: 0, calm: 0, slower: 0, slowest: 0, failed: 0, unmeasured: 0 };
    const codes = new Uint16Array(sources.length * targets.length);
    const usual = [];
    // Most meshes are calm, and then a million pairs need no look-ups.
    const isCalm = !this.usual.size && !this.troubled.size && !this.isDead.includes(true);
    let [known, calm] = [0, 0];
    for (const source of sources) {
      for (const target of targets) {
        const at = source * this.n + target;
        const isOk = this.states[at] === 1;
        if (isOk && this.values[at]) codes[known++] = this.values[at];
        if (isOk && isCalm) calm++;
        else counts[this.tone(at)]++;
        if (!isCalm && this.usual.has(at)) usual.push(this.usual.get(at));
      }
    }
    counts.calm += calm;
    const total = codes.length - counts.self;
    const middle = codes.subarray(0, known).sort()[known >> 1];
    const value = known ? decode(middle, this.metric) : null;
    const isSlow = counts.slower + counts.slowest > total / 2;
    const rest = counts.unmeasured > total / 2 ? "unmeasured" : "calm";
    const slow = counts.slowest >= counts.slower ? "slowest" : "slower";
    const tone = total === 0 ? "self" : isSlow ? slow : rest;
    const word = tone === "self" || tone === "unmeasured" ? tone : "ok";
    return { word, tone, value, usual: isSlow ? median(usual) : null, counts, total };
  }
}
