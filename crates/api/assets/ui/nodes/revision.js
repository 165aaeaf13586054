// Which revision of the mesh file a node runs.

import { sentence } from "../shared/format.js";
import { html } from "../shared/html.js";

/** @import { MeshNode } from "../types.js" */

/**
 * Whether the node has a revision, or should have one.
 * @param {MeshNode} node
 */
export const hasRevision = (node) => Boolean(node.revision ?? node.revision_problem);

/** @param {{ node: MeshNode }} props */
export function Revision({ node: { revision, revision_problem: problem, state } }) {
  const own = revision ? `revision ${revision}` : "none";
  if (!problem || state === "left") return own;
  return html`<span class="warning">${own}</span><div class="small">${sentence(problem)}</div>`;
}
