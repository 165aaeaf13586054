// Sizes and places of the matrix: as large as useful, and whole in the window if possible.

/** From so many cells on, each is a pixel of an image. */
const PIXELS_FROM = 40_000;
/** Every browser draws a canvas of this width. Some leave a wider one empty. */
const CANVAS_MAX = 16_000;
/** Names are legible in cells of this size. */
const NAMED_FROM = 10;
const NUMBERS_FROM = [38, 15];
const LINES_FROM = [60, 34];
const NAMES_MAX = 150;
/** The room for the name of a group. */
const GROUP = 18;

/** Neighbours of one group. */
export function runs(entries) {
  const found = [];
  entries.forEach((entry, index) => {
    if (index && entry.group === entries[index - 1].group) found.at(-1).count++;
    else found.push({ group: entry.group, from: index, count: 1 });
  });
  return found;
}

/** The start of each entry, with a gap before each group. */
function places(entries, start, size, gap) {
  let at = start;
  return entries.map((entry, index) => {
    if (index && entry.group !== entries[index - 1].group) at += gap;
    at += size;
    return at - size;
  });
}

const between = (low, value, high) => Math.max(low, Math.min(high, value));

/**
 * `room` is the size of the window that is left, `ratio` the pixels of the screen for each pixel of
 * the page, and `widest` measures the longest name of some entries.
 */
export function layout({ kind, rows, columns }, room, ratio, widest) {
  const isPixels = kind === "pairs" && rows.length * columns.length > PIXELS_FROM;
  const hasGroups = kind === "pairs" && rows.some((row) => row.group !== null);
  // A cell of groups needs no gap to the next group.
  const gaps = (entries) => (hasGroups ? runs(entries).length - 1 : 0);
  let left = Math.ceil(Math.min(NAMES_MAX, widest(rows))) + 10 + (hasGroups ? GROUP : 0);
  const fit = (gap) => Math.floor((room.wide - left - gap * gaps(columns) - 2) / columns.length);
  // Rows that were searched for stay legible. Their columns, which are all nodes, are scrolled.
  const isPart = rows.length < columns.length;
  const isSmall = room.wide < 600 && rows.length <= 60;
  const legible = isSmall ? 15 : isPart && rows.length <= 60 ? NAMED_FROM : 1;
  const most = Math.floor((CANVAS_MAX / ratio - left) / columns.length);
  const least = between(1, legible, most);
  const wide = between(least, fit(8), columns.length <= 6 ? 190 : 112);
  const isNamed = wide >= NAMED_FROM && !isPixels;
  const gap = isPixels || !hasGroups ? 0 : wide >= 24 ? 8 : isNamed ? 4 : 1;
  if (!isNamed) left = Math.min(left, 90);
  const isUpright = isNamed && widest(columns) + 4 > wide;
  const names = isUpright ? Math.min(120, Math.ceil(widest(columns)) + 8) : GROUP;
  const top = isNamed ? names + (hasGroups ? GROUP : 0) : GROUP;
  const high = Math.floor((room.high - top - gap * gaps(rows)) / rows.length);
  const roomy = isSmall ? 32 : rows.length <= 6 ? 66 : 44;
  const wanted = wide < NUMBERS_FROM[0] ? wide : roomy;
  const legibleHigh = isSmall ? wanted : rows.length <= 60 ? Math.min(wide, NAMED_FROM) : 1;
  const size = isNamed
    ? { wide, high: between(legibleHigh, high, wanted) }
    : { wide: Math.max(least, fit(gap)), high: between(1, high, Math.max(least, fit(gap))) };
  const [x, y] = [places(columns, left, size.wide, gap), places(rows, top, size.high, gap)];
  const fits = ([wide, high]) => size.wide >= wide && size.high >= high;
  return {
    ...size,
    left,
    top,
    x,
    y,
    gap,
    isPixels,
    isNamed,
    isUpright,
    hasGroups,
    hasNumbers: fits(NUMBERS_FROM),
    hasLines: fits(LINES_FROM),
    right: (x.at(-1) ?? left) + size.wide,
    bottom: (y.at(-1) ?? top) + size.high,
  };
}
