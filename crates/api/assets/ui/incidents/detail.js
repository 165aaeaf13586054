// One incident, during the fault and after it.

import { SilenceIncident } from "../alerts/silence-form.js";
import { MAIN } from "../data/networks.js";
import { useQuery } from "../data/query.js";
import { during, spanTo } from "../data/timeline.js";
import { Board } from "../matrix/board.js";
import { SelectionPanel } from "../matrix/panels.js";
import { Badge, Link, Loading, Severity, Time, ViewHeader } from "../shared/basics.js";
import { Charts } from "../shared/charts.js";
import { save } from "../shared/dom.js";
import { count, date, lengthOf, messageOf } from "../shared/format.js";
import { html, useClock, useEffect, usePage, useRef, useState, valueOf } from "../shared/html.js";
import { Evidence, Location, NextStep } from "./evidence.js";
import { IncidentTimeline } from "./timeline.js";

/** @import { Incident, IncidentChart, IncidentRecord } from "../types.js" */

const REFRESH = 5000;
/** The last notifications follow a few minutes after the end. Then nothing changes any more. */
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
  const every = follower.now - closedAt.current > SETTLED_AFTER ? SETTLED_AFTER : REFRESH;
  const path = pathOf(address.incident ?? "", address.time);
  /** @type {{ data: ?IncidentRecord, problem: string }} */
  const { data: record, problem } = useQuery(path, { key: "incident", every, network: null });
  closedAt.current = Date.parse(record?.incident.closed_at ?? "");
  if (record) return html`<${Details} record=${record} every=${every} />`;
  return html`<div id="incident-head">
    <${ViewHeader} title=${problem ? "This incident can't be shown" : "Incident"} />
    <${Loading} problem=${problem} />
  </div>`;
}

/** @param {{ record: IncidentRecord, every: number }} props */
function Details({ record, every }) {
  const { bot, shown } = usePage();
  const { incident, charts, network } = record;
  const [isSilencing, setSilencing] = useState(false);
  const [chosen, setChosen] = useState(0);
  useMeshOfIncident(record);

  const subject = charts[chosen] ?? charts[0];
  const isOnNetwork = bot.network === network;
  /** @type {Record<string, string>} */
  const service = incident.services && subject ? { target: subject.target } : {};
  const latest = record.occurrences?.at(-1)?.since ?? incident.since;
  const hasChart = subject && isOnNetwork;
  const path = hasChart ? pathOf(incident.id, latest, "/chart", service) : null;
  /** @type {{ data: ?IncidentChart, problem: string }} */
  const chart = useQuery(path, { key: "lines", every: 3 * every });
  const canSilence = !incident.closed_at && !incident.planned && record.silence_covers.length > 0;
  const hasMatrix = incident.pairs.sources.length > 0 && isOnNetwork;
  return html`<${Heading} record=${record}>
      ${canSilence && html`<button type="button" class="primary" data-key="silence"
        aria-expanded=${isSilencing} onClick=${() => setSilencing(!isSilencing)}>Silence</button>`}
      ${isOnNetwork && html`<${ExportButton} incident=${incident} />`}
    <//>
    ${canSilence && isSilencing && html`<${SilenceIncident} record=${record}
      onClose=${() => setSilencing(false)} />`}
    <div class="columns side-first">
      <div class="stack">
        ${path && html`<div id="incident-charts" class="card charts">
          <${ChartHeader} record=${record} chosen=${chosen} onChoose=${setChosen} />
          <${Charts} query=${chart} metrics=${chart.data?.metrics} note=${sampleNote(chart.data)} />
        </div>`}
        <${Evidence} incident=${incident} />
        ${hasMatrix && Boolean(shown.at) === Boolean(incident.closed_at) && html`<${Matrix} />`}
      </div>
      <div class="stack">
        <${SelectionPanel} />
        <${NextStep} record=${record} />
        <${Location} record=${record} chart=${chart.data} />
        <${IncidentTimeline} record=${record} every=${every} />
      </div>
    </div>`;
}

/**
 * Points the matrix at the incident's network and, once it's over, at its time.
 * @param {IncidentRecord} record
 */
function useMeshOfIncident({ incident, network, occurrences }) {
  const { address, follower } = usePage();
  const isPast = incident.closed_at !== null && incident.pairs.sources.length > 0;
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
  const [state, setState] = useState({ isBusy: false, problem: "" });
  async function onClick() {
    setState({ isBusy: true, problem: "" });
    try {
      const { signal } = new AbortController();
      const file = await bot.text(pathOf(id, since, "/export"), "text/html", signal, undefined);
      save(`incident-${date(since)}-${id}.html`, "text/html", file);
      setState({ isBusy: false, problem: "" });
    } catch (error) {
      setState({ isBusy: false, problem: messageOf(error) });
    }
  }
  return html`<button id="export" type="button" disabled=${state.isBusy} onClick=${onClick}
      title="Download a file that you can send to a provider">
      ${state.isBusy ? "Exporting…" : "Export"}
    </button>
    ${state.problem && html`<span class="error" role="alert">${state.problem}</span>`}`;
}

/** @param {{ record: IncidentRecord, chosen: number, onChoose: (index: number) => void }} props */
function ChartHeader({ record: { charts, incident }, chosen, onChoose }) {
  const { address, follower } = usePage();
  const { source, target, title } = charts[chosen] ?? charts[0];
  const range = spanTo(Date.parse(incident.since), follower.now);
  /** @param {Event} event */
  const onChange = (event) => onChoose(Number(valueOf(event)));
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
