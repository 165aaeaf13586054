// Both directions of a pair over time, for its panel.

import { element, isolated, name } from "./dom.js";
import { clock, tick } from "./words.js";

const HIGH = 170;
const TOP_MIN = { ratio: 0.01 };

/** Loads uPlot. It is large, and only charts need it. */
function load() {
  const url = (file) => new URL(file, import.meta.url);
  const style = element("link", { rel: "stylesheet", href: url("uplot.css") });
  const script = element("script", { src: url("uplot.js") });
  document.head.append(style, script);
  return new Promise((done, fail) => {
    script.addEventListener("load", () => done(window.uPlot));
    script.addEventListener("error", () => fail(new Error("the chart did not load")));
  });
}

let loading = null;

/**
 * uPlot, or `null` if it did not load.
 * @returns {Promise<any>}
 */
export const library = () => (loading ??= load().catch(() => (loading = null)));

export class Chart {
  #plot = null;
  #isOver = false;

  constructor(source, target, unit, title) {
    this.unit = unit;
    this.directions = [
      [source, target],
      [target, source],
    ];
    const ways = this.directions.map((names) => names.map(isolated).join(" → ")).join(" and ");
    const label = `${title} of ${ways} over time`;
    this.holder = element("div", { class: "chart", role: "img", "aria-label": label });
  }

  /** `points` are `{ at, there, back }`, with times in seconds. `usual` is a latency or `null`. */
  async draw(points, usual) {
    // One point has no scale.
    if (points.length < 2) return;
    const uPlot = await library();
    if (!uPlot || this.#isOver) return;
    const width = Math.max(200, this.holder.clientWidth || 320);
    const failed = points.map(({ there, back }) => (there.isFailed || back.isFailed ? 0 : null));
    const data = [
      points.map(({ at }) => at),
      points.map(({ there }) => there.value),
      points.map(({ back }) => back.value),
      failed,
      points.map(() => usual),
    ];
    this.#plot ??= this.#create(uPlot, width, data);
    this.#plot.setSize({ width, height: HIGH });
    this.#plot.setData(data);
  }

  #create(uPlot, width, data) {
    const style = getComputedStyle(document.documentElement);
    const colour = (name) => style.getPropertyValue(name).trim();
    const lines = { stroke: colour("--line"), width: 1 };
    const axis = { stroke: colour("--dim"), grid: lines, ticks: lines };
    const time = (at) => clock(at * 1000).slice(0, 8);
    const way = ([from, to]) => element("span", {}, name(from), " → ", name(to));
    const [there, back] = this.directions.map(way);
    const series = (label, stroke, dash) => ({
      label,
      stroke,
      dash,
      width: 2,
      points: { size: 3 },
    });
    const bad = colour("--failed");
    const options = {
      width,
      height: HIGH,
      cursor: { show: false },
      legend: { live: false },
      scales: {
        x: { time: true },
        y: { range: (_, low, high) => [0, Math.max(high, TOP_MIN[this.unit] ?? 0.00001) * 1.15] },
      },
      axes: [
        { ...axis, space: 70, values: (_, ticks) => ticks.map(time) },
        { ...axis, size: 68, values: (_, ticks) => ticks.map((at) => tick(at, this.unit)) },
      ],
      series: [
        {},
        series(there, colour("--focus")),
        series(back, colour("--slowest"), [6, 4]),
        {
          label: "failed",
          stroke: bad,
          width: 0,
          points: { show: true, size: 8, fill: bad },
        },
        { ...series("usual", colour("--dim"), [2, 4]), width: 1, points: { show: false } },
      ],
    };
    return new uPlot(options, data, this.holder);
  }

  destroy() {
    this.#isOver = true;
    this.#plot?.destroy();
    this.#plot = null;
  }
}
