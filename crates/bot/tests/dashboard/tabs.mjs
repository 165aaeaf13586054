// Tests the six views with real bots, and the links that lead to them.
// An earlier step has stopped the victim for a while.

import assert from "node:assert/strict";
import { asked, bots, go, healthy, home, open, proxies } from "./browser.mjs";
import { signedIn, step, text, token, until, victim } from "./browser.mjs";
import { review } from "./review.mjs";

const MARKUP = bots.find(({ name }) => name.includes("<")).name;
const outage = `${victim.name} was unreachable`;

/** For each view, an element and text that shows that its data has arrived. */
const VIEWS = {
  incidents: ["resolved-incidents", outage],
  nodes: ["nodes", MARKUP],
  services: ["view", "Services"],
  alerts: ["receivers", "A receiver is where notifications go"],
  reports: ["report-incidents", outage],
  overview: ["verdict-text", healthy],
};

await step("every view has its own URL, and survives a reload", async () => {
  const page = await signedIn(home.url);
  for (const [tab, [id, words]] of Object.entries(VIEWS)) {
    await go(page, tab);
    await until(page, id, words);
    assert.equal(new URL(page.url()).search, tab === "overview" ? "" : `?tab=${tab}`);
    await page.reload();
    await until(page, id, words);
    assert.equal(await page.getAttribute("nav [aria-current]", "id"), `tab-${tab}`);
    await review(page, tab);
  }
  await page.goBack();
  await until(page, ...VIEWS.reports);
  await page.context().close();
});

await step("every view works below a proxy's sub-path", async () => {
  const page = await open();
  const requests = [];
  page.on("request", (request) => requests.push(request.url()));
  await page.goto(`${proxies.buffering}/#token=${token}`);
  for (const [tab, [id, words]] of Object.entries(VIEWS)) {
    await go(page, tab);
    await until(page, id, words);
  }
  const outside = requests.filter((url) => !url.startsWith(`${proxies.buffering}/`));
  assert.deepEqual(outside, []);
  await page.context().close();
});

await step("a node can be found by name or label, and has its own view", async () => {
  const page = await signedIn(home.url);
  await go(page, "nodes");
  await until(page, "view", `${bots.length} of ${bots.length} nodes up.`);
  const names = () => page.locator("#nodes td.main b").allTextContents();
  await page.fill("#search", "zone=west");
  assert.deepEqual((await names()).sort(), bots.slice(3).map(({ name }) => name).sort());
  await page.fill("#search", "zone east");
  assert.deepEqual((await names()).sort(), bots.slice(0, 3).map(({ name }) => name).sort());
  await page.fill("#search", "ONERROR");
  assert.deepEqual(await names(), [MARKUP]);
  await page.click("#nodes td.main a");
  await until(page, "node", "zone=west");
  assert.equal(await page.textContent("h1"), MARKUP);
  assert.equal(await page.locator("#node-paths tbody tr").count(), bots.length - 1);
  await review(page, "node");
  await page.context().close();
});

await step("an incident's charts are about the node that its headline names", async () => {
  const page = await signedIn(home.url);
  await go(page, "incidents");
  await page.click(`#resolved-incidents >> text=${outage}`);
  await until(page, "incident-head", outage);
  await until(page, "incident-where", victim.name);
  await until(page, "incident-charts", `→ ${victim.name}`);
  assert.match(await page.textContent("#incident-charts figcaption"), /^Failed probes/);
  await review(page, "incident");
  await page.context().close();
});

await step("links from earlier versions still lead to what they showed", async () => {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(`${home.url}/api/v2/incidents?from=-1h`, { headers });
  const { id, since } = (await response.json()).incidents.find((of) => of.headline === outage);
  const pair = `source=${home.name}&target=${victim.name}`;
  const links = [
    [`incident=${id}&time=${encodeURIComponent(since)}`, "incident-head", outage],
    [`node=${victim.name}`, "node", "Inbound"],
    [pair, "pair", "Jitter"],
    [`${pair}&chart=6h`, "trend-charts", `${home.name} → ${victim.name}`],
    ["metric=jitter&view=table", "table", "Jitter"],
    ["group=zone&from=east&to=west", "crumb", "From east to west"],
    [`at=${encodeURIComponent(since)}`, "earlier-text", "The mesh as it was at"],
    ["span=1d", "strip-title", "Last 24 hours"],
  ];
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  for (const [query, element, words] of links) {
    await page.goto(`${home.url}/?${query}`);
    await until(page, element, words);
  }
  await page.goto(`${home.url}/?incident=unknown&time=${encodeURIComponent(since)}`);
  await until(page, "incident-head", "This incident can't be shown");
  await page.context().close();
});

await step("dragging across a chart zooms in, and a link zooms out", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  await page.goto(`${home.url}/?source=${home.name}&target=${victim.name}&chart=1h`);
  const plot = page.locator("#trend-charts .u-over").first();
  // A refresh draws the chart again, which ends a drag.
  await page.click("#live");
  await until(page, "trend-answer", victim.name);
  await plot.hover({ position: { x: 600, y: 30 } });
  await page.mouse.down();
  await plot.hover({ position: { x: 1000, y: 30 } });
  await page.mouse.up();
  await page.waitForURL(/chart=\d+-\d+/);
  await page.click("#zoomed a");
  await page.waitForURL(/chart=1h/);
  await page.context().close();
});

await step("a choice in one view doesn't follow you to another", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  await page.goto(`${home.url}/?metric=jitter&from=east&to=west&node=${victim.name}`);
  await until(page, "node", "Outbound jitter");
  await page.click("#live");
  await page.click("#node >> text=Details");
  await until(page, "node-paths", "Outbound latency");
  assert.equal(new URL(page.url()).search, `?tab=nodes&node=${victim.name}`);
  assert.equal(await text(page, "live"), "Pause");
  await page.context().close();
});

await step("the overview runs no reports", async () => {
  const before = asked.length;
  const page = await signedIn(home.url);
  await until(page, "happened-list", outage);
  assert.match(await text(page, "counts"), /^Nodes5 of 5/);
  const reports = asked.slice(before).filter((url) => url.includes("/api/v2/report"));
  assert.deepEqual(reports, []);
  await page.context().close();
});
