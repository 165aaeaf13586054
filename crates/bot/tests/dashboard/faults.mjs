// Leaves every view open through faults and their repair, and compares it with a fresh load. Then
// fails each of its requests in turn.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { bots, browser, healthy, home, open, operator, step, text } from "./browser.mjs";
import { until, victim, wrong } from "./browser.mjs";
import { broken, isReady, openView, reboot, start, stateOf, VIEWS } from "./lab.mjs";
import { review } from "./review.mjs";

/** The history is refreshed every 30 s, and the mesh may change during a comparison. */
const AGREED_WITHIN = 90_000;

const context = (await open()).context();
const pages = {};

async function agreesWithFreshLoad(name) {
  const deadline = Date.now() + AGREED_WITHIN;
  for (;;) {
    const fresh = await openView(context, VIEWS[name]);
    const [expected, shown] = [await stateOf(fresh), await stateOf(pages[name])];
    await fresh.close();
    if (isDeepStrictEqual(shown, expected)) return;
    if (Date.now() > deadline) assert.deepEqual(shown, expected, name);
  }
}

async function allAgree() {
  for (const name of Object.keys(VIEWS)) await agreesWithFreshLoad(name);
}

/** Reviews a view in a tab of its own, so that the open one stays untouched. */
async function reviewView(name, state) {
  const page = await openView(context, VIEWS[name]);
  await stateOf(page);
  await review(page, `${name}-${state}`);
  await page.close();
}

const row = (page, name) => page.locator("tr", { has: page.locator(`b:text-is("${name}")`) });
const hasRow = (page, name, hasText) =>
  row(page, name).filter({ hasText }).waitFor({ timeout: 60_000 });

await step("a lone bot has an overview and a report", async () => {
  start(home);
  await isReady();
  for (const [name, query] of Object.entries(VIEWS)) {
    if (name === "overview" || name === "reports") pages[name] = await openView(context, query);
  }
  await until(pages.overview, "alone", "the only node");
  await until(pages.reports, "report-incidents", "Incidents");
  assert.equal(await pages.reports.locator(".error, #failures:visible").count(), 0);
  await reviewView("overview", "alone");
  await reviewView("reports", "alone");
});

await step("every view opens", async () => {
  bots.slice(1).forEach(start);
  await until(pages.overview, "verdict-text", healthy);
  for (const [name, query] of Object.entries(VIEWS)) pages[name] ??= await openView(context, query);
  await until(pages.services, "view", "3 of 3 checks passing");
});

await step("a service that's down says since when and why, and never has 100%", async () => {
  broken.add("shop");
  for (const page of [pages.services, pages.month]) {
    await hasRow(page, "shop", /Down.*HTTP 503 from all nodes, since \d\d:\d\d:\d\d UTC/);
    const availability = await row(page, "shop").locator("[data-label=Availability]").innerText();
    assert.notEqual(availability.trim(), "100%");
    assert.equal(await page.locator("tr.group h2").first().innerText(), "team=web");
  }
  await until(pages.reports, "report-incidents", "Critical");
  await until(pages.wall, "verdict-text", "shop");
  await allAgree();
});

await step("a check stays while its only node is unreachable", async () => {
  victim.process.kill("SIGSTOP");
  await hasRow(pages.nodes, "victim", /Unreachable.*since \d\d:/);
  await hasRow(pages.services, "printer", /Not running.*victim is unreachable, since \d\d:/);
  await until(pages.services, "view", "1 of 3 checks passing");
  await until(pages.node, "node", "has been unreachable from all 3 other nodes");
  // An incident only has a view once it exists.
  const link = pages.incidents.locator("main a[href*='incident=']", { hasText: "victim" }).first();
  VIEWS.incident = new URL(await link.getAttribute("href"), home.url).search.slice(1);
  pages.incident = await openView(context, VIEWS.incident);
  await allAgree();
  for (const name of Object.keys(VIEWS)) await reviewView(name, "down");
});

await step("after the repair, every view says so, and still says why", async () => {
  broken.clear();
  victim.process.kill("SIGCONT");
  await until(pages.overview, "verdict-text", healthy);
  await until(pages.services, "view", "3 of 3 checks passing");
  await hasRow(pages.services, "shop", /Up.*shop was .*503/);
  await until(pages.service, "service", "503");
  const stillOpen = pages.reports.locator("#report-incidents .badge.critical");
  await stillOpen.first().waitFor({ state: "hidden" });
  await until(pages.incident, "view", "victim was unreachable");
  await allAgree();
  for (const name of ["incident", "services", "service", "path", "reports", "wall"]) {
    await reviewView(name, "over");
  }
});

