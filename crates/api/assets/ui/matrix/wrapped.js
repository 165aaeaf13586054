// The picture of a large mesh in which few pairs are required. As a square it would be nearly
// empty, so the row and the column of each hub are wrapped into blocks, like lines of text.

import { fit } from "./names.js";
import { count, list } from "../shared/format.js";

/**
 * @typedef {{ node: number, label: string }} Entry
 * @typedef {[Entry, Entry]} Pair
 * @typedef {{ title: string, pairs: Pair[], ends: Entry[] }} Block
 * @typedef {{ tone: string, value: ?number }} Cell
 * @typedef {{ n: number, isRequired: (source: number, target: number) => boolean,
 *   tone: (at: number) => string, cell: (source: number, target: number) => Cell }} Matrix
 * @typedef {{ wide: number, high: number, x: number[], y: number[], right: number }} Place
 * @typedef {{ ink: string, dim: string, bad: string }} Colours
 */

/** With more hubs, their blocks would not fit into a window. */
const HUBS_MAX = 4;
/** With a larger share of required pairs, the square shows more. */
const SHARE_MAX = 0.25;
/** The room for the title of a block. */
const TITLE = 28;
/** A cell can be pointed at from this size on, and needs no more than the second one. */
const [CELL_MIN, CELL_MAX] = [6, 36];
/** So many cells that differ from usual get a ring. More are easy to see without one. */
const RINGS_MAX = 12;
/** From good to bad. */
const TONES = ["calm", "unmeasured", "slower", "slowest", "lossy", "failed"];
const NO_CELL = { word: "self", tone: "self", value: null };

/**
 * The few nodes of which each required pair has one. `null` if there are none.
 * @param {Entry[][]} targets For each of `all`, the nodes that it must reach.
 * @param {Entry[]} all
 */
function hubsOf(targets, all) {
  const pairs = new Uint32Array(all.length);
  all.forEach(({ node }, at) => {
    pairs[node] += targets[at].length;
    for (const target of targets[at]) pairs[target.node]++;
  });
  const hubs = all.filter(({ node }) => pairs[node] > Math.max(2 * HUBS_MAX, all.length / 8));
  if (!hubs.length || hubs.length > HUBS_MAX) return null;
  const isCovered = all.every(
    (source, at) => hubs.includes(source) || targets[at].every((to) => hubs.includes(to)),
  );
  return isCovered ? hubs : null;
}

/**
 * A block for each hub and direction. Without hubs, blocks with the worst pair from and to each
 * node, unless `needsHubs` is set. Empty if the square is the better picture.
 * @param {Matrix} matrix
 * @param {Entry[]} all
 * @param {boolean} needsHubs
 * @returns {Block[]}
 */
export function blocksOf(matrix, all, needsHubs) {
  const targets = all.map(({ node }) => all.filter((to) => matrix.isRequired(node, to.node)));
  const hubs = hubsOf(targets, all);
  const pairs = targets.reduce((sum, { length }) => sum + length, 0);
  if (!hubs && (needsHubs || pairs > SHARE_MAX * all.length ** 2)) return [];
  /** @type {(title: string, ends: Entry[], pair: (end: Entry) => Pair) => Block[]} */
  const block = (title, ends, pair) =>
    ends.length ? [{ title, ends, pairs: ends.map(pair) }] : [];
  /** @param {Entry} target */
  const sources = (target) => all.filter(({ node }) => matrix.isRequired(node, target.node));
  if (hubs)
    return hubs.flatMap((hub) => [
      ...block(`To ${hub.label} from`, sources(hub), (end) => [end, hub]),
      ...block(`From ${hub.label} to`, targets[all.indexOf(hub)], (end) => [hub, end]),
    ]);
  /** @param {Pair} pair */
  const rank = ([from, to]) => TONES.indexOf(matrix.tone(from.node * matrix.n + to.node));
  /** @param {Pair[]} some */
  const worst = (some) => some.reduce((found, pair) => (rank(pair) > rank(found) ? pair : found));
  const reached = new Set(targets.flat());
  return [
    ...block(
      "Worst path from each of",
      all.filter((_, at) => targets[at].length),
      (end) => worst(targets[all.indexOf(end)].map((to) => [end, to])),
    ),
    ...block(
      "Worst path to each of",
      all.filter((end) => reached.has(end)),
      (end) => worst(sources(end).map((from) => [from, end])),
    ),
  ];
}

