// One wide plot: latency with its spread, or loss. Incidents and silences lie behind its lines.

import { library } from "./chart.js";
import { element, name } from "./dom.js";
import { clock, date, duration, percent, tick } from "./words.js";

/**
 * @typedef {object} Point
 * @property {string} at
 * @property {?number} low_seconds
 * @property {?number} median_seconds
 * @property {?number} high_seconds
 * @property {?number} worst_seconds
 * @property {?number} packet_loss_ratio
 * @property {number} failure_ratio
 * @typedef {{ label: string, points: Point[] }} Line
 * @typedef {{ from: number, to: number, kind: string, text: string }} Mark
 * @typedef {object} Frame Its times are in seconds.
 * @property {number} from
 * @property {number} to
 * @property {number} step
 * @property {Mark[]} marks
 * @typedef {{ label: string, steps: (Point | undefined)[] }} Row
 */

/** Spread and failures may take so many times the height of the lines. The rest is cut off. */
const SHADE_MAX = 3;
/** @type {Record<string, string>} */
const MARK_COLOURS = { critical: "--failed", warning: "--slowest", silence: "--dim" };
const DAY = 86_400;

/** @param {string} variable */
const colour = (variable) =>
  getComputedStyle(document.documentElement).getPropertyValue(variable).trim();

/** @param {string} time */
export const seconds = (time) => Date.parse(time) / 1000;

export class Plot {
  #unit;
  #topMin;
  #area = element("div", { class: "area", role: "img" });
  #reading = element("p", { class: "reading small" });
  /** @type {any} */
  #plot = null;
  /** @type {number[]} */
  #times = [];
  /** @type {Row[]} */
  #rows = [];
  /** @type {?Frame} */
  #frame = null;

