// How good was the network last week, or last month?

import { fetchReport, lastDays, useReport } from "../data/report.js";
import { IncidentTable } from "../incidents/list.js";
import { BarLegend, Bars } from "../shared/bars.js";
import { Card, Empty, Facts, Loading, Table, Tile } from "../shared/basics.js";
import { useShowMore, ViewHeader } from "../shared/basics.js";
import { save } from "../shared/dom.js";
import { date, messageOf, percent, sentence } from "../shared/format.js";
import { html, useEffect, useMemo, usePage, useState, valueOf } from "../shared/html.js";
import { NetworkChoice } from "../shared/network-choice.js";

/** @import { Child, Report, ReportRow } from "../types.js" */

const MONTHS_OFFERED = 13;
/** Every node contributes to a report, so a larger mesh only runs one when asked. */
const AUTOMATIC_NODES_MAX = 50;
const ROWS = 25;
const FIGURES = [">Availability", ">Network latency", ">Packet loss"];

/**
 * The periods on offer, with their labels and queries. Days start at midnight UTC.
 * @param {number} now
 */
function periodsAt(now) {
  const week = lastDays(7, now);
  const periods = new Map([
    ["1d", { label: "Last 24 hours", query: "from=-1d" }],
    ["7d", { label: "Last 7 days", query: week }],
  ]);
  const today = new Date(now);
  for (let ago = 0; ago < MONTHS_OFFERED; ago++) {
    const first = new Date(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() - ago));
    const month = date(first.getTime()).slice(0, 7);
    const label = first.toLocaleString("en", { month: "long", year: "numeric", timeZone: "UTC" });
    periods.set(month, { label, query: `month=${month}` });
  }
  for (const key of ["this quarter", "last quarter", "this year", "last year"]) {
    const query = `${key.split(" ")[1]}=${encodeURIComponent(key)}`;
    periods.set(key, { label: sentence(key), query });
  }
  return periods;
}

export function ReportsView() {
  const { address, follower } = usePage();
  const periods = useMemo(() => periodsAt(follower.now), []);
  const key = address.period ?? "7d";
  // A link may name a month that's no longer on offer.
  const period = periods.get(key) ?? { label: key, query: `month=${encodeURIComponent(key)}` };
  const sides = new URLSearchParams();
  if (address.between) sides.set("source", address.between);
  if (address.and) sides.set("target", address.and);
  const query = [period.query, String(sides)].filter(Boolean).join("&");
  const isSmall = follower.known.verdict.nodes.known <= AUTOMATIC_NODES_MAX;
  const isWanted = address.period !== null || isSmall;
  const [version, setVersion] = useState(0);
  const { data, problem, progress } = useReport(isWanted ? query : null, version);

  const saveCsv = () => save(`report-${key}.csv`, "text/csv", data?.csv ?? "");
  /** @type {Child} */
  let content = html`<${Empty}>Choose a period, then run the report.<//>`;
  if (isWanted) content = problem ? html`<${Loading} problem=${problem} />` : progressBar(progress);
  return html`<${ViewHeader} title="Network report" about=${period.label}>
      <${NetworkChoice} />
      <button type="button" disabled=${!data} onClick=${saveCsv}>Download CSV</button>
      <${PrintButton} name=${key} query=${query} />
    <//>
    <${Filter} periods=${periods} chosen=${key} onRun=${() => setVersion(version + 1)} />
    <div id="report" class="view">
      ${data
        ? html`<${Results} data=${data} />`
        : html`<div class="card">${content}</div>`}
    </div>`;
}

/** @param {?number} share */
const progressBar = (share) => html`<p class="buttons" role="status">
  Reading the history… <progress aria-label="Progress" value=${share ?? 0}></progress>
</p>`;

