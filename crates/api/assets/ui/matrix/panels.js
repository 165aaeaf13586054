// The panel for the path or node that's selected in the matrix.

import { NodeFacts, NodePaths, useNode } from "../nodes/detail.js";
import { PathDetails } from "../paths/panel.js";
import { Arrow, Link } from "../shared/basics.js";
import { html, useElement, useLayoutEffect, usePage } from "../shared/html.js";

/** @import { Child } from "../types.js" */

export function SelectionPanel() {
  const { address, shown } = usePage();
  const { source, target, node } = address;
  if (source !== null && target !== null) {
    const title = html`<${Arrow} from=${nodeButton(source)} to=${nodeButton(target)} />`;
    const swap = html`<button type="button" data-key="swap"
      onClick=${() => address.openPair(target, source)}>Reverse</button>`;
    const key = JSON.stringify([source, target, shown.at]);
    return html`<${Panel} id="pair" title=${title} tools=${swap}>
      <${PathDetails} key=${key} source=${source} target=${target} />
    <//>`;
  }
  if (node === null) return null;
  const more = html`<${Link} to=${address.ofNode(node)} class="button">Details<//>`;
  return html`<${Panel} id="node" title=${node} tools=${more}>
    ${!shown.at && html`<${LiveFacts} name=${node} />`}
    <${NodePaths} name=${node} />
  <//>`;

  /** @param {string} name */
  function nodeButton(name) {
    const onClick = () => address.openNode(name);
    return html`<button type="button" class="plain" onClick=${onClick}>${name}</button>`;
  }
}

/** @param {{ name: string }} props */
const LiveFacts = ({ name }) => html`<${NodeFacts} query=${useNode(name)} />`;

/** @param {{ id: string, title: Child, tools: Child, children: Child }} props */
function Panel({ id, title, tools, children }) {
  const { address } = usePage();
  const panel = useElement();
  useLayoutEffect(() => {
    // On a small screen, the panel covers the lower half, so the matrix moves to the upper half.
    const isSheet = getComputedStyle(panel.current).position === "fixed";
    if (isSheet) document.getElementById("grid")?.scrollIntoView({ block: "start" });
  }, []);
  return html`<section id=${id} class="card panel" ref=${panel}>
    <div class="head">
      <h2 dir="ltr">${title}</h2>
      <span class="buttons">
        ${tools}<button type="button" onClick=${() => address.close()}>Close</button>
      </span>
    </div>
    ${children}
  </section>`;
}