  /**
   * @param {string} title
   * @param {"seconds" | "ratio"} unit
   * @param {number} topMin The lowest top of its scale, so that noise stays small.
   */
  constructor(title, unit, topMin) {
    this.#topMin = topMin;
    this.#unit = unit;
    const caption = element("figcaption", {}, element("b", { text: title }), this.#reading);
    this.holder = element("figure", { class: `plot ${unit}`, hidden: true }, caption, this.#area);
    this.#area.setAttribute("aria-label", `${title} over time`);
    new ResizeObserver(() => void this.#draw()).observe(this.#area);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    scheme.addEventListener("change", () => void this.#draw());
  }

  clear() {
    this.#plot?.destroy();
    this.#plot = this.#frame = null;
    this.#reading.replaceChildren();
    this.holder.hidden = true;
  }

  /**
   * Without any value, it is hidden.
   * @param {Line[]} lines
   * @param {Frame} frame
   */
  show(lines, frame) {
    const points = lines.flatMap((line) => line.points);
    const isShown = points.some((point) => this.#unit === "ratio" || point.median_seconds !== null);
    if (!isShown) return this.clear();
    const first = Math.floor(frame.from / 60) * 60;
    const length = Math.ceil((frame.to - first) / frame.step) + 1;
    this.#times = Array.from({ length }, (_, index) => first + index * frame.step);
    this.#rows = lines.map((line) => {
      const byTime = new Map(line.points.map((point) => [seconds(point.at), point]));
      return { label: line.label, steps: this.#times.map((at) => byTime.get(at)) };
    });
    this.#frame = frame;
    this.holder.hidden = false;
    void this.#draw();
  }

  /** @param {Point | undefined} point */
  #value(point) {
    return (this.#unit === "ratio" ? point?.packet_loss_ratio : point?.median_seconds) ?? null;
  }

  #top() {
    const points = this.#rows.flatMap((row) => row.steps);
    const line = Math.max(...points.map((point) => this.#value(point) ?? 0));
    const isLoss = this.#unit === "ratio";
    const shades = points.map((of) => (isLoss ? of?.failure_ratio : of?.high_seconds) ?? 0);
    const shade = Math.min(Math.max(...shades), line > 0 ? SHADE_MAX * line : Infinity);
    const top = 1.2 * Math.max(line, shade, this.#topMin);
    return isLoss ? Math.min(1, top) : top;
  }

  async #draw() {
    const uPlot = this.#frame && (await library());
    const frame = this.#frame;
    const { clientWidth: width, clientHeight: height } = this.#area;
    if (!uPlot || !frame || !width) return;
    const series = this.#rows.map((_, index) => ({
      stroke: colour(`--line-${index}`),
      // The first line stays visible behind one with the same values.
      width: index === 0 && this.#times.length < width / 8 ? 3.5 : 2,
      points: { show: false },
      paths: uPlot.paths.stepped({ align: 1, extend: false, ascDesc: true, alignGaps: 1 }),
    }));
    const options = {
      width,
      height,
      padding: [8, 14, 0, 0],
      legend: { show: false },
      cursor: { y: false, points: { show: false }, drag: { x: false }, sync: { key: "plots" } },
      tzDate: (/** @type {number} */ at) => uPlot.tzDate(new Date(at * 1000), "Etc/UTC"),
      scales: { x: { range: [frame.from, frame.to] }, y: { range: [0, this.#top()] } },
      axes: this.#axes(),
      series: [{}, ...series],
      hooks: {
        drawAxes: [(/** @type {any} */ plot) => this.#paint(plot, frame)],
        setCursor: [(/** @type {any} */ plot) => this.#read(plot, frame)],
      },
    };
    const values = this.#rows.map((row) => row.steps.map((point) => this.#value(point)));
    this.#plot?.destroy();
    this.#plot = new uPlot(options, [this.#times, ...values], this.#area);
  }

  #axes() {
    const lines = { stroke: colour("--line"), width: 1 };
    const axis = { stroke: colour("--dim"), grid: lines, ticks: { ...lines, size: 4 } };
    /** @type {(plot: unknown, ticks: number[]) => string[]} */
    const times = (_, ticks) =>
      ticks.map((at) => {
        if (at % 60) return "";
        return at % DAY ? clock(at * 1000).slice(0, 5) : date(at * 1000).slice(5);
      });
    /** @type {(plot: unknown, ticks: number[]) => string[]} */
    const values = (_, ticks) => ticks.map((number) => tick(number, this.#unit));
    return [
      { ...axis, size: 24, space: 64, values: times },
      { ...axis, size: 58, space: 24, values },
    ];
  }

  /**
   * Paints all that lies behind the lines.
   * @param {any} plot
   * @param {Frame} frame
   */
  #paint(plot, frame) {
    const top = plot.scales.y.max;
    for (const { from, to, kind } of frame.marks) {
      const isSilence = kind === "silence";
      const edge = isSilence ? top * 0.95 : top;
      fill(plot, [from, to], [edge - top * 0.04, edge], colour(MARK_COLOURS[kind]), 1);
      if (!isSilence) fill(plot, [from, to], [0, top], colour(MARK_COLOURS[kind]), 0.08);
    }
    const failed = colour("--failed");
    const grey = colour("--dim");
    const smoke = 0.14 / this.#rows.length;
    this.#rows.forEach(({ steps }, index) => {
      const own = colour(`--line-${index}`);
      steps.forEach((point, position) => {
        if (!point) return;
        const time = [this.#times[position], this.#times[position] + frame.step];
        const value = this.#value(point);
        if (this.#unit === "ratio") {
          if (point.failure_ratio) fill(plot, time, [0, point.failure_ratio], failed, 0.25);
        } else if (value !== null) {
          for (const high of [point.high_seconds, point.worst_seconds])
            fill(plot, time, [point.low_seconds ?? value, high ?? value], grey, smoke);
        }
        // A line ends at the begin of its last step.
        const isLast = value !== null && this.#value(steps[position + 1]) === null;
        if (isLast) fill(plot, time, [value, value], own, 1);
      });
    });
  }

  /**
   * Writes the figures of the step under the pointer.
   * @param {any} plot
   * @param {Frame} frame
   */
  #read(plot, frame) {
    if (plot.cursor.left < 0) return this.#reading.replaceChildren();
    const pointed = plot.posToVal(plot.cursor.left, "x");
    const position = Math.floor((pointed - this.#times[0]) / frame.step);
    const at = this.#times[position];
    if (at === undefined) return;
    const parts = [`${date(at * 1000)} ${clock(at * 1000).slice(0, 5)} UTC`];
    for (const { label, steps } of this.#rows) {
      const point = steps[position];
      if (point) parts.push(" · ", name(label), `: ${this.#figures(point)}`);
    }
    for (const { from, to, text } of frame.marks)
      if (from < at + frame.step && to > at) parts.push(" · ", name(text));
    this.#reading.replaceChildren(...parts);
  }

  /** @param {Point} point */
  #figures(point) {
    if (this.#unit === "ratio")
      return `${percent(point.packet_loss_ratio)} lost, ${percent(point.failure_ratio)} failed`;
    if (point.median_seconds === null) return "no answer";
    return `${duration(point.median_seconds)}, worst ${duration(point.worst_seconds)}`;
  }
}

/**
 * Fills a rectangle within the plot. It is at least as high as a line.
 * @param {any} plot
 * @param {number[]} times
 * @param {number[]} values
 * @param {string} style
 * @param {number} alpha
 */
function fill(plot, times, values, style, alpha) {
  /** @type {(value: number, axis: string) => number} */
  const position = (value, axis) => {
    const { min, max } = plot.scales[axis];
    return Math.round(plot.valToPos(Math.min(max, Math.max(min, value)), axis, true));
  };
  const [left, right] = times.map((at) => position(at, "x"));
  const [bottom, top] = values.map((value) => position(value, "y"));
  const least = 2 * devicePixelRatio;
  const height = Math.max(least, bottom - top);
  plot.ctx.save();
  plot.ctx.fillStyle = style;
  plot.ctx.globalAlpha = alpha;
  plot.ctx.fillRect(left, (top + bottom - height) / 2, Math.max(1, right - left), height);
  plot.ctx.restore();
}
