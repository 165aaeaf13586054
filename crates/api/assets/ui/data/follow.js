// Asks the bot at intervals. The verdict is small and comes with every look. The matrix, which may
// be large, has a pace of its own. No connection stays open, because proxies and other tabs need
// them.

import { diagnose } from "./errors.js";
import { isLossy, METRICS, ofNetwork } from "./matrix.js";
import { networkToShow } from "./networks.js";
import { isMinor } from "./breaks.js";
import { Recent } from "./recent.js";
import { SPANS } from "./timeline.js";

const LOOK = 2000;
/** A tab in the background only keeps its title up to date. */
const HIDDEN_EVERY = 20_000;
/** Events, checks and addresses change seldom. */
const EVENTS_EVERY = 6000;
const CHECKS_EVERY = 6000;
const PULSE_EVERY = 30_000;
const OTHERS_EVERY = 300_000;
/** New incidents and events arrive by themselves. The history has the parts without a record. */
const HISTORY_EVERY = 600_000;
/** A bot that did not answer is asked again after this time. */
const HISTORY_AGAIN = 60_000;
/** An older verdict no longer proves that all is well. A large mesh gets a new one every 30 s. */
const VERDICT_AGE_MAX = 45_000;
const EVENTS_MAX = 300;
/** The menu of bots lists so many. */
const OTHERS_MAX = 200;

const nothing = () => ({
  mesh: null,
  verdict: null,
  incidents: [],
  /** The answers about the main network. Its incidents include those of all others. */
  main: null,
  events: [],
  others: [],
  /** Service checks. `null` until a view needs them. */
  checks: null,
  /** The active and the scheduled ones. */
  silences: [],
  isOperator: false,
  /** `undefined` before the first answer, and `null` if the bot has none. */
  history: undefined,
  pulse: null,
  at: null,
  matrix: null,
  recent: new Recent(),
  problem: null,
  /** The latest verdict of a hidden tab, or its problem. `null` while the rest is as new. */
  whileHidden: null,
});

/** The latest events. Breaks and pauses can be many, so each sort has its own limit. */
function latest(events) {
  const sorts = [[], [], []];
  for (const event of events) sorts[event.break ? 1 + isMinor(event.break) : 0].push(event);
  return sorts.flatMap((sort) => sort.slice(-EVENTS_MAX));
}

export class Follower {
  /** The last answers, and what is wrong if there are no new ones. */
  known = nothing();

  #bot;
  #address;
  #on;
  #session = null;
  /** Whether the user waits for an answer, even if the page is paused. */
  #isWanted = false;
  #wake = () => {};
  #askedAt = {};
  #loadedAt = 0;
  #judgedAt = 0;
  #after = 0;
  /** How far the clock of the mesh is ahead of the user's, in milliseconds. */
  #ahead = 0;

  /**
   * `on.news()` follows each new answer, `on.refused(problem)` a wrong token, and `on.moved()` the
   * change to another network.
   */
  constructor(bot, address, on) {
    this.#bot = bot;
    this.#address = address;
    this.#on = on;
    bot.network = networkToShow(address);
    document.addEventListener("visibilitychange", () => {
      on.news();
      if (!document.hidden && (!address.paused || this.known.problem)) this.askNow();
    });
  }

  get isRunning() {
    return this.#session !== null;
  }

  /** The time of what the page shows, by the clock of the mesh, in milliseconds. */
  get now() {
    const isPaused = this.#address.paused && this.known.verdict;
    return isPaused ? Date.parse(this.known.verdict.as_of) : Date.now() + this.#ahead;
  }

