// One service: its state on each node, its charts and its incidents.

import { failureOf, findCheck, hasHistory, isFailed, nameOf, statusOf } from "../data/checks.js";
import { Trend } from "../paths/trend.js";
import { Badge, Card, Facts, Link, Table, Time } from "../shared/basics.js";
import { useShowMore, ViewHeader } from "../shared/basics.js";
import { RangeChoice } from "../shared/charts.js";
import { duration } from "../shared/format.js";
import { html, usePage } from "../shared/html.js";

/** @import { Check } from "../types.js" */

const ROWS = 20;

export function ServiceView() {
  const { address, follower } = usePage();
  const target = address.target ?? "";
  // A check that has been removed still has its history.
  const check = findCheck(target, follower.known);
  const hasCharts = !check || hasHistory(check);
  const toAlerts = { ...address.ofTab("alerts"), between: target };
  const title = check ? nameOf(check) : target;
  return html`<${ViewHeader} title=${title} about=${check?.name && check.check}>
      ${hasCharts && html`<${RangeChoice} />`}
      ${check && html`<${Link} to=${toAlerts} class="button">Silence<//>`}
    <//>
    <div class="columns side-first">
      <div class="stack">
        ${hasCharts && html`<${Trend} source=${address.source} target=${target} />`}
      </div>
      <div class="stack">${check && html`<${LiveState} check=${check} />`}</div>
    </div>`;
}

/** @param {{ check: Check }} props */
function LiveState({ check }) {
  const { address } = usePage();
  const { tone, label, detail } = statusOf(check);
  const expires = check.certificate_expires_at;
  const facts = [
    ["Status", html`<${Badge} tone=${tone}>${label}<//> ${detail}`],
    ["Response time", duration(check.total_seconds ?? check.rtt_seconds)],
    ["Certificate", expires && html`expires <${Time} at=${expires} />`],
  ];
  const [listed, more] = useShowMore(check.results, ROWS);
  const rows = listed.map((result) => {
    const isChosen = result.node === address.source;
    const to = { source: isChosen ? null : result.node };
    const time = duration(result.total_seconds ?? result.rtt_seconds);
    return html`<tr key=${result.node}>
      <td class="name"><${Link} to=${to} isCurrent=${isChosen}>${result.node}<//></td>
      ${isFailed(result)
        ? html`<td class="number critical">${failureOf(check, result)}</td>`
        : html`<td class="number">${time}</td>`}
    </tr>`;
  });
  return html`<${Card} id="service" title="Now">
    <${Facts} rows=${facts} />
    <${Table} headings=${["Checked from", ">Result"]}>${rows}<//>
    ${more}
    ${hasHistory(check) && html`<p class="small">
      Select a node to chart its results, and to see whether the network was at fault.
    </p>`}
  <//>`;
}
