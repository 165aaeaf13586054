// Draws the cells and the names of a matrix on a canvas.

import { css } from "./colours.js";
import { runs } from "./layout.js";
import { fit } from "./names.js";
import { millis, percent } from "../shared/format.js";
import { linePath } from "../shared/sparkline.js";

export const font = (size, weight = "") => `${weight} ${size}px system-ui, sans-serif`;

/** What small cells show of a failure. */
const LETTERS = {
  timeout: "T",
  refused: "R",
  unreachable: "U",
  dns: "D",
  tls: "S",
  reset: "X",
  protocol: "P",
  auth: "A",
  identity: "I",
  local: "L",
  other: "O",
  open: "!",
};

export const letterOf = (cell) => {
  if (cell.tone === "failed") return LETTERS[cell.failure] ?? "†";
  return { unknown: "?", stale: "~" }[cell.word] ?? "";
};

function write(context, text, x, y, room) {
  context.textAlign = "center";
  context.textBaseline = "middle";
  context.fillText(text, x, y, room);
}

/** A number and its colour agree. Without numbers, single slow probes would only be noise. */
const toned = (cell, { hasNumbers }) =>
  hasNumbers && cell.isSpike && cell.tone === "calm" ? { ...cell, tone: "slower" } : cell;

/** Draws every cell by itself. */
export function cells(context, view, place, colours) {
  const { rows, columns, isChange } = view;
  rows.forEach((_, row) =>
    columns.forEach((_, column) => {
      const cell = toned(view.cell(row, column), place);
      if (cell.tone === "self") return;
      const [x, y] = [place.x[column], place.y[row]];
      const isLit = !view.lit || view.lit(row, column);
      context.globalAlpha = isLit ? 1 : 0.25;
      if (cell.tone === "excluded") return excluded(context, cell, x, y, place, colours);
      box(context, colours.of(cell, isChange), x, y, place);
      if (cell.counts?.failed) share(context, cell, x, y, place, colours);
      else content(context, view, cell, [row, column], place, colours);
    }),
  );
  context.globalAlpha = 1;
}

/** A pair that is not required has only a dot, and a forbidden one a small cross. */
function excluded(context, cell, x, y, { wide, high }, colours) {
  if (Math.min(wide, high) < 8) return;
  context.fillStyle = colours.dim;
  context.font = font(Math.min(14, high));
  write(context, cell.word === "forbidden" ? "×" : "·", x + wide / 2 - 1, y + high / 2, wide);
}

function box(context, colour, x, y, { wide, high }) {
  const gap = Math.min(wide, high) >= 24 ? 2 : Math.min(wide, high) >= 5 ? 1 : 0;
  context.fillStyle = css(colour);
  context.beginPath();
  context.roundRect(x, y, wide - gap, high - gap, gap === 2 ? 3 : 0);
  context.fill();
}

/** The value, a line of the last minutes, or a letter, as there is room. */
function content(context, view, cell, [row, column], place, colours) {
  const [x, y] = [place.x[column], place.y[row]];
  const { wide, high, hasNumbers, hasLines, isNamed } = place;
  const colour = colours.of(cell, view.isChange);
  const isCalm = view.isChange && cell.tone === "calm";
  const hasValue = cell.word === "ok" && cell.value !== null && cell.tone !== "failed";
  const line = hasLines && hasValue ? (view.line?.(row, column) ?? []) : [];
  const hasLine = line.length > 2;
  const middle = y + (hasLine ? high * 0.36 : high / 2 - 0.5);
  context.fillStyle = isCalm ? colours["calm-ink"] : colours.on(colour);
  if (view.isChange && cell.tone === "lossy") {
    context.font = font(Math.max(8, Math.min(13, 0.7 * high)), "600");
    const text = hasNumbers ? `↓ ${cell.lost ? percent(cell.lost) : "loss"}` : "↓";
    if (isNamed) write(context, text, x + wide / 2 - 1, y + high / 2, wide - 2);
    return;
  } else if (hasNumbers && hasValue) {
    const text = view.unit === "ratio" ? percent(cell.value) : millis(cell.value);
    context.font = font(high >= 60 ? 16 : 12, isCalm ? "" : "600");
    write(context, text, x + wide / 2 - 1, middle, wide - 6);
  } else if (!hasValue && hasNumbers) {
    context.font = font(12, "600");
    const word = cell.tone === "failed" ? (cell.failure ?? "no reply") : letterOf(cell);
    write(context, word, x + wide / 2 - 1, middle, wide - 6);
  } else if (!hasValue && isNamed) {
    context.font = font(Math.max(8, Math.min(14, 0.7 * high)), "600");
    write(context, letterOf(cell), x + wide / 2 - 0.5, middle, wide);
  }
  if (!hasLine) return;
  context.save();
  context.translate(x + 5, y + high * 0.6);
  context.strokeStyle = isCalm ? colours.dim : context.fillStyle;
  context.globalAlpha *= 0.6;
  context.lineWidth = 1.2;
  context.stroke(new Path2D(linePath(line, wide - 12, high * 0.28)));
  context.restore();
}

