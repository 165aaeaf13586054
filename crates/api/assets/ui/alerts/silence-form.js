// The forms that create and end a silence.

import { targetOf } from "../data/checks.js";
import { date, hourAndMinute, list } from "../shared/format.js";
import { html, usePage, useState, valueOf } from "../shared/html.js";
import { OperatorForm } from "./operator-form.js";

/**
 * @import { Child, IncidentRecord, Known, Silence } from "../types.js"
 * @import { Author } from "./operator-form.js"
 */

const DURATIONS = {
  "30m": "30 minutes",
  "2h": "2 hours",
  "8h": "8 hours",
  "1d": "1 day",
  "3d": "3 days",
  "7d": "7 days",
};
const UNITS = { m: 60_000, h: 3_600_000, d: 86_400_000 };
const NAMES_MAX = 12;

/** @param {string} text */
const shellQuoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * An entry of a silence, with the nodes that a label stands for.
 * @param {string} entry
 * @param {Known} known
 */
function spellOut(entry, { matrix, verdict }) {
  if (entry === "*") return "the whole mesh";
  // A silence applies to all networks, but this matrix only has the nodes of one.
  if (verdict.network) return entry;
  const labelled = matrix?.nodes.filter(({ labels }) => {
    return Object.entries(labels).some((label) => label.join("=") === entry);
  });
  if (!labelled?.length) return entry;
  return `${entry} (${list(labelled.map(({ name }) => name), NAMES_MAX)})`;
}

/** @param {{ record: IncidentRecord, onClose: () => void }} props */
export function SilenceIncident({ record: { incident, silence_choices: choices = [] }, onClose }) {
  const [picked, pick] = useState("");
  const mustChoose = choices.length > 1;
  const choice = mustChoose ? choices.find((of) => of.receivers[0] === picked) : choices[0];
  const scope = choice
    ? html`This acknowledges <b><bdi>${choice.subject}</bdi></b>. Other faults will still alert.`
    : "Receivers were told different things under this ID. Choose the alert that you mean.";
  const options = choices.map(({ receivers, subject }) => {
    return html`<option value=${receivers[0]}>${list(receivers, NAMES_MAX)}: ${subject}</option>`;
  });
  return html`<${SilenceForm} title="Acknowledge" covers=${[incident.id]} scope=${scope} isById
    receiver=${mustChoose ? picked : ""} onClose=${onClose}>
    ${mustChoose && html`<label>Alert
      <select id="silence-receiver" required value=${picked}
        onChange=${(/** @type {Event} */ event) => pick(valueOf(event))}>
        <option value="">Choose…</option>
        ${options}
      </select>
    </label>`}
  <//>`;
}

/** @param {{ initial: string, onClose: () => void }} props */
export function NewSilence({ initial, onClose }) {
  const { known } = usePage().follower;
  const [text, setText] = useState(initial);
  const [start, setStart] = useState("");
  const nodes = known.matrix?.nodes ?? [];
  const labels = nodes.flatMap((node) => Object.entries(node.labels).map((of) => of.join("=")));
  const checks = (known.checks ?? []).map((check) => targetOf(check, known));
  const choices = [...new Set([...nodes.map(({ name }) => name), ...labels.sort(), ...checks])];
  // A name may itself contain a comma.
  const entries = choices.includes(text) ? [text] : text.split(",");
  const covers = entries.map((entry) => entry.trim()).filter(Boolean);
  const what = list(covers.map((entry) => spellOut(entry, known)), NAMES_MAX);
  const scope = covers.length
    ? html`This mutes <b>all alerts</b> about <b><bdi>${what}</bdi></b>, including outages.
        Downtime that begins during the silence counts as planned maintenance.`
    : "Separate several entries with commas, or enter * for the whole mesh.";
  return html`<${SilenceForm} title="New silence" covers=${covers} scope=${scope}
    start=${start && `${start}:00Z`} onClose=${onClose}>
    <label>Nodes, labels or services
      <input id="silence-covers" list="silence-choices" required autocomplete="off" value=${text}
        autocapitalize="off" onInput=${(/** @type {Event} */ event) => setText(valueOf(event))} />
    </label>
    <datalist id="silence-choices">${choices.map((of) => html`<option value=${of} />`)}</datalist>
    <label>Start in UTC (optional)
      <input id="silence-start" type="datetime-local"
        value=${start} onInput=${(/** @type {Event} */ event) => setStart(valueOf(event))} />
    </label>
  <//>`;
}

