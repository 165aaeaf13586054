// The answer to one request, which is repeated at an interval.

/**
 * @typedef {object} Page
 * @property {import("./bot.js").Bot} bot
 * @property {import("./address.js").Address & Record<string, any>} address
 * @property {{ now: number, known: any, askForEvents: () => void }} follower
 * @property {() => void} render
 */

/** A request that failed is repeated after this time, which then doubles. */
const AGAIN = 2000;
const AGAIN_MAX = 120_000;

/** @template Answer */
export class Poll {
  /** @type {?Answer} */
  answer = null;
  /** Why the latest request failed. */
  problem = "";

  #page;
  #key;
  #options;
  #path = "";
  #dueAt = 0;
  #failures = 0;
  /** @type {?AbortController} */
  #asking = null;

  /**
   * @param {Page} page
   * @param {string} key A field that each answer has.
   * @param {{ network?: null }} options
   */
  constructor(page, key, options = {}) {
    this.#page = page;
    this.#key = key;
    this.#options = options;
  }

  clear() {
    this.#asking?.abort();
    this.answer = this.#asking = null;
    this.#path = this.problem = "";
    this.#dueAt = this.#failures = 0;
  }

  /**
   * Asks if that is due, and renders the page with the answer.
   * @param {string} path
   * @param {number} every In milliseconds.
   */
  look(path, every) {
    if (path !== this.#path) this.clear();
    this.#path = path;
    if (!this.#asking && performance.now() >= this.#dueAt) void this.#ask(path, every);
  }

  /**
   * @param {string} path
   * @param {number} every
   */
  async #ask(path, every) {
    const { signal } = (this.#asking = new AbortController());
    try {
      const answer = await this.#page.bot.json(path, this.#key, signal, this.#options);
      signal.throwIfAborted();
      this.answer = answer;
      this.problem = "";
    } catch (error) {
      if (signal.aborted) return;
      this.problem = error instanceof Error ? error.message : String(error);
    }
    const again = Math.min(AGAIN_MAX, AGAIN * 2 ** this.#failures);
    this.#failures = this.problem ? this.#failures + 1 : 0;
    this.#dueAt = performance.now() + (this.problem ? again : every);
    this.#asking = null;
    this.#page.render();
  }
}
