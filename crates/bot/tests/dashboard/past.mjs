// Tests what the page shows of the past. Earlier steps have stopped the victim for a while.

import assert from "node:assert/strict";
import {
  accessible,
  bots,
  go,
  healthy,
  home,
  pictures,
  signedIn,
  step,
  text,
  until,
  victim,
} from "./browser.mjs";
import { review } from "./review.mjs";

const failed = `${victim.name} was unreachable`;
const isPresent = (page) => page.locator("#earlier").waitFor({ state: "hidden" });

await step("an incident that is over leads to the mesh as it was, and its URL, too", async () => {
  const page = await signedIn(home.url);
  await until(page, "happened-list", failed);
  await page.click(`#happened-list >> text=${failed}`);
  await until(page, "earlier-text", "The mesh as it was at");
  await until(page, "verdict-text", failed);
  await until(page, "legend", "Failing (timeout)");
  assert.match(page.url(), /[?&]at=\d{4}-/);
  await accessible(page, "an earlier time");
  await page.screenshot({ path: `${pictures}/past.png` });
  // The panel of a pair is about that time.
  const url = new URL(page.url());
  url.searchParams.set("source", home.name);
  url.searchParams.set("target", victim.name);
  const sent = await signedIn(home.url);
  await until(sent, "age", "Updated");
  await sent.goto(String(url));
  await until(sent, "verdict-text", failed);
  await until(sent, "pair", "Was it the network?");
  await until(sent, "pair", `${home.name} → ${victim.name} failed (timeout)`);
  await sent.locator("#pair .uplot canvas").waitFor();
  await accessible(sent, "a pair at an earlier time");
  await sent.context().close();
  await page.click("#earlier-end");
  await isPresent(page);
  await until(page, "verdict-text", healthy);
  assert.doesNotMatch(page.url(), /[?&]at=/);
  await page.context().close();
});

await step("a report has the incident, which can be saved as a file", async () => {
  const page = await signedIn(home.url);
  await until(page, "happened-list", failed);
  await go(page, "reports");
  await page.fill("#report-source", "zone=east");
  await page.fill("#report-target", "zone=west");
  await page.click("#report-form button");
  await page.waitForURL(/between=zone%3Deast&and=zone%3Dwest/);
  await until(page, "report", "zone=west → zone=east");
  await until(page, "report", failed);
  const conclusionFirst = /^The network .* was available.*Incidents.*Worst path.* ↔ /;
  assert.match(await text(page, "report"), conclusionFirst);
  await accessible(page, "a report");
  await page.screenshot({ path: `${pictures}/report.png`, fullPage: true });
  const printing = page.waitForEvent("download");
  await page.click("#report-print");
  assert.match((await printing).suggestedFilename(), /^report-.*\.html$/);
  await page.locator("#report a", { hasText: failed }).first().click();
  const saving = page.waitForEvent("download");
  await page.click("#export");
  await (await saving).saveAs(`${pictures}/incident.html`);
  await page.goto(`file://${pictures}/incident.html`);
  assert.equal(await page.title(), failed);
  await page.context().close();
});

await step("a report on a day has a bar for each hour, which leads to its own report", async () => {
  const page = await signedIn(home.url);
  await go(page, "reports");
  await page.selectOption("#report-period", "1d");
  await page.click("#report-form button");
  await page.waitForURL(/period=1d/);
  const bars = page.locator("#report-paths tbody tr:first-child .bars a");
  await bars.nth(23).waitFor();
  await bars.last().click();
  await page.waitForURL(/period=\d{4}-.*T\d\d%3A00%2F/);
  await until(page, "report-paths", "All paths");
  assert.ok((await bars.count()) <= 2);
  assert.match(await page.inputValue("#report-from"), /T\d\d:00$/);
  await review(page, "report-custom");
  await page.context().close();
});

await step("the keyboard alone reaches an earlier time, and the present again", async () => {
  const page = await signedIn(home.url);
  await page.locator("#strip-chart .recorded").first().waitFor();
  await page.focus("#strip-chart");
  await page.keyboard.press("ArrowLeft");
  await until(page, "strip-text", " UTC: ");
  // The page sets its clock by each answer, so a minute that just ended may be the present again.
  const deadline = Date.now() + 30_000;
  while (!page.url().includes("at=") && Date.now() < deadline) await page.keyboard.press("Enter");
  await until(page, "earlier-text", "The mesh as it was at");
  await until(page, "matrix-title", `${bots.length} nodes`);
  await page.focus("#strip-chart");
  await page.keyboard.press("Escape");
  await isPresent(page);
  await page.context().close();
});

await step("a time without a record is not shown as healthy", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  await page.goto(`${home.url}/?at=-20h`);
  await until(page, "verdict-text", "There's no data for this time.");
  assert.equal(await text(page, "verdict-mark"), "?");
  assert.equal(await page.locator("#counts").count(), 0);
  // The URL has the time itself, so that it means the same tomorrow.
  await page.waitForURL(/[?&]at=\d{4}-/);
  await page.goto(`${home.url}/?at=2999-01-01`);
  await until(page, "earlier-text", "is in the future");
  await until(page, "verdict-text", healthy);
  await page.context().close();
});

await step("the line of the last hour has gaps, incidents and marks", async () => {
  const at = (minutes) => new Date(Date.now() - minutes * 60_000).toISOString();
  const incident = {
    id: "1",
    kind: "path_failing",
    headline: "a could not connect to b",
    severity: "warning",
    state: "closed",
    since: at(40),
    closed_at: at(38),
    culprit: { type: "path", source: "a", target: "b", both_ways: false },
    pairs: { sources: ["a"], targets: ["b"], both_ways: false, explained: 1 },
  };
  const mark = { sequence: 1, at: at(20), kind: "mark", text: "deploy 118" };
  const gaps = [{ from: at(15), to: at(10) }];
  const page = await signedIn(home.url, async (page) => {
    await page.route("**/api/v2/incidents?from=*", (route) =>
      route.fulfill({ json: { incidents: [incident], gaps } }),
    );
    await page.route("**/api/v2/events?*from=*", (route) =>
      route.fulfill({ json: { events: [mark], next_after: 1 } }),
    );
  });
  await page.locator("#strip-chart .diamond").first().waitFor();
  await until(page, "strip-chart", "deploy 118");
  assert.equal(await page.locator("#strip-chart .recorded").count(), 2);
  await page.locator("#strip-chart").scrollIntoViewIfNeeded();
  const { x, y, width } = await page.locator("#strip-chart").boundingBox();
  const under = async (minutes, words) => {
    await page.mouse.move(x + (width * (60 - minutes)) / 60, y + 30);
    await until(page, "strip-text", words);
  };
  await under(39, "a could not connect to b (2 min)");
  await under(12, "no data on this node");
  await under(30, "no incident");
  await page.context().close();
});

await step("the overview works without the history, and says that it's missing", async () => {
  const fail = (route) =>
    route.fulfill({
      status: 500,
      contentType: "application/problem+json",
      body: JSON.stringify({ status: 500, detail: "the query failed" }),
    });
  const page = await signedIn(home.url, async (page) => {
    await page.route("**/api/v2/incidents?*", fail);
    await page.route("**/api/v2/history?*", fail);
  });
  await until(page, "verdict-text", healthy);
  await until(page, "failures", "Couldn't load the recent history.");
  await until(page, "happened-list", "joined");
  await page.goto(`${home.url}/?source=${home.name}&target=${victim.name}`);
  await until(page, "pair", "First request");
  await until(page, "pair", "the query failed");
  assert.equal(await page.locator("#broken").isVisible(), false);
  await page.context().close();
});