/**
 * @param {object} props
 * @param {string} props.title
 * @param {string[]} props.covers
 * @param {Child} props.scope Says what will be muted.
 * @param {string} [props.start] Empty for now.
 * @param {boolean} [props.isById] Whether it's an acknowledgement, which needs no duration.
 * @param {string} [props.receiver] The one whose alert is meant, if that matters.
 * @param {() => void} props.onClose
 * @param {Child} [props.children] More fields.
 */
function SilenceForm({ title, covers, scope, start = "", isById, receiver, onClose, children }) {
  const { bot, follower } = usePage();
  const [duration, setDuration] = useState(isById ? "" : "2h");
  const [given, setReason] = useState("");
  const placeholder = isById ? "known issue" : "maintenance";
  const reason = given.trim() || placeholder;
  const from = start || undefined;
  /** @param {Author} author */
  function send({ by, token, key }) {
    const optional = { duration: duration || undefined, receiver: receiver || undefined, from };
    return bot.silence({ covers, reason, is_reason_explicit: true, by, ...optional }, token, key);
  }
  const words = covers.map((entry) => (entry === "*" ? "--all" : shellQuoted(entry)));
  if (from) words.push("--from", shellQuoted(from));
  if (receiver) words.push("--receiver", shellQuoted(receiver));
  if (duration) words.push("--for", duration);
  words.push(shellQuoted(reason));
  const length = DURATIONS[/** @type {"2h"} */ (duration)];
  const command = `sudo canary-bot silence ${words.join(" ")}`;
  const options = Object.entries(DURATIONS).map(([key, label]) => {
    return html`<option value=${key}>${label}</option>`;
  });
  return html`<section id="silence" class="card silence">
    <h2>${title}</h2>
    <p id="silence-scope">${scope}</p>
    <${OperatorForm} action=${duration ? `Silence for ${length}` : "Acknowledge"} send=${send}
      command=${covers.length ? command : ""} onClose=${onClose}>
      ${children}
      <label>Duration
        <select id="silence-for" value=${duration}
          onChange=${(/** @type {Event} */ event) => setDuration(valueOf(event))}>
          ${isById && html`<option value="">Until the fault is over</option>`}
          ${options}
        </select>
      </label>
      <label>Reason (optional)
        <input id="silence-reason" maxlength="200" placeholder=${placeholder} autocomplete="off"
          value=${given} onInput=${(/** @type {Event} */ event) => setReason(valueOf(event))} />
      </label>
      <p id="silence-period" class="small">${describePeriod(start, duration, follower.now)}</p>
    <//>
  </section>`;
}

/**
 * @param {string} start
 * @param {string} duration
 * @param {number} now
 */
function describePeriod(start, duration, now) {
  if (!duration) return "It lasts at most 7 days, and never covers the next outage.";
  const from = Date.parse(start) || now;
  const until = from + parseInt(duration) * UNITS[/** @type {"h"} */ (duration.at(-1))];
  /** @param {number} time */
  const utc = (time) => `${date(time)} ${hourAndMinute(time)} UTC`;
  if (!start) return `From now until ${utc(until)}.`;
  const local = new Date(from).toLocaleString(undefined, { dateStyle: "full", timeStyle: "short" });
  return `From ${utc(from)} (${local} your time) until ${utc(until)}.`;
}

/** @param {{ silence: Silence, onClose: () => void }} props */
export function EndSilence({ silence: { id }, onClose }) {
  const { bot } = usePage();
  /** @param {Author} author */
  const send = ({ by, token, key }) =>
    bot.endSilence(id, by, token, key).catch((problem) => {
      // It's over already, perhaps through an earlier attempt whose response was lost.
      if (problem.status === 404) return null;
      throw problem;
    });
  return html`<p>Anything that's still failing will alert once the silence ends.</p>
    <${OperatorForm} action="End silence" send=${send} command="sudo canary-bot silence end ${id}"
      onClose=${onClose} />`;
}
