// Reasons why the mesh may send no alert, and settings that differ between hosts.

import { Card, element } from "./dom.js";

/**
 * @typedef {{ kind: string, summary: string }} Problem
 * @typedef {{ shown: { verdict: ?{ setup_problems?: Problem[] } } }} Page
 */

/** @param {Problem} problem */
function line({ kind, summary }) {
  // Commands stand between backticks.
  const parts = summary.split("`").map((text, at) => (at % 2 ? element("code", { text }) : text));
  // Without a receiver, Prometheus may send the alerts.
  return element("p", { class: kind === "no_receiver" ? "small" : "warn" }, ...parts);
}

export class SetupView {
  #page;
  #card = new Card("setup");

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
  }

  clear() {
    this.#card.clear();
  }

  render() {
    const problems = this.#page.shown.verdict?.setup_problems;
    if (!problems?.length) return this.clear();
    this.#card.show(element("h2", { text: "Set-up" }), ...problems.map(line));
  }
}
