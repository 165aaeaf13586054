// The matrices that the page has received since it was opened: the past of each pair.

import { median, MUCH } from "./matrix.js";

/** All matrices together may take so much memory. */
const BYTES_MAX = 32e6;
const ENTRIES_MAX = 1800;
/** Values of the last minute are summed up, so that a single slow probe changes no picture. */
const STEADY = 60_000;
/** The median of so many matrices is not that of a single probe. */
const SETTLED = 6;
/** In a larger mesh, this would take too long for each update. */
const STEADY_NODES_MAX = 60;
/** A line in a cell has so many points, and shows this time. */
const POINTS = 60;
const LINE = 600_000;
/** A point is the median of so many results at least. A single slow probe is no change. */
const POINT_MIN = 3;

export class Recent {
  #entries = [];

  add(matrix) {
    if (this.#entries.at(-1)?.metric !== matrix.metric) this.clear();
    if (this.#entries.at(-1)?.asOf === matrix.asOf) return;
    this.#entries.push(matrix);
    const bytes = 3 * matrix.n * matrix.n;
    const most = Math.min(ENTRIES_MAX, Math.max(10, Math.floor(BYTES_MAX / bytes)));
    if (this.#entries.length > most) this.#entries.shift();
  }

  clear() {
    this.#entries = [];
  }

  /** A cell of the latest matrix. Its value is the median of the last minute without a change. */
  steady(matrix, source, target) {
    const cell = matrix.cell(source, target);
    if (cell.word !== "ok" || matrix.unit === "ratio" || matrix.n > STEADY_NODES_MAX) return cell;
    const from = Date.parse(matrix.asOf) - STEADY;
    const cells = [cell];
    for (let index = this.#entries.length - 1; index >= 0; index--) {
      const entry = this.#entries[index];
      if (Date.parse(entry.asOf) < from || entry.names !== matrix.names) break;
      const then = entry.cell(source, target);
      if (then.word !== "ok" || (then.usual === null) !== (cell.usual === null)) break;
      cells.push(then);
    }
    const value = median(cells.map((then) => then.value));
    if (matrix.metric !== "total") return { ...cell, value };
    if (cell.usual !== null && cell.tone.startsWith("slow"))
      return { ...cell, value, tone: value >= MUCH * cell.usual ? "slowest" : "slower" };
    const isMarked = cells.some((then) => then.value === value && then.isSpike);
    // A new page has only one or two probes. The other direction shows whether they were slow.
    const back = cells.length < SETTLED ? matrix.cell(target, source).value : null;
    const isMuch = value >= MUCH * (back ?? Infinity) && value > 0.005;
    return { ...cell, value, isSpike: isMarked || isMuch };
  }

  /** A group of the latest matrix. Its value is the median of the values that its cells show. */
  steadyGroup(matrix, sources, targets) {
    const group = matrix.group(sources, targets);
    if (matrix.unit === "ratio" || matrix.n > STEADY_NODES_MAX) return group;
    const all = sources.flatMap((from) => targets.map((to) => this.steady(matrix, from, to)));
    const cells = all.filter(({ word }) => word === "ok");
    const value = median(cells.map((cell) => cell.value));
    const isSlow = ({ isSpike, tone }) => isSpike || tone.startsWith("slow");
    return { ...group, value, isSpike: cells.some((cell) => cell.value === value && isSlow(cell)) };
  }

  /** Every known result of a pair: `{ at, value, isFailed }`, with times in seconds. */
  points(source, target) {
    return this.#entries.flatMap((matrix) => {
      const [from, to] = [matrix.places.get(source), matrix.places.get(target)];
      if (from === undefined || to === undefined) return [];
      const { word, value } = matrix.cell(from, to);
      const at = Date.parse(matrix.asOf) / 1000;
      return { at, value: word === "ok" ? value : null, isFailed: word === "failed" };
    });
  }

  /** The values of a pair in the last minutes, for a small line. */
  line(source, target) {
    const points = this.points(source, target);
    const recent = points.filter(({ at }) => at > points.at(-1).at - LINE / 1000);
    const step = Math.max(POINT_MIN, Math.ceil(recent.length / POINTS));
    const parts = [];
    for (let at = recent.length; at > 0; at -= step)
      parts.unshift(median(recent.slice(Math.max(0, at - step), at).map(({ value }) => value)));
    return parts;
  }
}