  /** The age of the matrix in seconds. */
  get age() {
    return (Date.now() - this.#loadedAt) / 1000;
  }

  /** Whether new matrices should have arrived by now. */
  get isLate() {
    return !this.#address.paused && this.age * 1000 > this.#pace() * 2 + 3000;
  }

  /** Whether the verdict may no longer be true. */
  get isOutdated() {
    const age = Date.now() - this.#judgedAt;
    return Boolean(this.known.problem) || (!this.#address.paused && age > VERDICT_AGE_MAX);
  }

  /** Whether the selection needs another network than the one that is shown. */
  get mustMove() {
    return networkToShow(this.#address, this.known.main) !== this.#bot.network;
  }

  /** Whether the view needs the list of checks. The overview only counts them. */
  get #needsChecks() {
    const { tab, target, chart } = this.#address;
    const isNode = chart === null && this.known.matrix?.places.has(target);
    return ["services", "alerts", "reports"].includes(tab) || (target !== null && !isNode);
  }

  get lacksChecks() {
    return this.#needsChecks && this.#isDue("checks", CHECKS_EVERY);
  }

  start() {
    this.stop();
    this.#session = new AbortController();
    this.#follow(this.#session.signal);
  }

  /** Ends all requests, and removes all data of the mesh from the page. */
  stop() {
    this.#session?.abort();
    this.#session = null;
    this.#wake();
    this.#forget();
  }

  #forget() {
    this.#after = 0;
    this.#askedAt = {};
    this.known = nothing();
  }

  askNow() {
    this.#isWanted = true;
    this.#wake();
  }

  /** Asks for events with the next look, which comes at once. */
  askForEvents() {
    this.#askedAt.events = undefined;
    this.askNow();
  }

  /** Reports an error. Earlier answers stay. */
  fail(error) {
    const problem = diagnose({ error });
    if (problem.kind === "token") return this.#on.refused(problem);
    // The bot may have been restarted, which leaves a gap in its record.
    this.#askedAt = {};
    this.known.problem = problem;
    this.known.whileHidden = null;
    this.#on.news();
  }

  async #follow(signal) {
    let hasFailed = false;
    while (!signal.aborted) {
      // After a problem, the matrix may be old, or of another metric.
      const isWanted = this.#isWanted || this.known.problem !== null;
      this.#isWanted = false;
      try {
        await this.#look(signal, isWanted);
        hasFailed = false;
        this.known.problem = null;
        this.known.whileHidden = null;
        this.#on.news();
        await this.#lookAside(signal);
      } catch (error) {
        if (signal.aborted) return;
        // A browser ends all requests when the network of its computer changes.
        const isFirst = error.kind === "network" && !hasFailed;
        hasFailed = true;
        if (isFirst) {
          this.#isWanted = isWanted;
          continue;
        }
        this.fail(error);
      }
      await this.#rest(signal);
    }
  }

  /** Waits until it is time to ask again. A hidden page asks only for the verdict, and seldom. */
  async #rest(signal) {
    const until = performance.now() + LOOK;
    this.#askedAt.verdict = performance.now();
    while (!signal.aborted && !this.#isWanted) {
      if (document.hidden && !this.#address.paused && this.#isDue("verdict", HIDDEN_EVERY)) {
        this.#lookAtVerdict(signal);
      }
      const isResting = document.hidden || (this.#address.paused && !this.known.problem);
      const left = isResting ? LOOK : until - performance.now();
      if (left <= 0) return;
      await new Promise((done) => {
        this.#wake = done;
        // Not every browser reports that a page is visible again.
        setTimeout(done, left);
      });
    }
  }

