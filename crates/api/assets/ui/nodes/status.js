// How a node and its paths are doing.

import { grouped } from "../shared/format.js";

/** @import { Incident, Matrix, MeshNode, Tone } from "../types.js" */

/**
 * The open incident that blames a node, if there is one.
 * @param {string} name
 * @param {Incident[]} incidents
 */
const incidentOf = (name, incidents) =>
  incidents.find(({ state, culprit }) => {
    return state === "open" && (culprit.node === name || culprit.group?.nodes.includes(name));
  });

/**
 * @param {MeshNode} node
 * @param {Incident[]} incidents
 * @returns {{ tone: Tone, label: string }}
 */
export function statusOf({ name, state, visible }, incidents) {
  const incident = incidentOf(name, incidents);
  if (incident?.kind === "bot_down") return { tone: "critical", label: "Bot down" };
  if (state === "dead") return { tone: "critical", label: "Unreachable" };
  if (state === "left") return { tone: "unknown", label: "Left" };
  if (state === "suspect") return { tone: "warning", label: "Not responding" };
  if (incident?.severity === "critical") return { tone: "critical", label: "Failing" };
  if (incident) return { tone: "warning", label: "Degraded" };
  return visible ? { tone: "ok", label: "Up" } : { tone: "unknown", label: "No data" };
}

/**
 * Sums up the paths to and from a node.
 * @param {string} name
 * @param {?Matrix} matrix
 * @returns {{ tone: Tone | "", text: string }}
 */
export function pathsOf(name, matrix) {
  const own = matrix?.places.get(name);
  if (!matrix || own === undefined) return { tone: "", text: "–" };
  /** @type {Record<string, number>} */
  const counts = { calm: 0, slower: 0, slowest: 0, lossy: 0, failed: 0, unmeasured: 0 };
  for (let other = 0; other < matrix.n; other++) {
    counts[matrix.tone(own * matrix.n + other)]++;
    counts[matrix.tone(other * matrix.n + own)]++;
  }
  const degraded = counts.slower + counts.slowest + counts.lossy;
  const states = { failing: counts.failed, degraded, "without data": counts.unmeasured };
  const parts = Object.entries({ ...states, healthy: counts.calm }).filter(([, paths]) => paths);
  const text = parts.map(([state, paths]) => `${grouped(paths)} ${state}`).join(", ") || "none";
  return { tone: counts.failed ? "critical" : degraded ? "warning" : "", text };
}
