// The brief interruptions that the pulse found.

import { eventsOf } from "./timeline.js";

/** @import { Break, Known, MeshEvent } from "../types.js" */

/**
 * Whether only a bot was paused. That's common on busy hosts, and not a network fault.
 * @param {Break} found
 */
export const isMinor = ({ kind }) => kind === "process_paused";

/**
 * The interruptions that began in a period, in no particular order.
 * @param {Known} known
 */
export function breaksOf(known, from = 0, to = Infinity) {
  /** @type {MeshEvent[]} */
  const events = eventsOf(known);
  const all = events.flatMap((event) => event.break ?? []);
  return all.filter(({ at }) => Date.parse(at) >= from && Date.parse(at) <= to);
}

/**
 * The latest interruption of each kind and location, newest first. All paused bots count as one
 * entry, which comes last.
 * @param {Break[]} breaks
 */
export function folded(breaks) {
  /** @type {Map<string, Break & { earlier: number }>} */
  const latest = new Map();
  for (const found of [...breaks].sort((a, b) => Date.parse(b.at) - Date.parse(a.at))) {
    const key = isMinor(found) ? "" : JSON.stringify([found.kind, found.location]);
    const later = latest.get(key);
    if (later) later.earlier++;
    else latest.set(key, { ...found, earlier: 0 });
  }
  for (const found of latest.values()) {
    if (!found.earlier) continue;
    // The bot counts from midnight. A second count, over another period, would look like a mistake.
    const summary = found.summary_without_count ?? found.summary;
    const what = isMinor(found) ? "bot pauses" : "such interruptions";
    found.summary = `${summary} This is the latest of ${found.earlier + 1} ${what}.`;
  }
  return [...latest.values()].sort((a, b) => Number(isMinor(a)) - Number(isMinor(b)));
}
