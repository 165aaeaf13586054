// Both directions of a pair over time, for its panel.

import { loadPlotLibrary } from "../shared/dom.js";
import { clock, tick } from "../shared/format.js";

const HIGH = 170;
const TOP_MIN = { ratio: 0.01 };

export class Chart {
  #plot = null;
  #isOver = false;

  constructor(holder, unit) {
    this.holder = holder;
    this.unit = unit;
  }

  /** `points` are `{ at, there, back }`, with times in seconds. `usual` is a latency or `null`. */
  async draw(points, usual) {
    // One point has no scale.
    if (points.length < 2) return;
    const uPlot = await loadPlotLibrary();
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
    const series = (stroke, dash) => ({ stroke, dash, width: 2, points: { size: 3 } });
    const bad = colour("--failed");
    const options = {
      width,
      height: HIGH,
      cursor: { show: false },
      legend: { show: false },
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
        series(colour("--line-0")),
        series(colour("--line-1")),
        {
          stroke: bad,
          width: 0,
          points: { show: true, size: 8, fill: bad },
        },
        { ...series(colour("--dim"), [2, 4]), width: 1, points: { show: false } },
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
