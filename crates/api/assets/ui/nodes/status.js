// How a node and its paths are doing.

import { grouped } from "../shared/format.js";
import { html } from "../shared/html.js";

/**
 * @import { Incident, Matrix, MeshNode, Tone } from "../types.js"
 * @typedef {{ tone: Tone, label: string, why?: string }} State
 */

/** @type {Record<string, State>} */
const ABSENCES = {
  stopped: { tone: "unknown", label: "Stopped", why: "Its bot was stopped cleanly." },
  rebooting: { tone: "silenced", label: "Rebooting", why: "It announced a reboot or a restart." },
  overdue: { tone: "warning", label: "Overdue", why: "It shut down and hasn't come back." },
  removed: { tone: "unknown", label: "Removed", why: "It was removed from the mesh." },
};

/**
 * Why a node has left. A bot of the previous release doesn't say.
 * @param {{ absence?: ?string }} node
 * @returns {State}
 */
export const absenceOf = ({ absence }) =>
  ABSENCES[absence ?? ""] ?? { tone: "unknown", label: "Left" };

/**
 * Whether a node that has left is expected back.
 * @param {{ absence?: ?string }} node
 */
export const isAwaited = ({ absence }) => absence === "rebooting" || absence === "overdue";

/**
 * @param {MeshNode} node
 * @param {Incident[]} incidents
 * @returns {State & { since?: ?string, incident?: Incident }}
 */
export function statusOf(node, incidents) {
  const incident = incidents.find(({ state, culprit }) => {
    const isBlamed = culprit.node === node.name || culprit.group?.nodes.includes(node.name);
    return state === "open" && isBlamed;
  });
  const since = incident?.since ?? (node.state === "alive" ? null : node.since);
  return { ...stateOf(node, incident), since, incident };
}

/**
 * @param {MeshNode} node
 * @param {Incident} [incident] The open one that blames it.
 * @returns {State}
 */
function stateOf(node, incident) {
  if (incident?.kind === "bot_down") return { tone: "critical", label: "Bot down" };
  if (node.state === "dead") {
    return { tone: "critical", label: "Unreachable", why: "It stopped responding without notice." };
  }
  if (node.state === "left") return absenceOf(node);
  if (node.state === "suspect") return { tone: "warning", label: "Not responding" };
  if (incident?.severity === "critical") return { tone: "critical", label: "Failing" };
  if (incident) return { tone: "warning", label: "Degraded" };
  if (node.visible) return { tone: "ok", label: "Up" };
  return { tone: "unknown", label: "No data", why: "It's alive, but its results don't arrive." };
}

/**
 * Sums up the paths to and from a node.
 * @param {{ name: string, matrix: ?Matrix }} props
 */
export function PathCounts({ name, matrix }) {
  const own = matrix?.places.get(name);
  if (!matrix || own === undefined) return "–";
  /** @type {Record<string, number>} */
  const counts = { calm: 0, slower: 0, slowest: 0, lossy: 0, failed: 0, unmeasured: 0 };
  for (let other = 0; other < matrix.n; other++) {
    counts[matrix.tone(own * matrix.n + other)]++;
    counts[matrix.tone(other * matrix.n + own)]++;
  }
  const states = [
    { word: "failing", paths: counts.failed, tone: "critical" },
    { word: "degraded", paths: counts.slower + counts.slowest + counts.lossy, tone: "warning" },
    { word: "without data", paths: counts.unmeasured, tone: "dim" },
    { word: "healthy", paths: counts.calm, tone: null },
  ];
  const parts = states.filter(({ paths }) => paths > 0).map(({ word, paths, tone }, index) => {
    return html`${index > 0 && ", "}<span class=${tone}>${grouped(paths)} ${word}</span>`;
  });
  return parts.length ? parts : "none";
}
