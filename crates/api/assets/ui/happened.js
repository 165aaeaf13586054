// The latest incidents, breaks and notices, nodes that came and went, and the marks of users. An
// entry opens the mesh as it was then.

import { byId, Card, element } from "./dom.js";
import { breaksOf, folded, isMinor } from "./pulse.js";
import { during, eventsOf, incidentsOf } from "./timeline.js";
import { clock, date, lasted, list, time } from "./words.js";

const ENTRIES_MAX = 50;
/** Breaks come on top of them, so that they displace nothing. */
const BREAKS_MAX = 10;
/** Events of one kind within this time are one entry. */
const TOGETHER = 60_000;

/** Events of nodes that users want to see. Incidents tell about the others. */
const NODES = {
  node_joined: "joined",
  node_restarted: "restarted",
  node_left: "left",
  node_removed: "removed",
  node_revived: "came back",
  node_missing: "went missing",
};

export class HappenedView {
  #page;
  #card = new Card("happened-list");
  #sending = null;

  constructor(page) {
    this.#page = page;
    byId("mark").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#mark(byId("mark-text").value.trim());
    });
  }

  clear() {
    this.#sending?.abort();
    this.#card.clear();
    byId("mark-text").value = byId("mark-note").textContent = "";
  }

  render() {
    const { known } = this.#page.follower;
    const events = eventsOf(known).sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
    // The list has no deaths, so a late sign of life would seem to end an open outage.
    const isStillDown = ({ kind, node, at }) =>
      kind === "node_revived" &&
      known.matrix?.isDead[known.matrix.places.get(node)] &&
      known.incidents.some(
        ({ state, culprit, since }) => state === "open" && culprit.node === node && since < at,
      );
    const entries = [
      ...incidentsOf(known).map((incident) => this.#incident(incident)),
      ...together(events.filter((of) => Object.hasOwn(NODES, of.kind) && !isStillDown(of))),
      ...events
        .filter(({ kind }) => kind === "mark")
        .map(({ at, text }) => ({ at, mark: "◆", text })),
      ...events
        .filter(({ kind }) => kind === "notice")
        .map(({ at, text }) => ({ at, mark: "○", text })),
    ];
    const breaks = folded(breaksOf(known)).slice(0, BREAKS_MAX);
    const entryOf = ({ at, summary }) => ({ at, mark: "❙", text: summary });
    const newest = (all) => all.sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
    const major = breaks.filter((found) => !isMinor(found)).map(entryOf);
    const shown = [
      ...newest([...newest(entries).slice(0, ENTRIES_MAX), ...major]),
      ...breaks.filter(isMinor).map((found) => ({ ...entryOf(found), type: "small" })),
    ];
    const since = known.history ? "in the last day" : "since this bot started";
    const none = element("p", { class: "small", text: `Nothing ${since}.` });
    const rows = shown.map((entry) => this.#row(entry));
    const region = { class: "scroll", tabindex: 0, role: "region", "data-key": "happened" };
    const all = element("ul", { class: "happened" }, ...rows);
    const labelled = { ...region, "aria-label": "Incidents, breaks, nodes and marks" };
    this.#card.show(rows.length ? element("div", labelled, all) : none);
  }

  #incident(incident) {
    const { since, closed_at: until, severity, id, headline: text } = incident;
    if (!until) return { at: since, mark: severity === "critical" ? "✖" : "▲", text, id, severity };
    const took = lasted((Date.parse(until) - Date.parse(since)) / 1000);
    const then = during(incident, this.#page.follower.now);
    return { at: since, mark: "✔", text: `${text}, ${took}`, id, then };
  }

  #row({ at, mark, text, id = null, then = at, severity = "", type = "" }) {
    const { address, follower } = this.#page;
    const isToday = date(at) === date(follower.now);
    const short = isToday ? clock(at).slice(0, 5) : date(at).slice(5);
    // An incident that is still open is part of the present. Some bots have no history.
    const isPresent = Boolean(severity) || !follower.known.history;
    const open = () => address.show({ incident: id, at: isPresent ? null : then });
    const button = { type: "button", class: "plain", text, "data-key": `event ${at} ${text}` };
    const isButton = id || follower.known.history;
    const what = isButton
      ? element("button", { ...button, onclick: open })
      : element("span", { text });
    const sign = element("span", { class: `mark ${severity}`, "aria-hidden": "true", text: mark });
    return element("li", { class: type }, time(at, short), sign, what);
  }

  async #mark(text) {
    if (!text) return;
    const { bot, follower } = this.#page;
    this.#sending = new AbortController();
    try {
      await bot.mark(text, this.#sending.signal);
      byId("mark-text").value = "";
      byId("mark-note").textContent = "";
      follower.askForEvents();
    } catch (error) {
      byId("mark-note").textContent = error.message;
    }
  }
}

/** A node that leaves and is back at once has only restarted. */
function withRestarts(events) {
  const isNear = (one, other) =>
    one.node === other.node && Math.abs(Date.parse(one.at) - Date.parse(other.at)) < TOGETHER;
  const restarts = events.filter(({ kind }) => kind === "node_restarted");
  const known = new Set();
  return events.filter((event) => {
    const { kind, node } = event;
    // A bot that restarts meets all others again.
    const isAgain = kind === "node_joined" && known.has(node);
    if (["node_left", "node_removed"].includes(kind)) known.delete(node);
    else known.add(node);
    const isPart = ["node_left", "node_joined"].includes(kind);
    return !isAgain && !(isPart && restarts.some((restart) => isNear(restart, event)));
  });
}

/** Joins events of one kind that followed each other closely, such as those of a rollout. */
function together(events) {
  const found = [];
  for (const { kind, node, at } of withRestarts(events)) {
    const last = found.findLast((entry) => entry.kind === kind);
    if (last && Date.parse(at) - Date.parse(last.latest) < TOGETHER) {
      last.names.push(node);
      last.latest = at;
    } else found.push({ kind, at, latest: at, names: [node] });
  }
  return found.map(({ kind, at, names }) => {
    const unique = [...new Set(names)];
    return { at, mark: "●", text: `${list(unique)} ${NODES[kind]}` };
  });
}