/** @param {{ periods: Map<string, { label: string }>, chosen: string, onRun: () => void }} props */
function Filter({ periods, chosen, onRun }) {
  const { address, follower } = usePage();
  const [period, setPeriod] = useState(chosen);
  const [between, setBetween] = useState(address.between);
  const [and, setAnd] = useState(address.and);
  useEffect(() => {
    setPeriod(chosen);
    setBetween(address.between);
    setAnd(address.and);
  }, [chosen, address.between, address.and]);
  const nodes = follower.known.matrix?.nodes ?? [];
  const labels = nodes.flatMap((node) => Object.entries(node.labels).map((of) => of.join("=")));
  const sides = [...new Set([...labels.sort(), ...nodes.map(({ name }) => name)])];

  /** @param {SubmitEvent} event */
  function onSubmit(event) {
    event.preventDefault();
    onRun();
    address.show({ period, between: between.trim(), and: and.trim() });
  }
  /** @type {(id: string, label: string, value: string, set: (text: string) => void) => object} */
  const side = (id, label, value, set) => html`<label class="field">${label}
    <input id=${id} list="report-sides" size="12" placeholder="all nodes" autocomplete="off"
      value=${value} onInput=${(/** @type {Event} */ event) => set(valueOf(event))} />
  </label>`;
  return html`<form id="report-form" class="tools" onSubmit=${onSubmit}>
    <label class="field">Period
      <select id="report-period" value=${period}
        onChange=${(/** @type {Event} */ event) => setPeriod(valueOf(event))}>
        ${[...periods].map(([key, { label }]) => html`<option value=${key}>${label}</option>`)}
      </select>
    </label>
    ${side("report-source", "Between", between, setBetween)}
    ${side("report-target", "and", and, setAnd)}
    <datalist id="report-sides">${sides.map((value) => html`<option value=${value} />`)}</datalist>
    <button type="submit" class="primary">Run report</button>
  </form>`;
}

/** @param {{ name: string, query: string }} props */
function PrintButton({ name, query }) {
  const { bot } = usePage();
  const [progress, setProgress] = useState(/** @type {?number} */ (null));
  const [problem, setProblem] = useState("");
  async function onClick() {
    setProgress(0);
    setProblem("");
    try {
      const { signal } = new AbortController();
      const file = await fetchReport(bot, `${query}&printable=true`, signal, setProgress);
      save(`report-${name}.html`, "text/html", file.html);
    } catch (error) {
      setProblem(messageOf(error));
    }
    setProgress(null);
  }
  return html`<button id="report-print" type="button" disabled=${progress !== null}
      onClick=${onClick}>
      ${progress === null ? "Download for printing" : `Preparing… ${percent(progress)}`}
    </button>
    ${problem && html`<span class="error" role="alert">${problem}</span>`}`;
}

/** @param {{ data: Report }} props */
function Results({ data: { words, report } }) {
  const [zones, moreZones] = useShowMore(words.zones, ROWS);
  const [services, moreServices] = useShowMore(words.services, ROWS);
  const worstPath = words.trouble.filter(({ label }) => label === "worst path");
  const details = [...worstPath, ...words.figures].map((of) => [sentence(of.label), of.text]);
  const hasPaths = report.pairs > 0 || services.length === 0;
  const [conclusion, ...caveats] = words.sentences;
  return html`<p class="lead">${conclusion} <span class="small">${caveats.join(" ")}</span></p>
    <div class="tiles">${words.tiles.map((tile) => html`<${Tile} ...${tile} />`)}</div>
    ${hasPaths && html`<${Card} id="report-paths" title="Network">
      <${Table} headings=${["Paths", "History", ...FIGURES]} isStacked>
        ${[words.overall, ...zones].map((row) => html`<${Row} row=${row} />`)}
      <//>
      ${moreZones}<${BarLegend} />
      ${zones.length > 0 && html`<p class="small">
        The rows for zones leave out the time when a single host was unreachable.
      </p>`}
    <//>`}
    ${services.length > 0 && html`<${Card} id="report-services" title="Services">
      <${Table} headings=${["Service", "History", ...FIGURES]} isStacked>
        ${services.map((row) => html`<${Row} row=${row} />`)}
      <//>
      ${moreServices}
    <//>`}
    <${Card} id="report-incidents" title="Incidents">
      ${report.incidents.length
        ? html`<${IncidentTable} incidents=${report.incidents} />`
        : html`<${Empty}>No incidents were recorded.<//>`}
      ${report.incident_gaps.length > 0 && html`<p class="small">
        This node has no data for part of the period, so some incidents may be missing.
      </p>`}
    <//>
    <details class="card"><summary>All numbers</summary><${Facts} rows=${details} /></details>`;
}

/** @param {{ row: ReportRow }} props */
const Row = ({ row }) => html`<tr>
  <td class="main"><b><bdi>${row.name}</bdi></b></td>
  <td class="history"><${Bars} bars=${row.bars} /></td>
  <td class="number" data-label="Availability">
    ${row.availability}${row.planned && html`<div class="small">${row.planned}</div>`}
  </td>
  <td class="number" data-label="Network latency">${row.latency}</td>
  <td class="number" data-label="Packet loss">${row.loss}</td>
</tr>`;
