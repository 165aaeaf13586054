// The mesh at the time in the address. The page shows it in place of the present one.

import { isLossy, METRICS, ofNetwork } from "./matrix.js";
import { Recent } from "./recent.js";
import { SPANS, spanTo } from "./timeline.js";

/** The history has no other metrics. */
export const hasPast = (metric) => !["request", "jitter"].includes(metric);

export class Earlier {
  /** The answers about that time, in the form of those about the present, or `null`. */
  known = null;
  problem = null;

  #page;
  /** The request that was answered or is running. */
  #asked = null;
  #asking = null;

  constructor(page) {
    this.#page = page;
  }

  get isLoading() {
    return this.#asking !== null;
  }

  /** Requests the time in the address, unless that was done before. */
  look() {
    const { at, metric } = this.#page.address;
    if (at === null) return this.clear();
    const wanted = hasPast(metric) ? METRICS[metric].metric : "total";
    const key = `${wanted} ${at}`;
    if (key === this.#asked) return;
    this.#asked = key;
    this.#ask(at, wanted);
  }

  clear() {
    this.#asking?.abort();
    this.known = this.problem = this.#asked = this.#asking = null;
  }

  async #ask(at, metric) {
    this.#asking?.abort();
    const mine = (this.#asking = new AbortController());
    const { bot, address, follower } = this.#page;
    const json = (path, key) => bot.json(`${path}?at=${encodeURIComponent(at)}`, key, mine.signal);
    try {
      const [verdict, answer, matrix] = await Promise.all([
        json("verdict", "coverage"),
        json("incidents", "incidents"),
        bot.matrix(metric, mine.signal, at),
      ]);
      if (mine !== this.#asking) return;
      // At that time they were open.
      const incidents = answer.incidents.map((incident) => ({ ...incident, state: "open" }));
      const asking = incidents.some(isLossy) ? bot.matrix("packets", mine.signal, at) : null;
      const own = ofNetwork(incidents, verdict);
      matrix.blame(own, await asking?.catch(() => null), true);
      matrix.markOpen(own);
      if (mine !== this.#asking) return;
      const mesh = { targets: [] };
      const recent = new Recent();
      this.known = { at: verdict.as_of, verdict, incidents, matrix, mesh, recent };
      this.problem = null;
      // A link with `-2h` would show another time later.
      this.#asked = `${metric} ${verdict.as_of}`;
      this.#asking = null;
      const least = spanTo(Date.parse(verdict.as_of), follower.now);
      const span = SPANS[least].ms > SPANS[address.span].ms ? least : address.span;
      address.show({ at: verdict.as_of, span }, { replace: true });
    } catch (error) {
      if (mine !== this.#asking) return;
      this.known = this.#asking = null;
      this.problem = error;
      this.#page.render();
    }
  }
}
