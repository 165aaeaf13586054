// A row of bars, one for each hour or day of a report.

import { html } from "./html.js";

/** @import { Bar } from "../types.js" */

const STATES = {
  up: "Up",
  degraded: "Degraded",
  down: "Down for a minute or more",
  partial: "Little data",
  none: "No data",
};

/** @param {{ bars: Bar[] }} props */
export function Bars({ bars }) {
  const troubled = bars.filter(({ state }) => state === "down" || state === "degraded");
  const hasData = bars.some(({ state }) => state !== "none");
  const label = troubled.map(({ text }) => text).join("; ") || (hasData ? "No outages" : "No data");
  return html`<div class="bars" role="img" aria-label=${label}>
    ${bars.map(({ state, text }) => html`<i class=${state} title=${text}></i>`)}
  </div>`;
}

export function BarLegend() {
  const entries = Object.entries(STATES).map(
    ([state, label]) => html`<span><span class="bars"><i class=${state}></i></span>${label}</span>`,
  );
  return html`<div class="legend">${entries}</div>`;
}
