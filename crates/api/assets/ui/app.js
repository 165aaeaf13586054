// Starts the dashboard: signs in, follows the bot, and renders again after each response.

import { Address } from "./data/address.js";
import { Bot } from "./data/bot.js";
import { Earlier } from "./data/earlier.js";
import { Follower } from "./data/follow.js";
import { METRICS } from "./data/matrix.js";
import { html, PageContext, render } from "./shared/html.js";
import { Shell } from "./shell/shell.js";
import { SignIn, takeTokenFromLink } from "./shell/sign-in.js";

/** @import { Known, Problem, Selection } from "./types.js" */

class Page {
  bot = new Bot();
  /** @type {Address & Selection} */
  address = /** @type {any} */ (new Address(() => this.#selectionChanged()));
  /** @type {Omit<Follower, "known"> & { known: Known }} */
  follower = /** @type {any} */ (
    new Follower(this.bot, this.address, {
      news: () => this.render(),
      refused: (/** @type {Problem} */ problem) => this.#refused(problem),
      moved: () => this.#networkChanged(),
    })
  );
  earlier = new Earlier(this);

  #root = /** @type {HTMLElement} */ (document.getElementById("app"));
  #signInError = "";
  #isRenderPending = false;

  constructor() {
    this.#root.replaceChildren();
    addEventListener("hashchange", () => takeTokenFromLink(this.bot) && this.#start());
    takeTokenFromLink(this.bot);
    if (this.bot.token) this.#start();
    else this.#stop();
  }

  get shown() {
    return this.earlier.known ?? this.follower.known;
  }

  /** Waits for a moment, because the caller may be an effect that Preact is still running. */
  render() {
    if (this.#isRenderPending) return;
    this.#isRenderPending = true;
    queueMicrotask(() => {
      this.#isRenderPending = false;
      this.#renderNow();
    });
  }

  #renderNow() {
    const signIn = html`<${SignIn} error=${this.#signInError} onToken=${() => this.#start()} />`;
    // A new value makes every component that uses the context render again.
    const value = { page: this };
    const content = this.follower.isRunning ? html`<${Shell} />` : signIn;
    render(html`<${PageContext.Provider} value=${value}>${content}<//>`, this.#root);
  }

  signOut() {
    this.bot.forgetKeptToken();
    this.#stop();
  }

  #selectionChanged() {
    const { follower, address } = this;
    const metrics = /** @type {Record<string, { metric: string }>} */ (METRICS);
    const isOtherMetric = follower.known.matrix?.metric !== metrics[address.metric].metric;
    if (isOtherMetric || follower.mustMove || follower.lacksChecks) follower.askNow();
    this.earlier.look();
    this.render();
  }

  #networkChanged() {
    this.earlier.clear();
    this.earlier.look();
  }

  #start() {
    this.follower.start();
    this.earlier.look();
    this.render();
  }

  /** @param {Problem} problem */
  #refused({ message }) {
    const what = this.follower.known.verdict ? "You've been signed out" : "Sign-in failed";
    this.#stop(`${what}. ${message}`);
  }

  /** Forgets the token, and removes all data about the mesh from the document. */
  #stop(reason = "") {
    this.follower.stop();
    this.earlier.clear();
    this.bot.token = "";
    this.bot.wantsToStay = false;
    this.#signInError = reason;
    this.render();
  }
}

void new Page();
// check.js reports a failure unless this is set.
document.documentElement.dataset.runs = "yes";
