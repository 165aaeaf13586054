// Draws the path between two ends from traces: its routers, parallel links, and the broken place.

import { drawn, element } from "./dom.js";
import { list } from "./words.js";

/**
 * @typedef {{ hops: { address: ?string }[], end: string, source_port: number,
 *   others_work: boolean }} Trace
 * @typedef {{ now: ?Trace, before: ?Trace }} Way
 * @typedef {{ source: string, target: string, there: Way, back: Way, alike?: Trace[] }} Route
 * @typedef {{ level: number, label: string, tone: string }} Stop
 * @typedef {{ from: Stop, to: Stop, tone: string }} Link
 */

/** A level shows so many parallel routers. */
const PARALLEL_MAX = 6;
const HIGH = 26;
/** A later tone of a link or a router replaces an earlier one. */
const TONES = ["former", "passed", "works", "broken"];

/** @param {Trace} trace */
const answered = ({ hops }) => hops.findLastIndex(({ address }) => address !== null) + 1;
/** @param {Trace} trace */
const arrives = ({ end }) => end === "reached";

/**
 * The routers and links of one direction. Earlier traces show where failing ones should go on.
 * @param {string[]} ends
 * @param {Trace[]} traces
 * @param {Trace[]} before
 * @param {boolean} isPartial Whether only some connections fail.
 */
function graph(ends, traces, before, isPartial) {
  const failing = traces.filter((trace) => !arrives(trace));
  /** @param {Trace} trace */
  const isEarlier = (trace) => failing.some((other) => other.source_port === trace.source_port);
  const working = traces.filter((trace) => arrives(trace) && !isEarlier(trace));
  const earlier = [...before, ...traces.filter(isEarlier)].filter(arrives);
  const lengths = [...working, ...earlier].map(({ hops }) => hops.length);
  const last = 1 + Math.max(...lengths, ...failing.map(answered));
  /** @type {Map<string, Stop>} */
  const stops = new Map();
  /** @type {Link[]} */
  const links = [];
  /** @type {(of: { tone: string }, tone: string) => void} */
  const raise = (of, tone) => {
    if (TONES.indexOf(tone) > TONES.indexOf(of.tone)) of.tone = tone;
  };
  /** @type {(level: number, label: string) => Stop} */
  const stop = (level, label) => {
    const found = stops.get(`${level} ${label}`) ?? { level, label, tone: "former" };
    stops.set(`${level} ${label}`, found);
    return found;
  };
  const [source, target] = [stop(0, ends[0]), stop(last, ends[1])];
  /** @type {(from: Stop, to: Stop, tone: string) => void} */
  const link = (from, to, tone) => {
    const known = links.find((other) => other.from === from && other.to === to);
    if (known) raise(known, tone);
    else links.push({ from, to, tone });
    if (tone !== "broken") raise(to, tone);
  };
  /** @type {(trace: Trace, tone: string) => Stop} */
  const follow = (trace, tone) => {
    let from = source;
    // Routers limit their answers, so a silent one is left out.
    trace.hops.forEach(({ address }, index) => {
      if (address !== null) link(from, (from = stop(index + 1, address)), tone);
    });
    if (arrives(trace)) link(from, target, tone);
    return from;
  };
  for (const trace of earlier) follow(trace, "former");
  for (const trace of working) follow(trace, "works");
  const ended = failing.map((trace) => follow(trace, "passed"));
  const unused = links.filter(({ from, to }) => ended.includes(from) && to.tone === "former");
  /** @param {Stop} place */
  const weight = (place) =>
    (unused.some(({ from }) => from === place) && working.length ? failing.length : 0) +
    ended.filter((other) => other === place).length;
  const [worst] = [...ended].sort((a, b) => weight(b) - weight(a) || b.level - a.level);
  // If no packet arrives, each of several parallel routers is an end.
  const isTotal = !isPartial && !working.length;
  const lasts = new Set(ended.filter((at) => (isTotal ? at.level === worst.level : at === worst)));
  for (const end of lasts) {
    // Of parallel links, an earlier trace with other ports may have taken one that still works.
    // A trace that gets further shows which one works, even if its answers are lost later.
    const isPassed = links.some(({ from, tone }) => from === end && tone === "passed");
    const isKnown = !isPartial || working.length > 0 || isPassed || earlier.some(isEarlier);
    const next = unused.filter(({ from }) => isKnown && from === end).map(({ to }) => to);
    const nearest = next.filter(({ level }) => next.every((other) => level <= other.level));
    const isLast = end.level + 1 === last;
    for (const to of nearest.length ? nearest : [isLast ? target : stop(end.level + 1, "?")]) {
      link(end, to, "broken");
      if (to !== target) to.tone = "broken";
    }
  }
  source.tone = target.tone = "end";
  return { stops: [...stops.values()], links, last, end: [...lasts].map((at) => at.label) };
}

