// The forms that create and end a silence.

import { targetOf } from "../data/checks.js";
import { list, messageOf } from "../shared/format.js";
import { html, useEffect, useElement, usePage, useState, valueOf } from "../shared/html.js";

/**
 * @import { Child, IncidentRecord, Known, Silence } from "../types.js"
 * @typedef {{ by: string, token: string }} Author
 */

const DURATIONS = {
  "30m": "30 minutes",
  "2h": "2 hours",
  "8h": "8 hours",
  "1d": "1 day",
  "3d": "3 days",
  "7d": "7 days",
};
const NAME_KEY = "canary-name";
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
export function SilenceIncident({ record: { incident, silence_covers: covers }, onClose }) {
  const { known } = usePage().follower;
  // If the incident turns critical while the form is open, the text follows.
  const isWarning = incident.severity === "warning";
  const what = list(covers.map((entry) => spellOut(entry, known)), NAMES_MAX);
  const scope = html`This mutes <b>${isWarning ? "warnings" : "all alerts"}</b> about${" "}
    <b><bdi>${what}</bdi></b>, including new ones.${" "}
    ${isWarning ? "An outage there will still page." : "Another outage there won't page."}`;
  return html`<${SilenceForm} title="Silence alerts" covers=${[incident.id]} scope=${scope}
    onClose=${onClose} />`;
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
    start=${start.trim()} onClose=${onClose}>
    <label>Nodes, labels or services
      <input id="silence-covers" list="silence-choices" required autocomplete="off" value=${text}
        autocapitalize="off" onInput=${(/** @type {Event} */ event) => setText(valueOf(event))} />
    </label>
    <datalist id="silence-choices">${choices.map((of) => html`<option value=${of} />`)}</datalist>
    <label>Start (UTC)
      <input id="silence-start" placeholder="now, or tomorrow 06:00" autocomplete="off"
        value=${start} onInput=${(/** @type {Event} */ event) => setStart(valueOf(event))} />
    </label>
  <//>`;
}

/**
 * @param {object} props
 * @param {string} props.title
 * @param {string[]} props.covers
 * @param {Child} props.scope Says what will be muted.
 * @param {string} [props.start]
 * @param {() => void} props.onClose
 * @param {Child} [props.children] More fields.
 */
function SilenceForm({ title, covers, scope, start = "", onClose, children }) {
  const { bot, follower } = usePage();
  const [duration, setDuration] = useState("2h");
  const [given, setReason] = useState("");
  const placeholder = children ? "maintenance" : "known issue";
  const reason = given.trim() || placeholder;
  const from = start && start !== "now" ? start : undefined;
  /** @param {Author} author */
  async function send({ by, token }) {
    const silence = await bot.silence({ covers, reason, duration, from, by }, token);
    const others = follower.known.silences.filter(({ id }) => id !== silence.id);
    follower.known.silences = [...others, silence];
  }
  const words = covers.map((entry) => (entry === "*" ? "--all" : shellQuoted(entry)));
  if (from) words.push("--from", shellQuoted(from));
  words.push("--for", duration, shellQuoted(reason));
  const command = `sudo canary-bot silence ${words.join(" ")}`;
  const options = Object.entries(DURATIONS).map(([key, label]) => {
    return html`<option value=${key}>${label}</option>`;
  });
  return html`<section id="silence" class="card silence">
    <h2>${title}</h2>
    <p id="silence-scope">${scope}</p>
    <${OperatorForm} action="Silence for ${DURATIONS[/** @type {"2h"} */ (duration)]}" send=${send}
      command=${covers.length ? command : ""} onClose=${onClose}>
      ${children}
      <label>Duration
        <select id="silence-for" value=${duration}
          onChange=${(/** @type {Event} */ event) => setDuration(valueOf(event))}>
          ${options}
        </select>
      </label>
      <label>Reason (optional)
        <input id="silence-reason" maxlength="200" placeholder=${placeholder} autocomplete="off"
          value=${given} onInput=${(/** @type {Event} */ event) => setReason(valueOf(event))} />
      </label>
    <//>
  </section>`;
}