/** A group of which some pairs fail: the red part is their share, but large enough to be seen. */
function share(context, cell, x, y, place, colours) {
  const { wide, high } = place;
  const part = Math.max(0.42, cell.counts.failed / cell.total) * high;
  context.fillStyle = colours.tones.failed;
  context.fillRect(x, y + high - part, wide - 1, part - 1);
  context.fillStyle = "#ffffff";
  context.font = font(Math.max(8, Math.min(13, high * 0.36)), "600");
  write(context, String(cell.counts.failed), x + wide / 2, y + high - part / 2, wide - 2);
}

/** Draws a pixel for each cell and enlarges them. So a million cells are as fast as a hundred. */
export function pixels(context, view, place, colours) {
  const { rows, columns, matrix, isChange } = view;
  const packed = ([red, green, blue]) => (0xff000000 | (blue << 16) | (green << 8) | red) >>> 0;
  const known = new Map();
  const image = new ImageData(columns.length, rows.length);
  const bits = new Uint32Array(image.data.buffer);
  let at = 0;
  rows.forEach((from, row) =>
    columns.forEach((to, column) => {
      const pair = from.node * matrix.n + to.node;
      const tone = matrix.tone(pair);
      const key = isChange ? tone : `${tone} ${matrix.values[pair]}`;
      if (!known.has(key)) {
        const cell = matrix.cell(from.node, to.node);
        known.set(key, packed(colours.of(cell, isChange)));
      }
      const full = known.get(key);
      const isLit = !view.lit || view.lit(row, column);
      bits[at++] = isLit ? full : (full & 0x00ffffff) | 0x40000000;
    }),
  );
  const picture = document.createElement("canvas");
  [picture.width, picture.height] = [columns.length, rows.length];
  picture.getContext("2d").putImageData(image, 0, 0);
  context.imageSmoothingEnabled = false;
  const { left, top, right, bottom } = place;
  context.drawImage(picture, left, top, right - left, bottom - top);
  context.strokeStyle = colours.dim;
  for (const { from } of runs(columns).slice(1)) line(context, place.x[from], top, 0, bottom - top);
  for (const { from } of runs(rows).slice(1)) line(context, left, place.y[from], right - left, 0);
}

function line(context, x, y, wide, high) {
  context.beginPath();
  context.moveTo(x, y);
  context.lineTo(x + wide, y + high);
  context.stroke();
}

/** Draws the names beside and above the cells. Those of the cursor stand out. */
export function names(context, view, place, colours, cursor, spell) {
  const { x, y, wide, high, left, top, isUpright, hasGroups } = place;
  const measure = (text) => context.measureText(text).width;
  const edge = hasGroups ? 18 : 0;
  const set = (entry, isCursor, size) => {
    context.fillStyle = entry.mark ? colours.bad : isCursor ? colours.ink : colours.dim;
    context.font = font(Math.min(12, Math.max(9, size - 1)), isCursor || entry.mark ? "700" : "");
  };
  const turned = (text, x, y, align) => {
    context.save();
    context.translate(x, y);
    context.rotate(-Math.PI / 2);
    context.textAlign = align;
    context.fillText(text, 0, 0);
    context.restore();
  };
  context.textBaseline = "middle";
  if (place.isNamed) {
    view.rows.forEach((entry, index) => {
      set(entry, index === cursor[0], high);
      context.textAlign = "right";
      const text = fit(spell(entry), left - edge - 6, measure);
      context.fillText(text, left - 6, y[index] + high / 2);
    });
    view.columns.forEach((entry, index) => {
      set(entry, index === cursor[1], wide);
      const middle = x[index] + wide / 2;
      if (isUpright) turned(fit(spell(entry), top - edge - 8, measure), middle, top - 6, "left");
      else write(context, spell(entry), middle, top - 9, wide);
    });
  }
  if (view.kind !== "pairs" || !view.rows.some((row) => row.group !== null)) return;
  context.fillStyle = colours.ink;
  context.font = font(12, "650");
  for (const { group, from, count } of runs(view.columns)) {
    const room = x[from + count - 1] + wide - x[from];
    const text = fit(group, room - 4, measure);
    write(context, text, x[from] + room / 2, 8, room);
  }
  context.textBaseline = "middle";
  for (const { group, from, count } of runs(view.rows)) {
    const room = y[from + count - 1] + high - y[from];
    const text = fit(group, place.isNamed ? room - 4 : left - 8, measure);
    const middle = y[from] + room / 2;
    context.textAlign = "right";
    if (place.isNamed) turned(text, 8, middle, "center");
    else if (room >= 12) context.fillText(text, left - 6, middle);
  }
}
