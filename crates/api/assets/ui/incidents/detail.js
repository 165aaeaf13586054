// One incident, during the fault and after it.

import { SilenceIncident } from "../alerts/silence-form.js";
import { useAction } from "../data/action.js";
import { HISTORY, LIVE } from "../data/loader.js";
import { MAIN } from "../data/networks.js";
import { useQuery } from "../data/query.js";
import { during, spanTo } from "../data/timeline.js";
import { Board } from "../matrix/board.js";
import { SelectionPanel } from "../matrix/panels.js";
import { Badge, Link, Loading, Severity, Time, ViewHeader } from "../shared/basics.js";
import { Charts } from "../shared/charts.js";
import { save } from "../shared/dom.js";
import { count, date, lengthOf } from "../shared/format.js";
import { html, useClock, useEffect, usePage, useRef, useState, valueOf } from "../shared/html.js";
import { Evidence, Location, NextStep } from "./evidence.js";
import { IncidentTimeline } from "./timeline.js";

/** @import { Incident, IncidentChart, IncidentRecord } from "../types.js" */

/** The last notifications follow a few minutes after the end. Then little changes any more. */
const SETTLED_AFTER = 600_000;

/**
 * The API path of an incident, or of one of its parts. The time tells its recurrences apart.
 * @param {string} id
 * @param {?string} time
 * @param {Record<string, string>} [parameters]
 */
function pathOf(id, time, part = "", parameters = {}) {
  const query = new URLSearchParams(parameters);
  if (time) query.set("time", time);
  return `incidents/${encodeURIComponent(id)}${part}?${query}`;
}

export function IncidentView() {
  const { address, follower } = usePage();
  const closedAt = useRef(NaN);
  const every = follower.now - closedAt.current > SETTLED_AFTER ? HISTORY : LIVE;
  const path = pathOf(address.incident ?? "", address.time);
  const what = "the incident";
  /** @type {{ data: ?IncidentRecord, problem: string }} */
  const { data: record, problem } = useQuery(path, { key: "incident", what, every, network: null });
  closedAt.current = Date.parse(record?.incident.closed_at ?? "");
  if (record) return html`<${Details} record=${record} />`;
  return html`<div id="incident-head">
    <${ViewHeader} title=${problem ? "This incident can't be shown" : "Incident"} />
    <${Loading} problem=${problem} />
  </div>`;
}

/** @param {{ record: IncidentRecord }} props */
function Details({ record }) {
  const { address, bot, shown } = usePage();
  const { incident, charts, network = null } = record;
  const [isSilencing, setSilencing] = useState(false);
  const chosen = Math.max(0, charts.findIndex(({ target }) => target === address.service));
  useMeshOfIncident(record);

  const subject = charts[chosen];
  const isOnNetwork = bot.network === network;
  /** @type {Record<string, string>} */
  const service = incident.services && subject ? { target: subject.target } : {};
  const latest = record.occurrences?.at(-1)?.since ?? incident.since;
  const hasChart = subject && isOnNetwork;
  const path = hasChart ? pathOf(incident.id, latest, "/chart", service) : null;
  /** @type {{ data: ?IncidentChart, problem: string }} */
  const chart = useQuery(path, { key: "lines", what: "the charts", every: HISTORY });
  const canSilence = !incident.closed_at && !incident.planned && record.silence_covers.length > 0;
  const hasMatrix = incident.pairs.sources.length > 0 && isOnNetwork;
  return html`<${Heading} record=${record}>
      ${canSilence && html`<button type="button" class="primary" data-key="silence"
        aria-expanded=${isSilencing} onClick=${() => setSilencing(!isSilencing)}>
        Acknowledge
      </button>`}
      ${isOnNetwork && html`<${ExportButton} incident=${incident} />`}
    <//>
    ${canSilence && isSilencing && html`<${SilenceIncident} record=${record}
      onClose=${() => setSilencing(false)} />`}
    <div class="columns side-first">
      <div class="stack">
        ${path && html`<div id="incident-charts" class="card charts">
          <${ChartHeader} record=${record} chosen=${chosen} />
          <${Charts} query=${chart} metrics=${chart.data?.metrics} note=${sampleNote(chart.data)} />
        </div>`}
        <${Evidence} incident=${incident} />
        ${hasMatrix && Boolean(shown.at) === Boolean(incident.closed_at) && html`<${Matrix} />`}
      </div>
      <div class="stack">
        <${SelectionPanel} />
        <${NextStep} record=${record} />
        <${Location} record=${record} chart=${chart.data} />
        <${IncidentTimeline} record=${record} />
      </div>
    </div>`;
}

