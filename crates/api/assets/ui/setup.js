// Reasons why the mesh may send no alert, settings that differ between hosts, and what is not
// tested.

import { Card, element } from "./dom.js";

/**
 * @typedef {{ kind: string, summary: string }} Problem
 * @typedef {{ not_tested: { kind: string, summary: string, is_by_design: boolean }[] }} Declared
 * @typedef {{ shown: { verdict: ?{ setup_problems?: Problem[], declared?: Declared } } }} Page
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
    const { verdict } = this.#page.shown;
    const lines = (verdict?.setup_problems ?? []).map(line);
    for (const { kind, summary, is_by_design } of verdict?.declared?.not_tested ?? []) {
      // The card of the networks says that.
      if (kind === "network") continue;
      const text = `Not tested: ${summary}`;
      lines.push(element("p", { class: is_by_design ? "small" : "warn", text }));
    }
    if (lines.length === 0) return this.clear();
    this.#card.show(element("h2", { text: "Set-up" }), ...lines);
  }
}
