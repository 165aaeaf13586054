// Which service checks are up?

import { failureOf, hasHistory, isFailed, nameOf, statusOf, targetOf } from "../data/checks.js";
import { lastDays, useReport } from "../data/report.js";
import { BarLegend, Bars } from "../shared/bars.js";
import { Badge, Choice, Empty, Link, Loading, matches, Scroll } from "../shared/basics.js";
import { Search, Table, useShowMore, ViewHeader } from "../shared/basics.js";
import { count, duration, grouped, millis } from "../shared/format.js";
import { html, usePage, useState } from "../shared/html.js";

/**
 * @import { ReportState } from "../data/report.js"
 * @import { Check, CheckResult, Report, ReportRow } from "../types.js"
 */

/** @type {Record<string, { label: string }>} */
const PERIODS = {
  "1d": { label: "24 hours" },
  "7d": { label: "7 days" },
  "30d": { label: "30 days" },
};
const LAYOUTS = { list: { label: "List" }, nodes: { label: "By node" } };
const TONES = ["critical", "warning", "unknown", "ok"];
const NUMBERS = [">Availability", ">Response time", ">Working from"];
const ROWS = 200;
/** The bars are loaded again this often. */
const REFRESH = 60_000;
/** Each node may have its own gateway, so the table by node could get very wide. */
const COLUMNS_MAX = 32;
const EXAMPLE = "sudo canary-bot config add --check 'https://shop.example.com/health#name=shop'";

export function ServicesView() {
  const { address, follower } = usePage();
  const [layout, setLayout] = useState("list");
  const { checks } = follower.known;
  const period = address.period && Object.hasOwn(PERIODS, address.period) ? address.period : "1d";
  const found = sorted(checks ?? []).filter((check) => {
    const texts = [nameOf(check), check.check, statusOf(check).label, ...labelsOf(check)];
    return matches(address.search, texts);
  });
  const [listed, more] = useShowMore(found, ROWS);
  const days = period === "1d" ? "from=-1d" : lastDays(parseInt(period), follower.now);
  const version = address.paused ? 0 : Math.floor(follower.now / REFRESH);
  const report = useReport(checks?.length ? `target=all+services&${days}` : null, version);
  if (!checks?.length) {
    return html`<${ViewHeader} title="Services" />
      <div id="checks" class="card">${checks ? html`<${NoChecks} />` : html`<${Loading} />`}</div>`;
  }

  const up = checks.filter((check) => statusOf(check).tone === "ok").length;
  const list = html`<${Table} headings=${["Status", "Service", "History", ...NUMBERS]} isStacked>
      ${listed.map((check) => html`<${Row} key=${check.check} check=${check} report=${report} />`)}
    <//>
    ${more}<${BarLegend} />`;
  const byNode = html`<${ByNode} checks=${found.slice(0, COLUMNS_MAX)} />`;
  const table = layout === "list" ? list : byNode;
  return html`<${ViewHeader} title="Services"
      about="${grouped(up)} of ${count(checks.length, "check")} passing.">
      <${Search} label="Search services" />
      <${Choice} id="layouts" label="Layout" options=${LAYOUTS} chosen=${layout}
        onChoose=${setLayout} />
      <${Choice} id="periods" label="Period" options=${PERIODS} chosen=${period}
        onChoose=${(/** @type {string} */ key) => address.show({ period: key })} />
    <//>
    <div id="checks" class="card">
      ${found.length ? table : html`<${Empty}>No services match your search.<//>`}
    </div>`;
}

/**
 * Problems first, then the checks that have a name.
 * @param {Check[]} checks
 */
function sorted(checks) {
  /** @param {Check} check */
  const rank = (check) => 2 * TONES.indexOf(statusOf(check).tone) + Number(!check.name);
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  return [...checks].sort((a, b) => rank(a) - rank(b) || compare(nameOf(a), nameOf(b)));
}

/**
 * Such as `team=dba`.
 * @param {Check} check
 */
const labelsOf = ({ labels = {} }) => Object.entries(labels).map((label) => label.join("="));

function NoChecks() {
  return html`<p>
      There are no service checks yet. A check tests anything that doesn't run a bot, such as a URL,
      a database port or a DNS server. To add one, run this on each host that should test it:
    </p>
    <pre><code>${EXAMPLE}</code></pre>`;
}

/** @param {{ check: Check }} props */
function ServiceName({ check }) {
  const { address, follower } = usePage();
  const to = { ...address.ofChart(null, targetOf(check, follower.known)), network: null };
  const about = [...(check.name ? [check.check] : []), ...labelsOf(check)].join(" · ");
  return html`<${Link} to=${to}><b>${nameOf(check)}</b><//>
    ${about && html`<div class="small">${about}</div>`}`;
}

/**
 * A check's row in a report. A report follows a check by its name if its address has changed.
 * @param {Check} check
 * @param {?Report} data
 */
function rowOf({ check, name }, data) {
  const services = data?.report.services ?? [];
  const named = services.filter((service) => service.target === name);
  const texts = [check, `${check}#name=${name}`];
  const exact = services.find((service) => texts.includes(service.check));
  const service = exact ?? (named.length === 1 ? named[0] : undefined);
  return service && data?.words.services[services.indexOf(service)];
}

