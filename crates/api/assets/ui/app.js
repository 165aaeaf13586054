// Starts the page: signs in, follows the bot, and renders each part with every answer.

import { Address, OVERVIEW } from "./address.js";
import { Bar } from "./bar.js";
import { Board } from "./board.js";
import { Bot } from "./bot.js";
import { ChecksView } from "./checks.js";
import { byId, link, say } from "./dom.js";
import { Earlier, EarlierView } from "./earlier.js";
import { Follower } from "./follow.js";
import { HappenedView } from "./happened.js";
import { IncidentView } from "./incident.js";
import { IncidentsView } from "./incidents.js";
import { METRICS } from "./matrix.js";
import { MissingView } from "./missing.js";
import { NodePanel } from "./node.js";
import { OthersView } from "./others.js";
import { PairPanel } from "./pair.js";
import { PlacesView } from "./places.js";
import { PulseView } from "./pulse.js";
import { ReportView } from "./report.js";
import { FaultView } from "./route.js";
import { RulesView } from "./rules.js";
import { NetworksView } from "./networks.js";
import { SetupView } from "./setup.js";
import { SignIn } from "./signin.js";
import { SilencesView } from "./silences.js";
import { StripView } from "./strip.js";
import { chosenCheck, TrendView } from "./trend.js";
import { VerdictView } from "./verdict.js";

/** What only signed-in users see. */
const PRIVATE = ["view", "signout", "live"];

class Page {
  bot = new Bot();
  address = new Address(() => this.#changed());
  follower = new Follower(this.bot, this.address, {
    news: () => this.render(),
    refused: (problem) => this.#refused(problem),
    moved: () => this.#moved(),
  });

  earlier = new Earlier(this);

  #signIn = new SignIn(this.bot, () => this.#start());
  #bar = new Bar(this);
  #verdict = new VerdictView(this);
  #board = new Board(this);
  #common = [this.#bar, new OthersView(this), new SilencesView(this)];
  #matrix = [this.#board, new PairPanel(this), new NodePanel(this)];
  #overview = [
    new EarlierView(this),
    this.#verdict,
    new FaultView(this),
    new StripView(this),
    ...this.#matrix,
    new IncidentsView(this),
    new NetworksView(this),
    new SetupView(this),
    new RulesView(this),
    new MissingView(this),
    new ChecksView(this),
    new PlacesView(this),
    new PulseView(this),
    new HappenedView(this),
    new ReportView(this),
  ];
  /** The views of each page, beside the common ones. */
  #pages = {
    overview: this.#overview,
    incident: [new IncidentView(this), ...this.#matrix],
    trend: [new TrendView(this)],
  };
  #views = new Set([this.#common, ...Object.values(this.#pages)].flat());
  #open = "overview";
  #hasPanel = false;

  constructor() {
    byId("signout").addEventListener("click", () => {
      this.bot.forgetKeptToken();
      this.#signOut();
    });
    setInterval(() => {
      if (!this.follower.isRunning) return;
      this.#bar.renderAge();
      if (this.#open === "overview") this.#verdict.render();
    }, 1000);
    // Extensions of the browser have errors, too.
    for (const kind of ["error", "unhandledrejection"]) {
      addEventListener(kind, (event) => {
        const error = event.error ?? event.reason;
        if (this.follower.isRunning && error?.stack?.includes("/ui/")) this.follower.fail(error);
      });
    }
    this.#signIn.takeToken();
    if (this.bot.token) this.#start();
    else this.#signOut();
  }

  /** What is known of the mesh as the page shows it: as it is, or as it was. */
  get shown() {
    return this.earlier.known ?? this.follower.known;
  }

  render() {
    if (!this.follower.isRunning) return;
    const { verdict, problem } = this.follower.known;
    // Before the first answer there is nothing to show.
    if (!verdict && !problem) return;
    for (const id of PRIVATE) byId(id).hidden = false;
    const { source, node } = this.address;
    this.#turnTo(this.#chosenPage());
    const hasPanel = this.#open !== "trend" && (source !== null || node !== null);
    document.body.classList.toggle("has-panel", hasPanel);
    [...this.#common, ...this.#pages[this.#open]].forEach((view) => view.render());
  }

  #chosenPage() {
    const { incident, time, target, chart } = this.address;
    if (target !== null && (chart !== null || chosenCheck(this))) return "trend";
    return incident !== null && time !== null ? "incident" : "overview";
  }

  #turnTo(page) {
    say(byId("back"), link(this.address, { ...OVERVIEW, network: null }, "← The whole mesh"));
    if (page === this.#open) return;
    const left = this.#pages[this.#open].filter((view) => !this.#pages[page].includes(view));
    left.forEach((view) => view.clear());
    document.body.dataset.page = this.#open = page;
    scrollTo(0, 0);
  }

  /** The selection changed. Another metric has other data. */
  #changed() {
    const { metric } = this.follower.known.matrix ?? {};
    const isOtherMetric = metric !== METRICS[this.address.metric].metric;
    if (isOtherMetric || this.follower.mustMove) this.follower.askNow();
    this.earlier.look();
    this.render();
    const hasPanel = this.address.source !== null || this.address.node !== null;
    if (this.#hasPanel && !hasPanel) this.#board.focus();
    this.#hasPanel = hasPanel;
  }

  /** No data of one network stays in the page of another one. */
  #moved() {
    this.#views.forEach((view) => view.clear());
    this.earlier.clear();
    this.earlier.look();
  }

  #start() {
    byId("login").hidden = true;
    this.follower.start();
    this.earlier.look();
  }

  #refused({ message, remedy }) {
    const what = this.follower.known.verdict ? "Signed out" : "Sign-in failed";
    this.#signOut(`${what}. ${message} ${remedy}`.trim());
  }

  /** No data of the mesh stays in the page after the user has signed out. */
  #signOut(why = "") {
    this.follower.stop();
    this.earlier.clear();
    for (const id of PRIVATE) byId(id).hidden = true;
    this.#views.forEach((view) => view.clear());
    this.#signIn.show(why);
  }
}

new Page();
// `check.js` reports that there is no page unless this is set.
document.documentElement.dataset.runs = "yes";
