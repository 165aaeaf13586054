// The frame around every view, and the choice of view.

import { AlertsView } from "../alerts/alerts.js";
import { SilenceBanner } from "../alerts/silences.js";
import { findCheck } from "../data/checks.js";
import { IncidentView } from "../incidents/detail.js";
import { IncidentsView } from "../incidents/list.js";
import { NodeView } from "../nodes/detail.js";
import { NodesView } from "../nodes/list.js";
import { Overview } from "../overview/overview.js";
import { PathView } from "../paths/trend.js";
import { ReportsView } from "../reports/report.js";
import { ServiceView } from "../services/detail.js";
import { ServicesView } from "../services/list.js";
import { Loading } from "../shared/basics.js";
import { clock } from "../shared/format.js";
import { html, useEffect, useErrorBoundary, useLayoutEffect, usePage } from "../shared/html.js";
import { Header, TABS } from "./header.js";

/** @import { Child, Page } from "../types.js" */

/** @type {Record<string, () => Child>} */
const VIEWS = {
  overview: Overview,
  incidents: IncidentsView,
  nodes: NodesView,
  services: ServicesView,
  alerts: AlertsView,
  reports: ReportsView,
};

/**
 * The view that the URL selects, and the tab it belongs to. Links in old notifications have no
 * `tab`.
 * @param {Page} page
 * @returns {{ tab: string, View: () => Child, subject?: string }}
 */
function route({ address, follower }) {
  const { incident, time, source, target, chart, node } = address;
  const isService = findCheck(target, follower.known) || (chart !== null && source === null);
  if (target !== null && isService) return { tab: "services", View: ServiceView, subject: target };
  if (target !== null && chart !== null) {
    return { tab: "nodes", View: PathView, subject: `${source} ↔ ${target}` };
  }
  if (incident !== null && time !== null) {
    return { tab: "incidents", View: IncidentView, subject: incident };
  }
  const tab = address.tab !== null && Object.hasOwn(VIEWS, address.tab) ? address.tab : "overview";
  if (tab === "nodes" && node !== null) return { tab, View: NodeView, subject: node };
  return { tab, View: VIEWS[tab] };
}

export function Shell() {
  const page = usePage();
  const { verdict, problem } = page.follower.known;
  const { tab, View, subject } = route(page);
  const key = `${tab} ${subject} ${page.bot.network}`;
  useEffect(() => void scrollTo(0, 0), [tab, subject]);
  useTitle(View === IncidentView ? "Incident" : (subject ?? TABS[tab]));
  // The token hasn't been accepted yet.
  if (!verdict && !problem) return html`<main><${Loading} /></main>`;
  return html`<a class="skip" href="#content">Skip to content</a>
    <${Header} tab=${tab} />
    <${ConnectionBanner} />
    <main id="content" tabindex="-1" class=${problem ? "outdated" : null}>
      <div id="view" class="view">
        ${tab !== "alerts" && html`<${SilenceBanner} />`}
        ${verdict && html`<${ErrorBoundary} key=${key}><${View} /><//>`}
      </div>
    </main>`;
}

/**
 * The tab's title starts with a dot during an incident, and with a question mark if the bot isn't
 * responding.
 * @param {string} subject
 */
function useTitle(subject) {
  const { known } = usePage().follower;
  const { problem, verdict } = known.whileHidden ?? known;
  const sign = problem ? "? " : verdict?.severity ? "● " : "";
  const title = `${sign}${subject} – ${known.main?.mesh.mesh || "Canary Bot"}`;
  useLayoutEffect(() => void (document.title = title), [title]);
}

/** Explains why the data below is out of date. */
function ConnectionBanner() {
  const { problem, verdict } = usePage().follower.known;
  let text = "";
  if (problem) {
    const age = verdict ? ` The data below is from ${clock(verdict.as_of)}.` : "";
    text = `${problem.message} ${problem.remedy}${age}`;
  } else if (verdict.isolated) {
    const where = verdict.network ? ` on the ${verdict.network} network` : "";
    text = `This bot has lost contact with all other nodes${where}, so their data is out of date.`;
  }
  return html`<p id="broken" class="notice" role="alert" hidden=${!text}>${text}</p>`;
}

/**
 * Keeps the navigation working if a view has a bug.
 * @param {{ children: Child }} props
 */
function ErrorBoundary({ children }) {
  const [error, retry] = useErrorBoundary();
  useEffect(() => error && console.error(error), [error]);
  if (!error) return children;
  return html`<div class="card" role="alert">
    <p class="error">This view failed: ${error.message}. Please report it if it happens again.</p>
    <button type="button" onClick=${retry}>Try again</button>
  </div>`;
}