/**
 * The picture of a route, from top to bottom.
 * @param {Route} route
 * @param {?{ nodes: { name: string, labels: Record<string, string> }[] }} matrix
 * @param {boolean} isLossy Whether an incident says that only some connections fail.
 */
export function picture({ source, target, there, back, alike = [] }, matrix, isLossy) {
  const isBack = back.now && (!there.now || (arrives(there.now) && !arrives(back.now)));
  const { now, before } = isBack ? back : there;
  const traces = [now ?? [], isBack ? [] : alike].flat();
  if (!traces.length) return null;
  const names = isBack ? [target, source] : [source, target];
  const zones = names.map((name) => matrix?.nodes.find((of) => of.name === name)?.labels.zone);
  const isOfZones = zones[0] && zones[1] && zones[0] !== zones[1];
  const ends = isOfZones ? zones.map((zone) => `zone ${zone}`) : names;
  const isPartial = isLossy || traces.some((trace) => trace.others_work);
  const { stops, links, last, end } = graph(ends, traces, before ? [before] : [], isPartial);
  stops.sort((a, b) => Number(b.tone === "broken") - Number(a.tone === "broken"));
  const levels = Array.from({ length: last + 1 }, (_, level) =>
    stops.filter((stop) => stop.level === level).slice(0, PARALLEL_MAX),
  ).filter((level) => level.length);
  // A router stands below the one that leads to it, so that few links cross.
  levels.slice(1).forEach((level, above) => {
    /** @param {Stop} stop */
    const parent = (stop) =>
      levels[above].findIndex((at) => links.some(({ from, to }) => from === at && to === stop));
    level.sort((a, b) => parent(a) - parent(b));
  });
  const wide = 18 + 7.3 * Math.max(...stops.map(({ label }) => label.length));
  const most = Math.max(...levels.map((level) => level.length));
  const [step, beside] = [56, wide + 14];
  const [width, height] = [beside * most, step * (levels.length - 1) + HIGH + 4];
  /** @param {Stop} stop */
  const middle = (stop) => {
    const level = levels.findIndex((all) => all.includes(stop));
    const place = levels[level].indexOf(stop) - (levels[level].length - 1) / 2;
    return [width / 2 + place * beside, 2 + HIGH / 2 + level * step];
  };
  const shown = levels.flat();
  const lines = links.flatMap(({ from, to, tone }) => {
    if (!shown.includes(from) || !shown.includes(to)) return [];
    const [[x, y], [toX, toY]] = [middle(from), middle(to)];
    const d = `M${x} ${y + HIGH / 2}L${toX} ${toY - HIGH / 2}`;
    const cross = drawn("text", { class: "cross", x: (x + toX) / 2, y: (y + toY) / 2 }, "✖");
    return [drawn("path", { class: tone, d }), ...(tone === "broken" ? [cross] : [])];
  });
  const boxes = shown.map((stop) => {
    const [x, y] = middle(stop);
    const box = { x: x - wide / 2, y: y - HIGH / 2, width: wide, height: HIGH, rx: 6 };
    const label = drawn("text", { x, y }, stop.label);
    return drawn("g", { class: stop.tone }, drawn("rect", box), label);
  });
  const fate = end.length ? `Packets that fail end after ${list(end)}.` : "Packets arrive.";
  const dashes = links.some(({ tone }) => tone === "former") ? " Dashed: before the fault." : "";
  const text = `From ${ends[0]} to ${ends[1]}. ${fate}${dashes}`;
  const size = { width, viewBox: `0 0 ${width} ${height}`, "aria-hidden": "true" };
  const caption = element("figcaption", { class: "small", text });
  return element("figure", { class: "picture" }, drawn("svg", size, ...lines, ...boxes), caption);
}
