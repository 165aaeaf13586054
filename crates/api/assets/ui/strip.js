// The last hour, day or week as one line: incidents, breaks, marks, and parts without a record. A
// click shows the mesh as it was then.

import { byId, Card, choice, drawn } from "./dom.js";
import { breaksOf, folded, isMinor } from "./pulse.js";
import { eventsOf, incidentsOf, recorded, SPANS } from "./timeline.js";
import { clock, date, lasted } from "./words.js";

/** Room for labels, and below it for incidents. The axis stands under both. */
const LABELS = 15;
const BARS = 24;
const AXIS = 14;
const BOTTOM = LABELS + BARS;
/** The narrowest incident, and the highest one of a single pair. */
const WIDE_MIN = 4;
const HIGH_MIN = 9;
const LABEL_MAX = 230;
/** The distance in pixels within which a pointer means an incident or a mark. */
const NEAR = 5;
const HINT = "incidents, breaks and marks. Click to see the mesh as it was";

const ruler = document.createElement("canvas").getContext("2d");
ruler.font = "11px system-ui, sans-serif";
const widthOf = (text) => ruler.measureText(text).width;

/** The first words of a label. */
function shortened(text) {
  let rest = text;
  while (widthOf(rest) > LABEL_MAX) rest = rest.replace(/\s+\S*$|.$/su, "");
  return rest === text ? text : `${rest} …`;
}

/** A line from the axis up to a height. */
const upright = (type, { x }, at, top) =>
  drawn("path", { class: type, d: `M${x(at)} ${BOTTOM}V${top}` });

/** The times below the line. Each needs some room. */
function axis({ from, to, wide, pixel, x }, tick) {
  const text = (type, at, text) =>
    drawn("text", { class: type, x: at, y: BOTTOM + AXIS - 2 }, text);
  const every = tick * Math.ceil((56 * pixel) / tick);
  const ticks = [];
  for (let at = Math.ceil(from / every) * every; at < to; at += every) {
    const label = tick < 86_400_000 ? clock(at).slice(0, 5) : date(at).slice(5);
    if (x(at) >= 16 && x(at) <= wide - 46) ticks.push(text("tick", x(at), label));
  }
  return [...ticks, text("now", wide, "now")];
}

export class StripView {
  #page;
  #card = new Card("strip-chart");
  /** The period that the user points at, in milliseconds. */
  #cursor = null;