  /** @param {AbortSignal} signal */
  async #lookAtVerdict(signal) {
    const { known } = this;
    this.#askedAt.verdict = performance.now();
    try {
      const verdict = await this.#bot.json("verdict", "verdict", signal, { network: null });
      known.whileHidden = { verdict, problem: null };
    } catch (error) {
      known.whileHidden = { verdict: known.verdict, problem: diagnose({ error }) };
    }
    if (!signal.aborted) this.#on.news();
  }

  async #askAbout(network, signal) {
    const [mesh, { incidents }] = await Promise.all([
      this.#bot.json("mesh", "verdict", signal, { network }),
      this.#bot.json("incidents", "incidents", signal, { network }),
    ]);
    // The user may have signed out in the meantime.
    signal.throwIfAborted();
    return { mesh, verdict: mesh.verdict, incidents };
  }

  /** Asks about the network that the page must show, and changes to it. */
  async #askAboutShown(signal) {
    const main = await this.#askAbout(null, signal);
    const network = networkToShow(this.#address, main);
    const shown = network === null ? main : await this.#askAbout(network, signal);
    this.#address.followed = this.#address.isFixed ? null : network;
    if (network !== this.#bot.network) {
      this.#bot.network = network;
      this.#forget();
      this.#on.moved();
    }
    this.known.main = main;
    if (network === null) return main;
    // Only the headlines of the main network name the network of an incident.
    const headlines = new Map(main.incidents.map(({ id, headline }) => [id, headline]));
    const incidents = shown.incidents.map((incident) => {
      return { ...incident, network, headline: headlines.get(incident.id) ?? incident.headline };
    });
    return { ...shown, incidents };
  }

  async #look(signal, isWanted) {
    const { mesh, incidents } = await this.#askAboutShown(signal);
    const { known } = this;
    const isNews = mesh.verdict.verdict !== known.verdict?.verdict;
    if (mesh.verdict.as_of !== known.verdict?.as_of) {
      this.#judgedAt = Date.now();
      this.#ahead = Date.parse(mesh.verdict.as_of) - Date.now();
    }
    Object.assign(known, { mesh, verdict: mesh.verdict, incidents });
    // A bot may need some time for a large matrix.
    if (!known.matrix || isNews) this.#on.news();
    const isDue = this.#isDue("matrix", this.#pace() - LOOK / 2);
    if (known.matrix && !isWanted && !isNews && !isDue) return;
    this.#askedAt.matrix = performance.now();
    const matrix = await this.#bot.matrix(METRICS[this.#address.metric].metric, signal);
    const asking = incidents.some(isLossy) ? this.#bot.matrix("packets", signal) : null;
    const packets = await asking?.catch(() => null);
    signal.throwIfAborted();
    // If the data of the bot does not change, its age grows.
    if (matrix.asOf !== known.matrix?.asOf) this.#loadedAt = Date.now();
    const own = ofNetwork(incidents, mesh.verdict);
    matrix.blame(own, packets);
    matrix.markOpen(own, mesh.verdict.reach?.rules);
    known.matrix = matrix;
    known.recent.add(matrix);
  }

  /** Asks for what can wait until the matrix is visible. */
  async #lookAside(signal) {
    const { known } = this;
    if (this.#isDue("pulse", PULSE_EVERY)) this.#lookAtPulse(signal);
    if (this.#isDue("events", EVENTS_EVERY)) {
      this.#askedAt.events = performance.now();
      this.#lookAtSilences(signal);
      const path = `events?topics=node,mark&limit=10000&after=${this.#after}`;
      const { events, next_after: after } = await this.#bot.json(path, "events", signal);
      signal.throwIfAborted();
      this.#after = after;
      if (events.length) known.events = latest([...known.events, ...events]);
      if (events.length) this.#on.news();
    }
    if (this.lacksChecks) {
      this.#askedAt.checks = performance.now();
      const { checks } = await this.#bot.json("checks", "checks", signal, { network: null });
      signal.throwIfAborted();
      known.checks = checks;
      this.#on.news();
    }
    if (this.#isDue("others", OTHERS_EVERY)) {
      this.#askedAt.others = performance.now();
      const { nodes } = await this.#bot.json(`nodes?limit=${OTHERS_MAX}`, "nodes", signal);
      signal.throwIfAborted();
      known.others = nodes;
      this.#on.news();
    }
    const days = this.#address.span === "7d" ? 7 : 1;
    if (this.#isDue(`history ${days}`, HISTORY_EVERY)) this.#lookBack(days, signal);
  }

  async #lookAtSilences(signal) {
    const { known } = this;
    const asking = this.#bot.json("silences", "silences", signal, { network: null });
    const answer = await asking.catch(() => null);
    if (!answer || signal.aborted) return;
    this.#bot.keepToken(answer.may_change);
    known.isOperator = Boolean(answer.may_change);
    known.silences = answer.silences.filter(({ state }) => state !== "ended");
    this.#on.news();
  }

  async #lookAtPulse(signal) {
    const { known } = this;
    this.#askedAt.pulse = performance.now();
    known.pulse = await this.#bot.json("pulse", "facts", signal).catch(() => null);
    if (!signal.aborted) this.#on.news();
  }

  /** Requests earlier incidents and events. A slow answer delays nothing else. */
  async #lookBack(days, signal) {
    const { known } = this;
    this.#askedAt[`history ${days}`] = performance.now();
    const period = `from=-${days}d`;
    try {
      const [{ incidents, gaps }, { events }] = await Promise.all([
        this.#bot.json(`incidents?${period}`, "gaps", signal),
        this.#bot.json(`events?topics=node,mark&limit=10000&${period}`, "events", signal),
      ]);
      const from = Date.parse(known.mesh.as_of) - SPANS[`${days}d`].ms;
      known.history = { from, incidents, gaps, events };
      // The answer for another span is gone.
      this.#askedAt[`history ${days === 7 ? 1 : 7}`] = undefined;
    } catch {
      known.history ??= null;
      this.#askedAt[`history ${days}`] += HISTORY_AGAIN - HISTORY_EVERY;
    }
    if (!signal.aborted) this.#on.news();
  }

  #isDue(what, every) {
    return !(performance.now() - this.#askedAt[what] <= every);
  }

  #pace() {
    const n = this.known.matrix?.n ?? 0;
    return n <= 150 ? LOOK : n <= 400 ? 5000 : 15000;
  }
}
