// The cards of an incident: its victims, its routes, and who was notified.

import { element, fact, link, name, table } from "./dom.js";
import { picture } from "./picture.js";
import { date, list, moment, percent, time } from "./words.js";

/**
 * @typedef {{ source: string, target: string, hops: (?string)[], passes: boolean, sent: number,
 *   lost: number }} RouteLoss
 * @typedef {{ kind: string, addresses: string[], routes: RouteLoss[] }} LossyPart
 * @typedef {object} Incident
 * @property {string} id
 * @property {string} kind
 * @property {?string} subkind
 * @property {string} severity
 * @property {string} confidence
 * @property {string} headline
 * @property {string} advice
 * @property {string} since
 * @property {?string} closed_at
 * @property {string} [planned]
 * @property {string} [network]
 * @property {string[]} evidence
 * @property {{ node?: string, group?: { nodes: string[] } }} culprit
 * @property {{ sources: string[], targets: string[], both_ways: boolean, explained: number }} pairs
 * @property {{ checks: string[], nodes: string[] }} [services]
 * @property {{ found?: string, service_fault?: string }} [parts]
 * @property {LossyPart} [lossy_part]
 * @typedef {{ at: string, effect: string, severity: string, receiver: string,
 *   sender: string, incidents: string[] }} Message
 * @typedef {object} IncidentRecord
 * @property {Incident} incident
 * @property {?string} network
 * @property {boolean} began_silenced
 * @property {{ source: ?string, target: string, title: string }[]} charts
 * @property {?(import("./picture.js").Route & { answer: string })} route
 * @property {Message[]} messages
 * @property {string[]} silence_covers
 * @property {string} runbook
 * @property {string} runbook_url
 * @typedef {{ incident: ?string, since: ?string, detail: string }} Unsent
 * @typedef {{ receivers: { receiver: string, unsent: Unsent[] }[] }} Alerts
 */

const NAMES_MAX = 30;
/** Two records date the same incident within this time. */
const SAME = 30_000;

/** @param {string[]} names */
const listed = (names) => list(names, NAMES_MAX);

/**
 * @param {IncidentRecord} record
 * @param {any} matrix
 */
export function victims({ incident }, matrix) {
  const { pairs, services, culprit, network } = incident;
  const blamed = culprit.node ? [culprit.node] : culprit.group?.nodes;
  const facts = [];
  if (services) {
    facts.push(fact("Checks", listed(services.checks)), fact("For", listed(services.nodes)));
  } else if (blamed) {
    facts.push(fact(blamed.length > 1 ? "Hosts" : "Host", listed(blamed)));
  } else if (pairs.sources.length) {
    facts.push(fact(pairs.both_ways ? "Between" : "From", listed(pairs.sources)));
    facts.push(fact(pairs.both_ways ? "and" : "To", listed(pairs.targets)));
  }
  if (network) facts.push(fact("Network", `${network}. Only its hosts have charts and routes`));
  const when = incident.closed_at ? " at the worst time" : "";
  const lines = incident.evidence.map((text) => matrix?.sentence(text) ?? text);
  return [
    element("h2", { text: "Affected" }),
    element("dl", {}, ...facts.flat()),
    element("h3", { text: `Evidence${when}, with ${incident.confidence} confidence` }),
    element("ul", { class: "evidence" }, ...lines.map((text) => element("li", { text }))),
  ];
}

/**
 * @param {IncidentRecord} record
 * @param {any} matrix
 */
export function routes({ incident, route }, matrix) {
  const title = element("h2", { text: "Route" });
  if (incident.lossy_part?.routes.length) return [title, ...losses(incident.lossy_part)];
  if (!route) return [];
  const hasRouters = [route.there.now, route.back.now].some((trace) => trace?.hops.length);
  const drawing = hasRouters && picture(route, matrix, incident.kind.endsWith("lossy"));
  return [title, element("p", { text: route.answer }), drawing];
}

/** @param {LossyPart} part */
function losses({ kind, addresses, routes: all }) {
  const rows = all.map(({ source, target, hops, passes, sent, lost }) => {
    const stops = hops.flatMap((hop) => {
      const isMarked = passes && hop !== null && addresses.includes(hop);
      return [" → ", element(isMarked ? "mark" : "span", { text: hop ?? "?" })];
    });
    const share = element("span", { class: passes ? "bad" : "", text: percent(lost / sent) });
    return [[name(source), ...stops, " → ", name(target)], `${lost} of ${sent}`, share];
  });
  const marked = element("mark", { text: addresses.join(" – ") });
  const limit = "Answers may take another route, so routes that avoid it can lose some, too.";
  return [
    element("p", {}, `The lossy ${kind}: `, marked),
    table(["Route", "Lost", "Share"], rows, "losses"),
    element("p", { class: "small", text: limit }),
  ];
}

/** @param {Message} message */
function effectOf({ effect, severity }) {
  if (effect === "opened") return `got a ${severity === "critical" ? "critical alert" : severity}`;
  if (effect === "raised") return "got it again, as critical";
  return effect === "ended" ? "got the end" : "never got its message";
}

/**
 * @param {IncidentRecord} record
 * @param {?Alerts} alerts
 * @param {import("./address.js").Address} address
 */
export function told({ incident, messages }, alerts, address) {
  const lines = messages.map((message) => {
    const at = date(message.at) === date(incident.since) ? time(message.at) : moment(message.at);
    const from = element("span", { class: "small" }, " from ", name(message.sender));
    return fact(at, [name(message.receiver), ` ${effectOf(message)}`, from]);
  });
  const others = (messages[0]?.incidents ?? []).filter((id) => id !== incident.id);
  for (const id of others) {
    const other = link(address, address.ofIncident({ id, since: messages[0].at }), id);
    lines.push(fact("With it", ["the incident ", other]));
  }
  /** @param {Unsent} unsent */
  const isOwn = ({ incident: id, since }) =>
    id === incident.id && Math.abs(Date.parse(since ?? "") - Date.parse(incident.since)) < SAME;
  for (const { receiver, unsent } of alerts?.receivers ?? []) {
    const reason = messages.every((of) => of.receiver !== receiver) && unsent.find(isOwn);
    if (reason) lines.push(fact("No message", [name(receiver), `: ${reason.detail}`]));
  }
  const why = alerts?.receivers.length === 0 ? " This bot has no receiver." : "";
  const none = element("p", { text: `No message is recorded.${why}` });
  const title = element("h2", { text: "Who was notified" });
  return [title, lines.length ? element("dl", {}, ...lines.flat()) : none];
}
