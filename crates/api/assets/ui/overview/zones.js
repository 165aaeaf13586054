// The paths between groups of nodes, such as zones, with the worst first.

import { median } from "../data/matrix.js";
import { grouped, groupKey, ordered } from "../matrix/selection.js";
import { Card } from "../shared/basics.js";
import { duration } from "../shared/format.js";
import { html, useMemo, usePage } from "../shared/html.js";
import { linePath } from "../shared/sparkline.js";

/**
 * @import { Matrix, Recent } from "../types.js"
 * @typedef {{ label: string, nodes: number[] }} Group
 * @typedef {ReturnType<typeof summarize>} Link
 */

const GROUPS_MAX = 40;
const [ROWS_MAX, ROWS_MAX_ON_PHONE] = [8, 3];
/** A sparkline is the median of the paths between this many nodes on each side. */
const SAMPLED_NODES = 3;

export function Zones() {
  const { address, shown } = usePage();
  const { matrix, incidents, recent } = shown;
  const links = useMemo(() => {
    if (matrix?.metric !== "total") return [];
    /** @type {Group[]} */
    const groups = grouped(ordered(matrix, address.group, incidents));
    if (groups.length < 2 || groups.length > GROUPS_MAX) return [];
    const all = groups.flatMap((from, index) =>
      groups.slice(index).map((to) => summarize(matrix, recent, from, to)),
    );
    return all.filter(({ total }) => total > 0).sort((a, b) => b.rank - a.rank);
  }, [matrix, address.group]);
  if (!matrix || !links.length) return null;
  const listed = links.slice(0, innerWidth < 640 ? ROWS_MAX_ON_PHONE : ROWS_MAX);
  const more = links.length - listed.length;
  return html`<${Card} id="places" title="Latency by ${groupKey(matrix.nodes, address.group)}">
    <table>
      <tbody>${listed.map((link) => html`<${Row} link=${link} matrix=${matrix} />`)}</tbody>
    </table>
    ${more > 0 && html`<p class="small">and ${more} more</p>`}
  <//>`;
}

/**
 * Combines both directions between two groups.
 * @param {Matrix} matrix
 * @param {Recent} recent
 * @param {Group} from
 * @param {Group} to
 */
function summarize(matrix, recent, from, to) {
  const ways = [recent.steadyGroup(matrix, from.nodes, to.nodes)];
  if (from !== to) ways.push(recent.steadyGroup(matrix, to.nodes, from.nodes));
  /** @param {string} tone */
  const paths = (tone) => ways.reduce((sum, way) => sum + way.counts[tone], 0);
  const total = ways.reduce((sum, way) => sum + way.total, 0);
  const [failing, lossy, unmeasured] = ["failed", "lossy", "unmeasured"].map(paths);
  const slow = paths("slower") + paths("slowest");
  // The latency is that of the direction that's above its baseline, or else of the slower one.
  ways.sort((a, b) => (b.value ?? 0) - (a.value ?? 0));
  const { value, usual, isSpike } = ways.find((way) => way.usual !== null) ?? ways[0];
  const rank = (1e6 * (2 * failing + lossy + slow)) / total + (value ?? 0);
  return { from, to, total, failing, lossy, slow, unmeasured, value, usual, isSpike, rank };
}

/** @param {Link} link */
function stateOf({ failing, lossy, slow, unmeasured, usual, isSpike }) {
  if (failing) return [`${failing} failing`, "critical"];
  if (usual !== null) return [`baseline ${duration(usual)}`, "warning"];
  if (lossy) return [`${lossy} lossy`, "warning"];
  if (slow) return [`${slow} slow`, "warning"];
  if (isSpike) return ["spike", "warning"];
  return [unmeasured ? `${unmeasured} without data` : "healthy", "dim"];
}

/** @param {{ link: Link, matrix: Matrix }} props */
function Row({ link, matrix }) {
  const { address, shown } = usePage();
  const { from, to } = link;
  const name = from === to ? `Within ${from.label}` : `${from.label} ↔ ${to.label}`;
  const open = () => address.show({ from: from.label, to: to.label, find: "" });
  const [state, tone] = stateOf(link);
  const values = trendOf(link, matrix, shown.recent);
  return html`<tr>
    <td><button type="button" class="plain" onClick=${open}>${name}</button></td>
    <td class="trend">
      ${values.length > 2 && html`<svg class="sparkline" viewBox="0 -1 90 16" aria-hidden="true">
        <path d=${linePath(values, 90, 14)} />
      </svg>`}
    </td>
    <td class="number">${duration(link.value)}</td>
    <td class="number ${tone}">${state}</td>
  </tr>`;
}

/**
 * @param {Link} link
 * @param {Matrix} matrix
 * @param {Recent} recent
 * @returns {(?number)[]}
 */
function trendOf({ from, to }, { nodes }, recent) {
  /** @type {(?number)[][]} */
  const lines = [];
  for (const source of from.nodes.slice(0, SAMPLED_NODES)) {
    for (const target of to.nodes.slice(0, SAMPLED_NODES)) {
      if (source !== target) lines.push(recent.line(nodes[source].name, nodes[target].name));
    }
  }
  return (lines[0] ?? []).map((_, index) => median(lines.map((line) => line[index] ?? null)));
}
