// Tests the Services view with checks that the test makes up.

import assert from "node:assert/strict";
import { go, home, open, step, token, until } from "./browser.mjs";
import { PHONE, review } from "./review.mjs";

const headers = { Authorization: `Bearer ${token}` };
const since = "2026-01-05T10:42:00.000Z";
const works = (node) => ({ node, state: "ok", rtt_seconds: 0.0008, since });
const fails = (node) => ({ node, state: "failed", failure: "protocol", status: 503, since });
const hour = (number) => `2026-01-05T0${number}:00:00.000Z`;
const bars = [1, 2, 3].map((number) => {
  return { state: "up", text: `Hour ${number}`, from: hour(number), to: hour(number + 1) };
});
const tcp = (name, labels, results = [works("duck")]) => {
  const state = results.some(({ failure }) => failure) ? "failed" : "ok";
  return { check: `tcp:${name}:1`, name, kind: "tcp", state, labels, results };
};

/** The events of a report in which every check was up. */
function reportOn(checks) {
  const services = checks.map(({ check, name }) => ({ check, target: name ?? check }));
  const row = { availability: "100%", planned: "", bars };
  const events = { words: { services: checks.map(() => row) }, report: { services } };
  const spell = ([name, data]) => `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
  return Object.entries(events).map(spell).join("");
}

/** Opens the Services view, and collects the query of each report that it requests. */
async function withChecks(given, options) {
  const checks = given.map((check) => ({ has_history: true, ...check }));
  const mesh = await fetch(`${home.url}/api/v2/mesh`, { headers }).then((of) => of.json());
  mesh.verdict.checks = { ok: checks.length, failed: 0, not_measured: 0 };
  const reports = [];
  const page = await open(options);
  await page.route("**/api/v2/checks", (route) => route.fulfill({ json: { checks } }));
  await page.route("**/api/v2/mesh", (route) => route.fulfill({ json: mesh }));
  await page.route("**/api/v2/report?*", (route) => {
    reports.push(new URL(route.request().url()).searchParams);
    return route.fulfill({ contentType: "text/event-stream", body: reportOn(checks) });
  });
  await page.goto(`${home.url}/#token=${token}`);
  await go(page, "services");
  return { page, reports, mesh };
}

await step("a failing service comes first, and says which node sees it fail", async () => {
  const results = [fails("swan"), works("duck")];
  const { page } = await withChecks([
    { check: "dns:db.example", kind: "dns", state: "ok", results: [works("duck")] },
    { check: "http://pay/", name: "<img src=x>", kind: "http", state: "failed", results },
  ]);
  await until(page, "checks", "Failing<img src=x>http://pay/HTTP 503 from swan");
  await page.locator("#checks tr:last-child .bars").waitFor();
  await review(page, "checks");
  await page.check("#layouts >> text=By node");
  const rows = await page.locator("#checks tr").allInnerTexts();
  const heading = "Node\t<img src=x>\tdns:db.example";
  assert.deepEqual(rows, [heading, "swan\tHTTP 503\t·", "duck\t0.80\t0.80"]);
  assert.match(page.url(), /layout=nodes/);
  await review(page, "checks-by-node");
  await page.context().close();
});

await step("one report has the history of 200 services", async () => {
  const checks = Array.from({ length: 200 }, (_, index) => {
    return { check: `tcp:db-${index}:5432`, kind: "tcp", state: "ok", results: [works("duck")] };
  });
  const { page, reports } = await withChecks(checks);
  await page.locator("#checks tbody tr:last-child .bars").waitFor();
  assert.equal(await page.locator("#checks tbody .bars").count(), 200);
  // The bars are loaded again every 30 s.
  assert.ok(reports.length <= 2, `${reports.length} reports`);
  assert.equal(String(reports[0]), "target=all+services&from=-1d");
  await page.check("#layouts >> text=By node");
  await until(page, "checks", "Showing 50 of 200 checks");
  await page.context().close();
});

await step("services are grouped by label, with the worst group first", async () => {
  const { page } = await withChecks([
    tcp("a", { team: "apps", tier: "1" }),
    tcp("b", {}),
    tcp("c", { team: "web" }),
    tcp("d", { team: "web" }, [fails("duck")]),
  ]);
  const order = () => page.locator("#checks :is(h2, td.main b)").allTextContents();
  await until(page, "checks", "team=web 1 of 2 checks passing");
  assert.deepEqual(await order(), ["team=web", "d", "c", "team=apps", "a", "No team", "b"]);
  await until(page, "checks", "<100%");
  await review(page, "checks-grouped");
  await page.selectOption("#group", "tier");
  await page.reload();
  await until(page, "checks", "tier=1");
  assert.deepEqual(await order(), ["No tier", "d", "b", "c", "tier=1", "a"]);
  await page.context().close();
});

await step("a change of state reloads the history without waiting for its turn", async () => {
  const { page, mesh } = await withChecks([tcp("db", {})]);
  await page.locator("#checks tbody .bars").waitFor();
  const reloaded = page.waitForRequest("**/api/v2/report?*", { timeout: 20_000 });
  mesh.verdict.checks.failed = 1;
  await reloaded;
  await page.context().close();
});

await step("a bar leads to its period, by keyboard and by touch", async () => {
  const secondHour = `chart=${Date.parse(hour(2)) / 1000}-${Date.parse(hour(3)) / 1000}`;
  const isOnSecondHour = (url) => url.search === `?target=db&${secondHour}`;
  const { page } = await withChecks([tcp("db", {})], { viewport: PHONE, hasTouch: true });
  await until(page, "checks", "01-05 01:0001-05 04:00");
  await page.focus("#checks td.main a");
  for (const key of ["Tab", "ArrowLeft"]) await page.keyboard.press(key);
  await until(page, "checks", "Hour 2");
  await page.keyboard.press("Enter");
  await page.waitForURL(isOnSecondHour);
  await page.goBack();
  await page.tap("[aria-label='Hour 2']");
  await until(page, "checks", "Hour 2. Tap again to open.");
  await page.tap("[aria-label='Hour 2']");
  await page.waitForURL(isOnSecondHour);
  await page.context().close();
});
