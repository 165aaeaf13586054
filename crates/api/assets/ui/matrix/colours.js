// The colours of the matrix. The style sheet defines them, for light, dark and print.

/** Colours of latencies from fast to slow. Lightness alone tells them apart, without hues. */
const STEPS = ["--step-0", "--step-1", "--step-2", "--step-3", "--step-4"];

/** Noise is no difference, so the scale spans this factor at least. */
const SPAN_MIN = 30;

const parts = (hex) => [1, 3, 5].map((at) => parseInt(hex.slice(at, at + 2), 16));

/** Whether text on this colour must be dark. */
const isLight = ([red, green, blue]) => 0.3 * red + 0.59 * green + 0.11 * blue > 130;

export class Colours {
  /** Between empty or tiny cells, the usual colour of working pairs is too pale. */
  constructor(hasRules) {
    const style = getComputedStyle(document.documentElement);
    const read = (name) => style.getPropertyValue(name).trim();
    const tones = ["self", "calm", "slower", "slowest", "lossy", "failed", "unmeasured"];
    this.tones = Object.fromEntries(tones.map((tone) => [tone, read(`--${tone}`)]));
    this.tones.excluded = read("--excluded");
    if (hasRules) this.tones.calm = read("--working");
    this.scale = STEPS.map((step) => parts(read(step)));
    for (const name of ["ink", "dim", "bad", "focus", "calm-ink"]) this[name] = read(`--${name}`);
  }

  /** Sets the scale to the values that are shown, and returns its ends. */
  fit(unit, values) {
    if (unit === "ratio") {
      this.share = (value) => (value <= 0 ? 0 : 0.35 + 0.65 * Math.min(1, value));
      return [0, 1];
    }
    const known = values.filter((value) => value > 0);
    let [low, high] = known.reduce(
      ([low, high], value) => [Math.min(low, value), Math.max(high, value)],
      [Infinity, 0],
    );
    if (!known.length) [low, high] = [0.001, 0.001];
    const spread = Math.sqrt(Math.max(1, SPAN_MIN / (high / low)));
    [low, high] = [low / spread, high * spread];
    this.share = (value) => Math.log(value / low) / Math.log(high / low);
    return [low, high];
  }

  /** The colour of a share of the scale, from 0 to 1. */
  step(share) {
    const at = Math.min(0.9999, Math.max(0, share)) * (this.scale.length - 1);
    const [low, high] = [this.scale[Math.floor(at)], this.scale[Math.floor(at) + 1]];
    return low.map((part, index) => Math.round(part + (high[index] - part) * (at % 1)));
  }

  /** Red, green and blue of a cell. `isChange` shows tones, otherwise values have colours. */
  of(cell, isChange) {
    const hasValue = cell.word === "ok" && cell.value !== null && cell.tone !== "failed";
    if (!isChange && hasValue) return this.step(this.share(cell.value));
    const hasTone = isChange || cell.word !== "ok" || cell.tone === "failed";
    const tone = hasTone ? cell.tone : "unmeasured";
    return parts(this.tones[tone]);
  }

  /** The colour of text on a cell. */
  on(colour) {
    return isLight(colour) ? "#101820" : "#ffffff";
  }
}

export const css = (colour) => `rgb(${colour.join(",")})`;