function silence(reason) {
  return fetch(`${home.url}/api/v2/silences`, {
    method: "POST",
    headers: { Authorization: `Bearer ${operator}`, "Content-Type": "application/json" },
    body: JSON.stringify({ covers: ["ledger"], reason, duration: "1h" }),
  });
}

/** Requests that differ only in their position in a list of events are the same request. */
const kindOf = (url) => url.replace(/&after=\d+/, "");

/** Opens a view on which one request fails, and then lets it succeed. */
async function survives(name, request, emptyTexts) {
  const fits = (url) => kindOf(String(url)) === request;
  const fail = (route) => route.fulfill({ status: 502, contentType: "text/html", body: "" });
  const page = await openView(context, VIEWS[name], (tab) => tab.route(fits, fail));
  const alert = page.locator(":is(#broken, #failures, #wall-lost):visible");
  await alert.filter({ hasText: "HTTP 502" }).waitFor().catch(async () => {
    assert.fail(`${name} doesn't mention that ${request} fails:\n${await page.innerText("body")}`);
  });
  const empty = await page.locator(".empty, .bars-pending").allInnerTexts();
  const invented = empty.filter((words) => words.trim() && !emptyTexts.includes(words));
  assert.deepEqual(invented, [], `${name} without ${request}`);
  await page.unroute(fits);
  await alert.waitFor({ state: "hidden" });
  await stateOf(page);
  await page.close();
}

await step("a failed request is named, never looks empty, and is retried", async () => {
  // Without a silence, "Nothing is silenced" would be true by chance.
  await silence("audit");
  await until(pages.alerts, "silence-list", "audit");
  for (const page of Object.values(pages)) await page.close();
  for (const [name, query] of Object.entries(VIEWS)) {
    const requests = new Set();
    const note = (request) => {
      if (request.url().includes("/api/")) requests.add(kindOf(request.url()));
    };
    const page = await openView(context, query, (tab) => tab.on("request", note));
    await stateOf(page);
    const emptyTexts = await page.locator(".empty, .bars-pending").allInnerTexts();
    await page.close();
    assert.ok(requests.size >= 6, `${name}: ${[...requests]}`);
    await Promise.all([...requests].map((request) => survives(name, request, emptyTexts)));
  }
});

await step("the forms and many silences fit every screen", async () => {
  for (const reason of ["patching", "a new switch", "moving the rack"]) await silence(reason);
  const page = await openView(context, VIEWS.alerts);
  await page.click("#new-silence");
  await review(page, "silence-form");
  await page.goto(`${home.url}/?${VIEWS.wall}`);
  await until(page, "silences", "and 1 more");
  await review(page, "wall-silenced");
  await page.close();
  const stranger = await open();
  await stranger.goto(home.url);
  await stranger.locator("input[type=password]").waitFor();
  await review(stranger, "sign-in");
  await stranger.context().close();
});

await step("a stopped node and a rebooting one look different", async () => {
  const page = await openView(context, VIEWS.nodes);
  bots[2].process.kill();
  reboot(victim);
  await hasRow(page, bots[2].name, /Stopped.*since \d\d:/);
  await hasRow(page, "victim", /Rebooting.*since \d\d:/);
  await page.goto(`${home.url}/?${VIEWS.services}`);
  await hasRow(page, "printer", /Not running.*victim is rebooting/);
  for (const name of ["overview", "nodes"]) await reviewView(name, "left");
});

await step("the wall says that it has lost its bot, and recovers", async () => {
  const page = await openView(context, VIEWS.wall);
  await stateOf(page);
  home.process.kill("SIGKILL");
  await until(page, "wall-lost", `No data from ${home.name} since`);
  assert.equal(await page.locator("#verdict").count(), 0);
  await review(page, "wall-lost");
  start(home);
  await page.locator("#wall-lost").waitFor({ state: "hidden" });
  assert.match(await text(page, "age"), /^Updated/);
});

assert.deepEqual(wrong, [], "nothing went wrong in the page");
await browser.close();
console.log("every view follows the mesh");
process.exit(0);