/** @param {{ check: Check, row?: ReportRow, report: ReportState }} props */
function History({ check, row, report: { data, problem } }) {
  if (row) return html`<${Bars} bars=${row.bars} />`;
  if (!hasHistory(check)) {
    return html`<span class="small">Not recorded for this kind of check</span>`;
  }
  if (problem) return html`<span class="small">Couldn't load the history. ${problem}</span>`;
  return html`<div class="bars-pending small">
    ${data ? "No data yet" : html`<progress aria-label="Loading the history"></progress>`}
  </div>`;
}

/** @param {{ check: Check, report: ReportState }} props */
function Row({ check, report }) {
  const row = rowOf(check, report.data);
  const { tone, label, detail } = statusOf(check);
  const working = check.results.filter((result) => !isFailed(result)).length;
  return html`<tr>
    <td class="status"><${Badge} tone=${tone}>${label}<//></td>
    <td class="main">
      <${ServiceName} check=${check} />
      ${detail && html`<div class="small ${tone === "ok" ? "" : tone}">${detail}</div>`}
    </td>
    <td class="history"><${History} check=${check} row=${row} report=${report} /></td>
    <td class="number" data-label="Availability">
      ${row?.availability ?? "–"}${row?.planned && html`<div class="small">${row.planned}</div>`}
    </td>
    <td class="number" data-label="Response time">
      ${duration(check.total_seconds ?? check.rtt_seconds)}
    </td>
    <td class="number" data-label="Working from">
      ${working} of ${count(check.results.length, "node")}
    </td>
  </tr>`;
}

/**
 * Every node's result for every check.
 * @param {{ checks: Check[] }} props
 */
function ByNode({ checks }) {
  /** @type {Map<string, CheckResult[]>} */
  const nodes = new Map();
  checks.forEach(({ results }, column) => {
    for (const result of results) {
      const row = nodes.get(result.node) ?? [];
      row[column] = result;
      nodes.set(result.node, row);
    }
  });
  /** @param {CheckResult[]} results */
  const failures = (results) => results.filter(isFailed).length;
  const all = [...nodes];
  all.sort((a, b) => failures(b[1]) - failures(a[1]) || a[0].localeCompare(b[0]));
  const [listed, more] = useShowMore(all, ROWS);

  /** @type {(check: Check, result?: CheckResult) => object} */
  function cell(check, result) {
    if (!result) return html`<td class="number dim">·</td>`;
    if (isFailed(result)) return html`<td class="number critical">${failureOf(check, result)}</td>`;
    const seconds = result.total_seconds ?? result.rtt_seconds;
    return html`<td class="number">${seconds === null ? "ok" : millis(seconds)}</td>`;
  }
  const rows = listed.map(
    ([node, results]) => html`<tr>
      <th scope="row">${node}</th>${checks.map((check, column) => cell(check, results[column]))}
    </tr>`,
  );
  return html`<${Scroll} label="Results by node">
      <${Table} headings=${["Node", ...checks.map((check) => `>${nameOf(check)}`)]}>${rows}<//>
    <//>
    ${more}
    <p class="small">Response times in ms. A dot means that the node isn't running that check.</p>`;
}