  constructor(page) {
    this.#page = page;
    choice(byId("spans"), "span", SPANS, page.address);
    // A paused page has not asked for a longer time.
    byId("spans").addEventListener("change", () => page.follower.askNow());
    const { holder } = this.#card;
    holder.addEventListener("pointermove", (event) => this.#point(this.#under(event)));
    holder.addEventListener("pointerleave", () => this.#point(null));
    holder.addEventListener("blur", () => this.#point(null));
    holder.addEventListener("click", (event) => this.#open(this.#under(event)));
    holder.addEventListener("keydown", (event) => this.#key(event));
    new ResizeObserver(() => this.render()).observe(holder);
  }

  clear() {
    this.#cursor = null;
    this.#card.clear();
    byId("strip").hidden = true;
    byId("strip-text").textContent = "";
  }

  render() {
    const { address, follower } = this.#page;
    const { known } = follower;
    // Bots of earlier releases have no history.
    byId("strip").hidden = !known.verdict || known.history === null;
    if (byId("strip").hidden) return;
    for (const input of byId("spans").querySelectorAll("input"))
      input.checked = input.value === address.span;
    byId("strip-title").textContent = SPANS[address.span].name;
    byId("strip-text").textContent = this.#cursor ? this.#said(this.#cursor) : HINT;
    this.#card.show(this.#draw(this.#frame()));
    this.#describe();
  }

  /** The period that is shown. It moves by whole pixels. */
  #frame() {
    const { ms } = SPANS[this.#page.address.span];
    const wide = Math.max(200, this.#card.holder.clientWidth);
    const pixel = ms / wide;
    const to = Math.ceil(this.#page.follower.now / pixel) * pixel;
    const from = to - ms;
    return { from, to, wide, pixel, x: (at) => Number(((at - from) / pixel).toFixed(1)) };
  }

  #draw(frame) {
    const { from, wide } = frame;
    const { known } = this.#page.earlier;
    const lines = [];
    if (this.#cursor) {
      const middle = (this.#cursor.from + this.#cursor.to) / 2;
      lines.push(upright("cursor", frame, middle, LABELS));
    }
    const at = known && Date.parse(known.at);
    if (at && at >= from) lines.push(upright("chosen", frame, at, 0));
    const size = { width: wide, height: BOTTOM + AXIS, "aria-hidden": "true" };
    const { tick } = SPANS[this.#page.address.span];
    return drawn(
      "svg",
      size,
      ...this.#bars(frame),
      ...this.#labels(frame),
      ...axis(frame, tick),
      ...lines,
    );
  }

  /** A thin line where there is a record, the incidents, and the breaks. */
  #bars(frame) {
    const { known, now } = this.#page.follower;
    const { from, to } = frame;
    const bar = (type, begin, end, high, least = 0) => {
      const left = frame.x(Math.max(from, begin));
      const width = Math.max(least, frame.x(Math.min(to, end)) - left).toFixed(1);
      return drawn("rect", { class: type, x: left, y: BOTTOM - high, width, height: high, rx: 1 });
    };
    const pairs = known.verdict.coverage.expected_pairs || 1;
    const incidents = this.#incidents(from, to).map((incident) => {
      const { since, closed_at: until, severity } = incident;
      const high = Math.round(BARS * Math.sqrt(Math.min(1, incident.pairs.explained / pairs)));
      const end = until ? Date.parse(until) : now;
      return { high, severity, begin: Date.parse(since), end };
    });
    // A critical one lies on top. Otherwise a low one stays visible before a high one.
    const isCritical = ({ severity }) => Number(severity === "critical");
    incidents.sort((a, b) => isCritical(a) - isCritical(b) || b.high - a.high);
    // One tick for each pixel, however many breaks it stands for.
    const times = this.#breaks(from, to).map(({ at }) => Date.parse(at));
    const ticks = new Set(times.map((at) => Math.floor(at / frame.pixel) * frame.pixel));
    return [
      ...recorded(known, from).map((part) => bar("recorded", part.from, part.to, 3)),
      ...incidents.map(({ high, severity, begin, end }) =>
        bar(severity, begin, end, Math.max(HIGH_MIN, high), WIDE_MIN),
      ),
      ...[...ticks].map((at) => bar("break", at, at, HIGH_MIN - 1, 2)),
    ];
  }

  /** The marks, and texts where there is room. The worst incidents come first. */
  #labels(frame) {
    const { from, to, wide } = frame;
    const marks = this.#marks(from, to).map(({ at, text }) => ({ at: Date.parse(at), text }));
    const incidents = this.#incidents(from, to).map((incident) => ({
      at: Math.max(from, Date.parse(incident.since)),
      text: this.#told(incident),
      rank: Number(incident.severity === "critical") * 1e9 + incident.pairs.explained,
    }));
    incidents.sort((a, b) => b.rank - a.rank || b.at - a.at);
    const latest = (all) => all.sort((a, b) => b.at - a.at);
    // No label stands over another mark, or over the begin of another incident.
    const place = ({ at }) => ({ at, begin: frame.x(at) - 4, end: frame.x(at) + 4 });
    const taken = [...marks, ...incidents].map(place);
    const isFree = (at, begin, end) =>
      begin >= 0 &&
      end <= wide &&
      !taken.some((other) => other.at !== at && begin < other.end + 8 && end > other.begin - 8);
    const texts = [...latest(marks), ...incidents].map(({ at, text }) => {
      const cut = shortened(text);
      const width = widthOf(cut);
      const sides = [frame.x(at) + 7, frame.x(at) - width - 7];
      const begin = sides.find((side) => isFree(at, side, side + width));
      if (begin === undefined) return "";
      taken.push({ begin, end: begin + width });
      return drawn("text", { x: begin.toFixed(1), y: 11 }, cut);
    });
    const signs = marks.flatMap(({ at }) => [
      upright("mark-line", frame, at, 8),
      drawn("path", { class: "diamond", d: `M${frame.x(at)} 3l4 4-4 4-4-4z` }),
    ]);
    return [...signs, ...texts];
  }

  #incidents(from, to) {
    const { known } = this.#page.follower;
    return incidentsOf(known).filter(
      ({ since, closed_at: until }) =>
        Date.parse(since) <= to && (!until || Date.parse(until) >= from),
    );
  }

