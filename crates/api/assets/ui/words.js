// Numbers and times as users read them.

import { element } from "./dom.js";

/** Seconds as milliseconds or microseconds, with three digits. */
export function duration(seconds) {
  if (seconds === null || seconds === undefined) return "–";
  if (seconds >= 10) return `${seconds.toFixed(1)} s`;
  if (seconds >= 1) return `${seconds.toFixed(2)} s`;
  const ms = seconds * 1000;
  return ms >= 0.1 ? `${millis(seconds)} ms` : `${(ms * 1000).toFixed(0)} µs`;
}

/** Seconds as a number of milliseconds, where the unit stands elsewhere. */
export function millis(seconds) {
  const ms = seconds * 1000;
  return ms >= 100 ? ms.toFixed(0) : ms >= 10 ? ms.toFixed(1) : ms.toFixed(2);
}

export function percent(ratio) {
  if (ratio === null || ratio === undefined) return "–";
  if (ratio > 0 && ratio < 0.001) return "<0.1%";
  return `${(ratio * 100).toFixed(ratio > 0 && ratio < 0.1 ? 1 : 0)}%`;
}

/** A value of a metric with its unit. */
export const value = (number, unit) => (unit === "ratio" ? percent(number) : duration(number));

/** A round number of an axis, without needless digits. */
export function tick(number, unit) {
  const short = (scaled) => Number(scaled.toPrecision(3));
  if (number === 0) return "0";
  if (unit === "ratio") return `${short(number * 100)}%`;
  return number >= 1 ? `${short(number)} s` : `${short(number * 1000)} ms`;
}

export const count = (number, one) => `${number} ${one}${number === 1 ? "" : "s"}`;

/** A few names, and how many more there are. */
export function list(names, most = 3) {
  const more = names.length - most;
  return more > 0 ? `${names.slice(0, most).join(", ")} and ${more} more` : names.join(", ");
}

/** A text with a capital letter, unless it begins with an address, a check or a label. */
export const sentence = (text) =>
  /^\S*[:.=]\S/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** Why the state of a pair is not known. Later releases add reasons. */
const NOT_MEASURED = {
  source_dead: "the source does not answer",
  source_silent: "no results of the source arrive",
  source_busy: "the source had no time to measure it",
  never: "not measured yet",
  old: "a newer result is missing",
};

/** The state of one direction of a pair. */
export function state(measured) {
  const { packet_bytes_max: bytes, failure, not_measured: why } = measured;
  const lost = bytes ? `, packets above ${bytes} bytes` : "";
  if (measured.state === "failed") return `failed (${failure}${lost})`;
  return why ? `${measured.state}: ${NOT_MEASURED[why] ?? why}` : measured.state.replace("_", " ");
}

/** How long something took or has lasted, in the largest unit that is exact enough. */
export function lasted(seconds) {
  if (seconds < 90) return `${Math.max(0, Math.round(seconds))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} d`;
}

/** The time of day in UTC, as in the logs of the bots. */
export const clock = (time) => `${new Date(time).toISOString().slice(11, 19)} UTC`;

export const date = (time) => new Date(time).toISOString().slice(0, 10);

/** A time in UTC, with the local time for those who point at it. */
export function time(at, text = clock(at)) {
  const local = new Date(at).toLocaleString(undefined, {
    timeStyle: "medium",
    dateStyle: "medium",
  });
  return element("time", { datetime: at, title: `${local}, your time`, text });
}

export const moment = (at) => (at ? time(at, `${date(at)} ${clock(at)}`) : "–");
