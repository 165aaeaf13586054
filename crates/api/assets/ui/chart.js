// Both directions of a pair over time, or the path to a service.

import { element, isolated, name } from "./dom.js";
import { clock, value } from "./words.js";

const HIGH = 170;

/** Loads uPlot. It is large, and only this chart needs it. */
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

export class Chart {
  static #library = null;
  #plot = null;
  #isOver = false;

  /** `labels` name one or two lines that are no directions. */
  constructor(source, target, unit, title, labels = /** @type {string[] | null} */ (null)) {
    this.unit = unit;
    this.labels = labels;
    this.directions = [
      [source, target],
      [target, source],
    ].slice(0, labels ? 1 : 2);
    const ways = this.directions.map((names) => names.map(isolated).join(" → ")).join(" and ");
    const label = `${title} of ${ways} over time`;
    this.holder = element("div", { class: "chart", role: "img", "aria-label": label });
  }

  /** `points` are `{ at, there, back }`, with times in seconds. `usual` is a latency or `null`. */
  async draw(points, usual) {
    // One point has no scale.
    if (points.length < 2) return;
    Chart.#library ??= load();
    const uPlot = await Chart.#library.catch(() => (Chart.#library = null));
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
    if (this.labels?.length === 1) data.splice(2);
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
    const spell = (number) => value(number, this.unit);
    const [there, back] =
      this.labels ??
      this.directions.map(([from, to]) => element("span", {}, name(from), " → ", name(to)));
    const series = (label, stroke, dash) => ({
      label,
      stroke,
      dash,
      width: 2,
      points: { size: 3 },
      value: (_, number) => spell(number),
    });
    const bad = colour("--failed");
    const options = {
      width,
      height: HIGH,
      cursor: { y: false },
      scales: {
        x: { time: true },
        y: { range: (_, low, high) => [0, Math.max(high, 0.00001) * 1.15] },
      },
      axes: [
        { ...axis, space: 70, values: (_, ticks) => ticks.map(time) },
        { ...axis, size: 68, values: (_, ticks) => ticks.map(spell) },
      ],
      series: [
        { label: "UTC", value: (_, at) => (at === null ? "–" : time(at)) },
        series(there, colour("--focus")),
        series(back, colour("--slowest"), [6, 4]),
        {
          label: "failed",
          stroke: bad,
          width: 0,
          points: { show: true, size: 8, fill: bad },
          value: (_, mark) => (mark === null ? "–" : "yes"),
        },
        { ...series("usual", colour("--dim"), [2, 4]), width: 1, points: { show: false } },
      ].slice(0, data.length),
    };
    return new uPlot(options, data, this.holder);
  }

  destroy() {
    this.#isOver = true;
    this.#plot?.destroy();
    this.#plot = null;
  }
}
