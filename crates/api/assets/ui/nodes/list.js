// Which nodes are there?

import { useQuery } from "../data/query.js";
import { Badge, Empty, Link, Loading, matches, Search, Table } from "../shared/basics.js";
import { useShowMore, ViewHeader } from "../shared/basics.js";
import { count, grouped } from "../shared/format.js";
import { html, usePage } from "../shared/html.js";
import { NetworkChoice } from "../shared/network-choice.js";
import { pathsOf, statusOf } from "./status.js";

/** @import { MeshNode } from "../types.js" */

const ROWS = 100;
/** The list of a large mesh is big, so it's refreshed less often. */
const [REFRESH, REFRESH_LARGE, LARGE] = [5000, 30_000, 300];
const TONES = ["critical", "warning", "unknown", "ok"];
const HEADINGS = ["Status", "Node", "Address", "Zone", "Version", "Paths"];

/** Puts `node-2` before `node-10`. */
const byName = new Intl.Collator(undefined, { numeric: true }).compare;

export function NodesView() {
  const { address, follower } = usePage();
  const { verdict, incidents } = follower.known;
  const every = verdict.nodes.known > LARGE ? REFRESH_LARGE : REFRESH;
  /** @type {{ data: ?{ nodes: MeshNode[] }, problem: string }} */
  const { data, problem } = useQuery("nodes?limit=10000", { key: "nodes", every });
  const all = (data?.nodes ?? []).map((node) => ({ node, ...statusOf(node, incidents) }));
  const found = all.filter(({ node, label }) => {
    const labels = Object.entries(node.labels).map((entry) => entry.join("="));
    return matches(address.search, [node.name, node.target, node.version, label, ...labels]);
  });
  found.sort((a, b) => {
    return TONES.indexOf(a.tone) - TONES.indexOf(b.tone) || byName(a.node.name, b.node.name);
  });
  const [listed, more] = useShowMore(found, ROWS);
  const members = all.filter(({ node }) => node.state !== "left");
  const up = members.filter(({ tone }) => tone === "ok").length;
  const about = data && `${grouped(up)} of ${count(members.length, "node")} up.`;
  return html`<${ViewHeader} title="Nodes" about=${about}>
      <${Search} label="Search name, address or label" /><${NetworkChoice} />
    <//>
    <div id="nodes" class="card">
      ${(!data || problem) && html`<${Loading} problem=${problem} />`}
      ${data && !found.length && html`<${Empty}>No nodes match your search.<//>`}
      ${found.length > 0 && html`<${Table} headings=${HEADINGS} isStacked>
        ${listed.map((row) => html`<${Row} key=${row.node.name} ...${row} />`)}
      <//>`}
      ${more}
    </div>`;
}

/** @param {{ node: MeshNode, tone: string, label: string }} props */
function Row({ node, tone, label }) {
  const { address, follower } = usePage();
  const paths = pathsOf(node.name, follower.known.matrix);
  return html`<tr>
    <td class="status"><${Badge} tone=${tone}>${label}<//></td>
    <td class="main">
      <${Link} to=${address.ofNode(node.name)}><b>${node.name}</b><//>
      ${node.is_self && html`${" "}<span class="small">(this node)</span>`}
    </td>
    <td class="name">${node.target}</td>
    <td class="name" data-label="Zone">${node.labels.zone ?? "–"}</td>
    <td data-label="Version">${node.version ?? "–"}</td>
    <td class=${paths.tone} data-label="Paths">${paths.text}</td>
  </tr>`;
}
