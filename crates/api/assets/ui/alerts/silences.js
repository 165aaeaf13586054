// The list of silences, and the banner that other views show while one is active.

import { Badge, Card, Empty, Link, Loading, Time } from "../shared/basics.js";
import { list } from "../shared/format.js";
import { html, usePage, useState } from "../shared/html.js";
import { EndSilence, NewSilence } from "./silence-form.js";

/** @import { Known, Silence } from "../types.js" */

const NAMES_MAX = 8;
/** More lines would push the verdict off a wall screen. */
const BANNER_LINES_MAX = 3;

/**
 * The active and the scheduled ones.
 * @param {Known} known
 */
export const silencesOf = ({ silences }) =>
  silences?.silences.filter(({ state }) => state !== "ended") ?? [];

/**
 * The entries of a silence that still let critical alerts through.
 * @param {Silence} silence
 */
const warningsOnly = ({ covers, severity_limits: limits = {} }) =>
  covers.filter((entry) => limits[entry] === "warning");

/**
 * Such as `db from web-1 (warnings only)`.
 * @param {Silence} silence
 */
function acknowledged({ covers, from_nodes: sources = {}, severity_limits: limits = {} }) {
  const parts = covers.map((entry) => {
    const from = Object.hasOwn(sources, entry) ? ` from ${list(sources[entry], NAMES_MAX)}` : "";
    return `${entry}${from}${limits[entry] === "warning" ? " (warnings only)" : ""}`;
  });
  return list(parts, NAMES_MAX);
}

/** @param {{ silence: Silence }} props */
function Until({ silence: { until, ends_at_recovery: endsAtRecovery } }) {
  return endsAtRecovery ? "until the fault is over" : html`until <${Time} at=${until} />`;
}

/** @param {{ silence: Silence }} props */
function BannerLine({ silence }) {
  const { by, reason, is_acknowledgement: isAcknowledgement } = silence;
  const head = isAcknowledgement
    ? html`<bdi>${by}</bdi> has acknowledged <bdi>${acknowledged(silence)}</bdi>`
    : html`<bdi>${scopeOf(silence)}</bdi> are silenced`;
  return html`<p>
    <b>${head}</b> <${Until} silence=${silence} />${": "}<bdi>${reason}</bdi>${" "}
    ${!isAcknowledgement && html`<span class="dim">(<bdi>${by}</bdi>)</span>`}
  </p>`;
}

/**
 * Such as `All alerts about db-1`.
 * @param {Silence} silence
 */
function scopeOf(silence) {
  if (silence.is_acknowledgement) return `Acknowledged: ${acknowledged(silence)}`;
  if (silence.covers.includes("*")) return "All alerts in the mesh";
  const warnings = warningsOnly(silence);
  const full = silence.covers.filter((entry) => !warnings.includes(entry));
  const all = `All alerts about ${list(full, NAMES_MAX)}`;
  if (!warnings.length) return all;
  const about = `about ${list(warnings, NAMES_MAX)}`;
  return full.length ? `${all}, and warnings ${about}` : `Warnings ${about}`;
}

export function SilenceBanner() {
  const { address, follower } = usePage();
  const active = silencesOf(follower.known).filter(({ state }) => state === "active");
  if (!active.length) return null;
  const shown = active.slice(0, BANNER_LINES_MAX);
  const lines = shown.map((silence) => html`<${BannerLine} silence=${silence} />`);
  const more = active.length - lines.length;
  return html`<div id="silences" class="banner">
    <div>${lines}${more > 0 && html`<p class="dim">and ${more} more</p>`}</div>
    <${Link} to=${address.ofTab("alerts")}>Manage silences<//>
  </div>`;
}

export function Silences() {
  const { address, follower } = usePage();
  const silences = silencesOf(follower.known);
  const problem = follower.problemOf("silences");
  const isKnown = follower.known.silences !== null && !problem;
  // The Silence buttons of nodes and services link here with their name.
  const [isCreating, setCreating] = useState(address.between !== "");
  const button = html`<button id="new-silence" type="button" onClick=${() => setCreating(true)}>
    New silence
  </button>`;
  function close() {
    setCreating(false);
    address.show({ between: "" }, { replace: true });
  }
  return html`${isCreating && html`<${NewSilence} initial=${address.between} onClose=${close} />`}
    <${Card} id="silence-list" title="Silences" tools=${!isCreating && button}>
      ${silences.length
        ? html`<ul class="entries divided">
            ${silences.map((silence) => html`<${Entry} key=${silence.id} silence=${silence} />`)}
          </ul>`
        : isKnown && html`<${Empty}>Nothing is silenced.<//>`}
      ${!isKnown && html`<${Loading} problem=${problem} />`}
    <//>`;
}

/** @param {{ silence: Silence }} props */
function Entry({ silence }) {
  const [isEnding, setEnding] = useState(false);
  const { id, state, from, reason, by, every } = silence;
  const isActive = state === "active";
  const end = silence.ends_at_recovery
    ? html`<${Until} silence=${silence} />`
    : html`to <${Time} at=${silence.until} />`;
  return html`<li>
    <div class="head">
      <b><bdi>${scopeOf(silence)}</bdi></b>
      <${Badge} tone=${isActive ? "silenced" : "unknown"}>${isActive ? "Active" : "Scheduled"}<//>
    </div>
    <p><bdi>${reason}</bdi></p>
    <p class="small">
      From <${Time} at=${from} /> ${end}, set by <bdi>${by}</bdi>. ID: ${id}
    </p>
    ${every &&
    html`<p class="small">Repeats: <bdi>${every}</bdi>. Ending it only skips this one.</p>`}
    ${isEnding
      ? html`<${EndSilence} silence=${silence} onClose=${() => setEnding(false)} />`
      : html`<p><button type="button" data-key="end" onClick=${() => setEnding(true)}>
          End silence…
        </button></p>`}
  </li>`;
}