/**
 * Points the matrix at the incident's network and, once it's over, at its time.
 * @param {IncidentRecord} record
 */
function useMeshOfIncident({ incident, network, occurrences }) {
  const { address, follower } = usePage();
  const isPast = Boolean(incident.closed_at) && incident.pairs.sources.length > 0;
  const hasNetworks = follower.known.main?.verdict.networks?.length;
  const wanted = network ?? (hasNetworks ? MAIN : address.network);
  const isShown = isPast === (address.at !== null) && wanted === address.network;
  useEffect(() => {
    const since = occurrences?.at(-1)?.since ?? incident.since;
    const at = isPast ? during({ ...incident, since }, follower.now) : null;
    if (!isShown) address.show({ at, network: wanted }, { replace: true });
  }, [isShown]);
}

/** @param {{ record: IncidentRecord, children: unknown }} props */
function Heading({ record: { incident, began_silenced: isPlanned }, children }) {
  const { now } = usePage().follower;
  useClock();
  const { since, closed_at: until, planned } = incident;
  const length = lengthOf(incident, now);
  const period = until
    ? html`From <${Time} at=${since} /> to <${Time} at=${until} /> (${length}).`
    : html`Started at <${Time} at=${since} />, ${length} ago.`;
  const silence = planned && ` ${isPlanned ? "Planned maintenance" : "Silenced"}: ${planned}.`;
  return html`<div id="incident-head">
    <p class="buttons">
      <${Severity} incident=${incident} />
      ${planned && html`<${Badge} tone="silenced">Silenced<//>`}
      <span class="small">Incident ${incident.id}</span>
    </p>
    <${ViewHeader} title=${incident.headline} about=${[period, silence]}>${children}<//>
  </div>`;
}

/** @param {{ incident: Incident }} props */
function ExportButton({ incident: { id, since } }) {
  const { bot } = usePage();
  const { run, isBusy, problem } = useAction();
  async function download() {
    const { signal } = new AbortController();
    const file = await bot.text(pathOf(id, since, "/export"), "text/html", signal, undefined);
    save(`incident-${date(since)}-${id}.html`, "text/html", file);
  }
  return html`<button id="export" type="button" disabled=${isBusy} onClick=${() => run(download)}
      title="Download a file that you can send to a provider">
      ${isBusy ? "Exporting…" : "Export"}
    </button>
    ${problem && html`<span class="error" role="alert">${problem}</span>`}`;
}

/** @param {{ record: IncidentRecord, chosen: number }} props */
function ChartHeader({ record: { charts, incident }, chosen }) {
  const { address, follower } = usePage();
  const { source = null, target, title } = charts[chosen];
  const range = spanTo(Date.parse(incident.since), follower.now);
  /** @param {Event} event */
  const onChange = (event) => address.show({ service: charts[Number(valueOf(event))].target });
  return html`<div class="head">
    <h2>Measurements</h2>
    ${charts.length > 1 && html`<select aria-label="Service" value=${chosen} onChange=${onChange}>
      ${charts.map((chart, index) => html`<option value=${index}>${chart.title}</option>`)}
    </select>`}
    <${Link} to=${address.ofChart(source, target, range)} class="small">History of ${title}<//>
  </div>`;
}

/** @param {?IncidentChart} chart */
const sampleNote = (chart) =>
  chart && chart.paths > 1 ? `Each line combines ${count(chart.paths, "affected path")}.` : "";

function Matrix() {
  const { at } = usePage().shown;
  return html`${at && html`<p class="small">The matrix shows the mesh at <${Time} at=${at} />.</p>`}
    <${Board} />`;
}