  #breaks(from, to) {
    return breaksOf(this.#page.follower.known, from, to).filter((found) => !isMinor(found));
  }

  #marks(from, to) {
    const isWithin = ({ kind, at }) =>
      kind === "mark" && Date.parse(at) >= from && Date.parse(at) <= to;
    return eventsOf(this.#page.follower.known).filter(isWithin);
  }

  /** An incident in some words. */
  #told(incident) {
    const { since, closed_at: until, headline: text } = incident;
    return until ? `${text}, ${lasted((Date.parse(until) - Date.parse(since)) / 1000)}` : text;
  }

  /** A period in words: its time, and everything that happened in it. */
  #said({ from, to }) {
    const { known } = this.#page.follower;
    const found = [
      ...this.#incidents(from, to).map((incident) => this.#told(incident)),
      ...this.#marks(from, to).map(({ text }) => `◆ ${text}`),
      ...folded(this.#breaks(from, to)).map(({ summary }) => summary),
    ];
    const isRecorded = recorded(known, from).some((part) => part.from <= to);
    const none = known.history ? "this bot has no record" : "loading …";
    const calm = isRecorded ? "no incident" : none;
    const day = this.#page.address.span === "1h" ? "" : `${date(from)} `;
    return `${day}${clock(from).slice(0, 5)} UTC: ${found.join("; ") || calm}`;
  }

  /** What screen readers say. */
  #describe() {
    const { ms, step } = SPANS[this.#page.address.span];
    const { to } = this.#frame();
    const { holder } = this.#card;
    const back = Math.round((to - (this.#cursor?.from ?? to)) / step);
    holder.setAttribute("aria-valuemax", String(ms / step));
    holder.setAttribute("aria-valuenow", String(Math.max(0, ms / step - back)));
    holder.setAttribute("aria-valuetext", this.#cursor ? this.#said(this.#cursor) : "now");
  }

  #under({ clientX }) {
    const { from, pixel } = this.#frame();
    const at = from + (clientX - this.#card.holder.getBoundingClientRect().left) * pixel;
    return { from: at - NEAR * pixel, to: at + NEAR * pixel };
  }

  #point(period) {
    if (this.#cursor === period) return;
    this.#cursor = period;
    this.render();
  }

  #open({ from, to }) {
    const { address, follower } = this.#page;
    if (to >= follower.now) return address.showNow();
    // A pointer cannot hit a short incident exactly.
    const [incident] = this.#incidents(from, to);
    const [found] = folded(this.#breaks(from, to));
    if (found && !incident) return address.show({ at: found.at });
    const begin = incident ? Math.max(from, Date.parse(incident.since)) : from;
    const end = incident?.closed_at ? Math.min(to, Date.parse(incident.closed_at)) : to;
    const at = Math.round((begin + end) / 2000) * 1000;
    address.show({ at: new Date(at).toISOString() });
  }

  #key(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { ms, step } = SPANS[this.#page.address.span];
    const { now } = this.#page.follower;
    const last = Math.floor(now / step) * step;
    const at = this.#cursor ? Math.round(this.#cursor.from / step) * step : last;
    const moves = {
      ArrowLeft: at - step,
      ArrowDown: at - step,
      ArrowRight: at + step,
      ArrowUp: at + step,
      Home: last - ms + step,
      End: last,
    };
    if (Object.hasOwn(moves, event.key)) {
      const from = Math.min(last, Math.max(last - ms + step, moves[event.key]));
      this.#point({ from, to: from + step });
    } else if ((event.key === "Enter" || event.key === " ") && this.#cursor) {
      this.#open(this.#cursor);
    } else if (event.key === "Escape") this.#page.address.showNow();
    else return;
    event.preventDefault();
  }
}