/** @param {{ silence: Silence, onClose: () => void }} props */
export function EndSilence({ silence: { id }, onClose }) {
  const { bot, follower } = usePage();
  /** @param {Author} author */
  async function send({ by, token }) {
    await bot.endSilence(id, by, token);
    follower.known.silences = follower.known.silences.filter((other) => other.id !== id);
  }
  return html`<p>Anything that's still failing will alert once the silence ends.</p>
    <${OperatorForm} action="End silence" send=${send} command="sudo canary-bot silence end ${id}"
      onClose=${onClose} />`;
}

/**
 * A form for a change that records its author and needs an operator token.
 * @param {object} props
 * @param {string} props.action
 * @param {(author: Author) => Promise<unknown>} props.send
 * @param {string} props.command The same change in a terminal.
 * @param {() => void} props.onClose
 * @param {Child} [props.children]
 */
function OperatorForm({ action, send, command, onClose, children }) {
  const page = usePage();
  const { bot, follower } = page;
  const { isOperator, verdict } = follower.known;
  const form = useElement();
  const [by, setBy] = useState(() => localStorage.getItem(NAME_KEY) ?? "");
  const [state, setState] = useState({ isBusy: false, problem: "" });
  useEffect(() => {
    /** @type {HTMLElement} */ (form.current.querySelector("input, select")).focus();
  }, []);

  /** @param {SubmitEvent} event */
  async function onSubmit(event) {
    event.preventDefault();
    const typed = new FormData(/** @type {HTMLFormElement} */ (form.current)).get("token");
    const token = typed === null ? bot.token : String(typed).trim();
    setState({ isBusy: true, problem: "" });
    try {
      await send({ by: by.trim(), token });
    } catch (error) {
      return setState({ isBusy: false, problem: explain(error, verdict.node) });
    }
    localStorage.setItem(NAME_KEY, by.trim());
    // This only keeps it for the current tab.
    bot.token = token;
    follower.askForEvents();
    page.render();
    return onClose();
  }

  return html`<form ref=${form} onSubmit=${onSubmit}>
    <div class="fields">
      ${children}
      <label>Your name
        <input id="silence-by" required maxlength="80" pattern=".*\\S.*"
          autocomplete="name" value=${by}
          onInput=${(/** @type {Event} */ event) => setBy(valueOf(event))} />
      </label>
      ${!isOperator && html`<label>Operator token
        <input id="silence-token" name="token" type="password" required pattern=" *[!-~]+ *"
          autocomplete="current-password" />
      </label>`}
    </div>
    <p id="silence-note" class="error" role="alert">${state.problem}</p>
    <p class="buttons">
      <button id="silence-send" type="submit" class="primary" disabled=${state.isBusy}>
        ${state.isBusy ? "Sending…" : action}
      </button>
      <button type="button" onClick=${onClose}>Cancel</button>
    </p>
    ${!isOperator && html`<${TokenHelp} node=${verdict.node} command=${command} />`}
  </form>`;
}

/** @param {{ node: string, command: string }} props */
function TokenHelp({ node, command }) {
  return html`<p class="small">
      Use your team's on-call token, or the one in${" "}
      <code>/etc/canary-bot/operator-token</code> on${" "}
      <bdi id="silence-host">${node}</bdi>. It's only kept until you close this tab.
      ${command && " Without a token, run this on any host:"}
    </p>
    ${command && html`<pre><code id="silence-command">${command}</code></pre>`}`;
}

/**
 * @param {unknown} error
 * @param {string} node
 */
function explain(error, node) {
  const { kind, detail } = /** @type {{ kind?: string, detail?: string }} */ (error);
  if (kind !== "token" || !detail) return messageOf(error);
  return `Nothing was changed. ${node} didn't accept this as an operator token: ${detail}.`;
}