/**
 * The view for the grid. Its rows are the lines of all blocks.
 * @param {Matrix} matrix
 * @param {Block[]} blocks
 * @param {?(source: Entry, target: Entry) => boolean} isLit
 * @param {{ source: ?string, target: ?string }} chosen
 */
export function wrapped(matrix, blocks, isLit, chosen) {
  const cells = blocks.reduce((sum, { pairs }) => sum + pairs.length, 0);
  // The picture is about twice as wide as high. A phone scrolls instead.
  const length = innerWidth < 640 ? 30 : Math.max(20, 10 * Math.ceil(Math.sqrt(2 * cells) / 10));
  const rows = blocks.flatMap((block) =>
    Array.from({ length: Math.ceil(block.pairs.length / length) }, (_, line) => ({
      label: `${block.title} ${line}`,
      block,
      line,
      pairs: block.pairs.slice(line * length, (line + 1) * length),
    })),
  );
  const columns = Array.from({ length }, (_, column) => ({ label: String(column) }));
  /** @param {Pair} pair */
  const cellOf = ([source, target]) => matrix.cell(source.node, target.node);
  /** @param {Pair} pair */
  const isFailed = (pair) => cellOf(pair).tone === "failed";
  /** @param {(pair: Pair) => boolean} isWanted */
  const find = (isWanted) =>
    rows.flatMap(({ pairs }, row) => pairs.flatMap((of, at) => (isWanted(of) ? [[row, at]] : [])));
  const unusual = find((of) => cellOf(of).tone !== "calm");
  const ringed = [unusual, find(isFailed)].find((some) => some.length <= RINGS_MAX) ?? [];
  /** @type {(row: number, column: number) => Pair | undefined} */
  const pair = (row, column) => rows[row]?.pairs[column];
  /** @type {(row: number, column: number) => Cell} */
  const cell = (row, column) => {
    const found = pair(row, column);
    return found ? cellOf(found) : NO_CELL;
  };
  /** @type {(row: number, column: number) => boolean} */
  const lit = (row, column) => {
    const found = pair(row, column);
    return Boolean(found && isLit?.(...found));
  };

  /** @param {{ wide: number, high: number }} room */
  function layout(room) {
    const wide = Math.max(CELL_MIN, Math.min(CELL_MAX, Math.floor((room.wide - 16) / length)));
    const fitting = Math.floor((room.high - TITLE * blocks.length) / rows.length);
    const high = Math.max(CELL_MIN, Math.min(wide, fitting));
    // A ring at the edge needs some room.
    const x = columns.map((_, column) => 7 + column * wide);
    const y = rows.map(({ block }, row) => row * high + (blocks.indexOf(block) + 1) * TITLE);
    const [right, bottom] = [14 + length * wide, y[y.length - 1] + high + 6];
    return { wide, high, x, y, left: 0, top: 0, right, bottom, isNamed: high >= 12 };
  }

  /**
   * Draws the titles, which name the nodes of failed pairs, and a ring around each of a few.
   * @param {CanvasRenderingContext2D} context
   * @param {Place} place
   * @param {Colours} colours
   */
  function annotate(context, { x, y, wide, high, right }, colours) {
    context.font = "650 12px system-ui, sans-serif";
    context.textAlign = "left";
    context.textBaseline = "middle";
    /** @param {string} text */
    const measure = (text) => context.measureText(text).width;
    rows.forEach(({ block: { title, ends, pairs }, line }, row) => {
      if (line > 0) return;
      const text = `${title} ${count(ends.length, "node")}  `;
      context.fillStyle = colours.ink;
      context.fillText(text, x[0], y[row] - 12);
      const names = ends.filter((_, at) => isFailed(pairs[at])).map(({ label }) => label);
      const start = x[0] + measure(text);
      context.fillStyle = colours.bad;
      if (names.length)
        context.fillText(fit(`✖ ${list(names)}`, right - start, measure), start, y[row] - 12);
    });
    context.lineWidth = 2;
    for (const [row, column] of ringed) {
      context.strokeStyle = cell(row, column).tone === "failed" ? colours.bad : colours.dim;
      context.strokeRect(x[column] - 4, y[row] - 4, wide + 7, high + 7);
    }
  }

  return {
    kind: "wrapped",
    rows,
    columns,
    pair,
    cell,
    layout,
    annotate,
    lit: isLit && lit,
    values: () => blocks.flatMap(({ pairs }) => pairs.map((of) => cellOf(of).value)),
    selected: find(([from, to]) => from.label === chosen.source && to.label === chosen.target)[0],
  };
}
