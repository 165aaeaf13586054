// The bot's networks, with links to the ones that aren't shown.

import { MAIN } from "../data/networks.js";
import { Card, Link } from "../shared/basics.js";
import { html, usePage } from "../shared/html.js";

export function Networks() {
  const { address, shown } = usePage();
  const { network: current = MAIN, networks } = shown.verdict;
  if (!networks?.length) return null;
  /** @type {(name: string, canShow: boolean, text: string) => object} */
  function line(name, canShow, text) {
    const link = html`<${Link} to=${{ ...address.ofTab(null), network: name }}>${name}<//>`;
    return html`<p>${canShow && name !== current ? link : html`<b>${name}</b>`} ${text}</p>`;
  }
  return html`<${Card} id="networks" title="Networks">
    ${line(MAIN, true, "(lists the incidents of all networks)")}
    ${networks.map((of) => line(of.name, of.address !== null, `(${of.prefix}): ${of.summary}`))}
  <//>`;
}
