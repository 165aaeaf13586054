// Chooses the network that a view is about.

import { MAIN } from "../data/networks.js";
import { Choice } from "./basics.js";
import { html, usePage } from "./html.js";

/** Empty unless this node is on an additional network. */
export function NetworkChoice() {
  const { address, follower } = usePage();
  const { network = MAIN, networks = [] } = follower.known.verdict;
  const names = networks.filter((of) => of.address !== null).map(({ name }) => name);
  if (!names.length) return null;
  const options = Object.fromEntries([MAIN, ...names].map((name) => [name, { label: name }]));
  return html`<${Choice} id="network-choice" label="Network" options=${options} chosen=${network}
    onChoose=${(/** @type {string} */ name) => address.show({ network: name })} />`;
}
