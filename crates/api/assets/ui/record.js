// The record of one pair: whether the network was the cause of a problem, and each minute in both
// directions.

/** The matrices that the page has received reach back at least this far. */
const EVERY = 120_000;
/** While the pair fails, the answer may change soon. */
const EVERY_FAILING = 10_000;
/** An earlier time is shown with so much before and after it. */
const AROUND = 1_800_000;

export class PairRecord {
  /** The answer of the bot. `null` before it arrives, and from bots without a history. */
  answer = null;

  #page;
  #query;
  #at;
  #askedAt = -Infinity;
  #ended = new AbortController();

  /** `at` is an earlier time, or `null` for the last hour. */
  constructor(page, source, target, at) {
    this.#page = page;
    this.#query = { source, target };
    this.#at = at && Date.parse(at);
  }

  end() {
    this.#ended.abort();
  }

  /** Requests the record, if the last answer is too old. */
  async look() {
    const isDone = this.#at !== null && this.answer !== null;
    const { bot, follower } = this.#page;
    const every = this.#isFailing(follower.known.matrix) ? EVERY_FAILING : EVERY;
    if (isDone || performance.now() - this.#askedAt < every) return;
    this.#askedAt = performance.now();
    const query = new URLSearchParams(this.#query);
    if (this.#at !== null) {
      const time = (at) => new Date(at).toISOString();
      query.set("from", time(this.#at - AROUND));
      query.set("to", time(Math.min(this.#at + AROUND, follower.now)));
    }
    try {
      this.answer = await bot.json(`history?${query}`, "reverse_points", this.#ended.signal);
      this.#page.render();
    } catch {
      // Bots of earlier releases have no history, and the panel works without it.
    }
  }

  #isFailing(matrix) {
    const [source, target] = Object.values(this.#query).map((name) => matrix?.places.get(name));
    if (source === undefined || target === undefined) return false;
    return [matrix.cell(source, target), matrix.cell(target, source)].some(
      ({ word }) => word === "failed",
    );
  }

  /**
   * The points of both directions: `{ at, there, back }`, with times in seconds. A time without a
   * record is a point without values, so that the line has a gap. `metric` is `total` or `loss`.
   */
  points(metric) {
    if (!this.answer || !["total", "loss"].includes(metric)) return [];
    const { points, reverse_points: reverse, step_seconds: step, to } = this.answer;
    const none = { value: null, isFailed: false };
    const found = new Map();
    const add = (way, all) => {
      for (const point of all) {
        const at = Date.parse(point.at) / 1000;
        const loss = point.attempts ? point.failures / point.attempts : null;
        const value = metric === "loss" ? loss : point.median_seconds;
        if (!found.has(at)) found.set(at, { at, there: none, back: none });
        found.get(at)[way] = { value, isFailed: point.state !== "ok" };
      }
    };
    // The bot answers about the opposite direction if only that one is required.
    const isSwapped = this.answer.source !== this.#query.source;
    add("there", isSwapped ? reverse : points);
    add("back", isSwapped ? points : reverse);
    // The last minute is not over. The present shows it in more detail.
    const end = this.#at === null ? Date.parse(to) / 1000 - step : Infinity;
    const sorted = [...found.values()].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at);
    return sorted.flatMap((point, index) => {
      const isGap = index > 0 && point.at - sorted[index - 1].at > step;
      return isGap ? [{ at: point.at - step, there: none, back: none }, point] : [point];
    });
  }
}
