// Draws one direction of a route from top to bottom: its routers, parallel links and broken spot.

import { list } from "./format.js";
import { html, usePage } from "./html.js";
import { arrives, graph } from "./route-graph.js";

/**
 * @import { Incident, Matrix, Route } from "../types.js"
 * @import { Link, Stop } from "./route-graph.js"
 */

/** The most parallel routers in one row. */
const PARALLEL_MAX = 6;
const BOX_HEIGHT = 26;
const ROW_HEIGHT = 56;

/**
 * @param {object} props
 * @param {Route} props.route
 * @param {Incident} [props.incident] The fault that the picture illustrates.
 * @param {boolean} [props.isBack] Shows the way back. By default, it's whichever way is broken.
 */
export function RoutePicture({ route, incident, isBack = isBrokenOnlyBack(route) }) {
  const { matrix } = usePage().shown;
  const { now, before } = isBack ? route.back : route.there;
  const names = isBack ? [route.target, route.source] : [route.source, route.target];
  // Other nodes only stand in for these two if the fault is between whole groups.
  const isOfGroups = incident?.culprit.type === "groups";
  const alike = isBack ? [] : (route.alike ?? []);
  const others = alike.filter(({ target }) => isOfGroups || target === names[1]);
  // A refusal doesn't show where packets stop, because it usually comes from the target itself.
  const traces = (now ? [now, ...others] : others).filter(({ end }) => end !== "refused");
  if (!traces.length) return null;

  const ends = (isOfGroups && zoneNames(names, incident, matrix)) || names;
  const isLossy = Boolean(incident?.kind.endsWith("lossy"));
  const isPartial = isLossy || traces.some((trace) => trace.others_work);
  const { stops, links, last, end } = graph(ends, traces, before ? [before] : [], isPartial);
  let caption = `From ${ends[0]} to ${ends[1]}.`;
  if (end.length) caption += ` Packets stop after ${list(end)}.`;
  if (links.some(({ tone }) => tone === "former")) caption += " Dashed: before the fault.";
  // One trace that got through says nothing about loss or latency, so it isn't drawn in green.
  const isNeutral = incident !== undefined && !end.length;
  return html`<figure class="picture ${isNeutral ? "neutral" : ""}">
    <${Drawing} rows=${arrange(stops, links, last)} links=${links} />
    <figcaption class="small">${caption}</figcaption>
  </figure>`;
}

/** @param {Route} route */
function isBrokenOnlyBack({ there, back }) {
  return Boolean(back.now && (!there.now || (arrives(there.now) && !arrives(back.now))));
}

/**
 * The zones of two nodes, if the incident blames exactly those zones.
 * @param {string[]} names
 * @param {Incident} incident
 * @param {?Matrix} matrix
 */
function zoneNames(names, { culprit }, matrix) {
  const zones = names.map((name) => matrix?.nodes.find((node) => node.name === name)?.labels.zone);
  const blamed = [culprit.from?.label, culprit.to?.label];
  if (zones[0] === zones[1]) return null;
  return zones.map((zone, end) => (blamed.includes(`zone=${zone}`) ? `zone ${zone}` : names[end]));
}

/**
 * Puts each router below the one that leads to it, so that few links cross.
 * @param {Stop[]} stops
 * @param {Link[]} links
 * @param {number} last
 */
function arrange(stops, links, last) {
  stops.sort((a, b) => Number(b.tone === "broken") - Number(a.tone === "broken"));
  /** @type {Stop[][]} */
  const rows = [];
  for (let level = 0; level <= last; level++) {
    const row = stops.filter((stop) => stop.level === level).slice(0, PARALLEL_MAX);
    const above = rows.at(-1) ?? [];
    /** @param {Stop} stop */
    const parent = (stop) =>
      above.findIndex((at) => links.some(({ from, to }) => from === at && to === stop));
    if (row.length) rows.push(row.sort((a, b) => parent(a) - parent(b)));
  }
  return rows;
}

/** @param {{ rows: Stop[][], links: Link[] }} props */
function Drawing({ rows, links }) {
  const boxWidth = 18 + 7.3 * Math.max(...rows.flat().map(({ label }) => label.length));
  const columnWidth = boxWidth + 14;
  const width = columnWidth * Math.max(...rows.map((row) => row.length));
  const height = ROW_HEIGHT * (rows.length - 1) + BOX_HEIGHT + 4;
  /** @type {Map<Stop, { x: number, y: number }>} */
  const centres = new Map();
  rows.forEach((row, level) =>
    row.forEach((stop, index) => {
      const x = width / 2 + (index - (row.length - 1) / 2) * columnWidth;
      centres.set(stop, { x, y: 2 + BOX_HEIGHT / 2 + level * ROW_HEIGHT });
    }),
  );
  const lines = links.map(({ from, to, tone }) => {
    const [start, end] = [centres.get(from), centres.get(to)];
    if (!start || !end) return null;
    const path = `M${start.x} ${start.y + BOX_HEIGHT / 2}L${end.x} ${end.y - BOX_HEIGHT / 2}`;
    const [x, y] = [(start.x + end.x) / 2, (start.y + end.y) / 2];
    return html`<path class=${tone} d=${path} />
      ${tone === "broken" && html`<text class="cross" x=${x} y=${y}>✖</text>`}`;
  });
  const boxes = [...centres].map(
    ([{ tone, label }, { x, y }]) => html`<g class=${tone}>
      <rect x=${x - boxWidth / 2} y=${y - BOX_HEIGHT / 2} width=${boxWidth} height=${BOX_HEIGHT}
        rx="6" />
      <text x=${x} y=${y}>${label}</text>
    </g>`,
  );
  return html`<svg width=${width} viewBox="0 0 ${width} ${height}" aria-hidden="true">
    ${lines}${boxes}
  </svg>`;
}
