// The networks of the bot: which one the page shows, and links to the others.

import { Card, element } from "./dom.js";
import { count } from "./words.js";

/**
 * @typedef {{ name: string, prefix: string, address: ?string, summary: string }} Network
 * @typedef {{ network?: string, networks?: Network[] }} Verdict
 * @typedef {{ id: string, state: string, network?: string }} Incident
 * @typedef {{ verdict: Verdict, incidents: Incident[] }} Main
 * @typedef {{ verdict: ?Verdict, main: ?Main }} Known
 * @typedef {{ shown: { verdict: ?Verdict } }} Page
 */

const MAIN = "main";

/** @param {Incident} incident */
const isOpen = ({ state }) => state === "open";

/**
 * Whether the host of the bot has no address in a network.
 * @param {?string} name
 * @param {?Verdict} [verdict]
 */
const isAbsent = (name, verdict) =>
  verdict?.networks?.some((network) => network.name === name && network.address === null);

/**
 * The further network to show, or `null` for the main one. Unless the user has chosen, it is that
 * of the selected incident, or else of the most severe one.
 * @param {{ network: ?string, incident: ?string, isFixed: boolean }} address
 * @param {?Main} [main]
 */
export function networkToShow(address, main) {
  const incidents = main?.incidents ?? [];
  const first = incidents.find(({ id }) => id === address.incident) ?? incidents.find(isOpen);
  const name = (address.isFixed ? address.network : first?.network) || MAIN;
  return name === MAIN || isAbsent(name, main?.verdict) ? null : name;
}

/**
 * The shown network in words, such as `main network`. It is empty if the bot has only one.
 * @param {Known} known
 */
export function networkName({ verdict }) {
  if (verdict?.network) return `network ${verdict.network}`;
  return verdict?.networks?.length ? "main network" : "";
}

/**
 * Words below the headline that lead to the incidents which the shown network does not have.
 * @param {Known} known
 */
export function elsewhere({ verdict, main }) {
  const open = main?.incidents.filter(isOpen) ?? [];
  if (verdict?.network) {
    const others = open.filter(({ network }) => network !== verdict.network);
    const words = `${count(others.length, "incident")} on other networks`;
    return others.length ? [" ", link(words, MAIN), "."] : [];
  }
  const name = open[0]?.network;
  if (!name) return [];
  if (!isAbsent(name, verdict)) return [" ", link(`Show the network ${name}`, name), "."];
  return [` This host is not on the network ${name}, so it cannot show these pairs.`];
}

/**
 * @param {string} text
 * @param {string} network
 */
const link = (text, network) =>
  element("a", { text, href: `${location.pathname}?network=${network}` });

/**
 * @param {string} name
 * @param {boolean} isLink `false` if the network is shown now, or cannot be shown
 * @param {string} text
 */
function line(name, isLink, text) {
  return element("p", {}, isLink ? link(name, name) : element("b", { text: name }), ` ${text}`);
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
    const lines = networks.map(({ name, prefix, address, summary }) =>
      line(name, name !== shown && address !== null, `(${prefix}): ${summary}`),
    );
    const main = line(MAIN, Boolean(shown), "with the incidents of all networks");
    this.#card.show(element("h2", { text: "Networks" }), main, ...lines);
  }
}
