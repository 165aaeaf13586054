// What the colours and letters in the matrix mean.

import { value as withUnit } from "../shared/format.js";
import { html } from "../shared/html.js";
import { Colours } from "./colours.js";
import { shorten } from "./names.js";
import { letterOf } from "./paint.js";

/** @type {Record<string, string>} */
const FAILURES = {
  dns: "DNS error",
  tls: "TLS error",
  identity: "Wrong node",
  local: "Local error",
  open: "Open, but forbidden",
};

/** @param {{ type: string, sign?: string, children: unknown }} props */
const Entry = ({ type, sign, children }) =>
  html`<span><i class="swatch ${type}" aria-hidden="true">${sign}</i>${children}</span>`;

/** @param {{ view: any }} props */
export function Legend({ view }) {
  /** @type {import("../types.js").Matrix} */
  const matrix = view.matrix;
  const failures = matrix.failures().map((failure) => {
    const sign = letterOf({ tone: "failed", failure });
    const label = FAILURES[failure] ?? `Failing (${failure})`;
    return html`<${Entry} type="failed" sign=${sign}>${label}<//>`;
  });
  const hasNames = view.kind !== "wrapped";
  return html`<div id="legend" class="legend">
    ${view.isChange ? html`<${Tones} matrix=${matrix} />` : html`<${Scale} view=${view} />`}
    ${failures.length ? failures : html`<${Entry} type="failed">Failing<//>`}
    <${Entry} type="unmeasured">No data<//>
    ${hasNames && matrix.hasRules && html`<${Entry} type="excluded" sign="·">Not required<//>
      <${Entry} type="excluded" sign="×">Forbidden<//>`}
    ${hasNames && html`<${NameNotes} entries=${[...view.rows, ...view.columns]} />`}
  </div>`;
}

/** @param {{ matrix: import("../types.js").Matrix }} props */
function Tones({ matrix }) {
  return html`<${Entry} type=${matrix.hasRules ? "working" : "calm"}>Normal<//>
    <${Entry} type="slower">Above baseline<//>
    <${Entry} type="slowest">4× baseline<//>
    <${Entry} type="lossy" sign="↓">Packet loss or interruptions<//>`;
}

/** @param {{ view: any }} props */
function Scale({ view }) {
  const ends = new Colours(false).fit(view.unit, view.values());
  const [low, high] = ends.map((end) => withUnit(end, view.unit));
  return html`<span>${low}<i class="swatch scale" aria-hidden="true"></i>${high}</span>`;
}

/** @param {{ entries: { label: string, mark: ?string }[] }} props */
function NameNotes({ entries }) {
  const marks = new Set(entries.map(({ mark }) => mark?.trim()));
  const { before, after } = shorten(entries.map(({ label }) => label));
  const omitted = [before && `“${before}” at the start`, after && `“${after}” at the end`];
  return html`${marks.has("†") && html`<span>† Unreachable node</span>`}
    ${marks.has("!") && html`<span>! Too busy to measure reliably</span>`}
    ${(before || after) && html`<span>Names omit ${omitted.filter(Boolean).join(" and ")}</span>`}`;
}
