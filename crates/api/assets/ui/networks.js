// The networks of the bot, each with a link to its own page.

import { Card, element } from "./dom.js";

/**
 * @typedef {{ name: string, prefix: string, address: ?string, summary: string }} Network
 * @typedef {{ network?: string, networks?: Network[] }} Verdict
 * @typedef {{ shown: { verdict: ?Verdict } }} Page
 */

/**
 * @param {string} name
 * @param {?string} query `null` if the network is shown now, or cannot be shown
 * @param {string} text
 */
function line(name, query, text) {
  const label = element(query === null ? "b" : "a", { text: name });
  if (query !== null) label.setAttribute("href", `${location.pathname}${query}`);
  return element("p", {}, label, ` ${text}`);
}

export class NetworksView {
  #page;
  #card = new Card("networks");

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
  }

  clear() {
    this.#card.clear();
  }

  render() {
    const { network: shown, networks } = this.#page.shown.verdict ?? {};
    if (!networks?.length) return this.clear();
    const lines = networks.map(({ name, prefix, address, summary }) => {
      const query = name === shown || address === null ? null : `?network=${name}`;
      return line(name, query, `(${prefix}): ${summary}`);
    });
    const main = line("main", shown ? "" : null, "with the incidents of all networks");
    this.#card.show(element("h2", { text: "Networks" }), main, ...lines);
  }
}
