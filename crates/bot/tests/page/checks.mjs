// Tests the Services view with checks that the test makes up.

import assert from "node:assert/strict";
import { go, home, signedIn, step, token, until } from "./browser.mjs";
import { review } from "./review.mjs";

const headers = { Authorization: `Bearer ${token}` };
const works = (node) => ({ node, state: "ok", rtt_seconds: 0.0008 });
const fails = (node) => ({ node, state: "failed", failure: "protocol", status: 503 });

/** The events of a report in which every check was up. */
function reportOn(checks) {
  const services = checks.map(({ check, name }) => ({ check, target: name ?? check }));
  const row = { availability: "100%", planned: "", bars: [{ state: "up", text: "Up" }] };
  const events = { words: { services: checks.map(() => row) }, report: { services } };
  const spell = ([name, data]) => `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
  return Object.entries(events).map(spell).join("");
}

/** Opens the Services view, and collects the query of each report that it requests. */
async function withChecks(given) {
  const checks = given.map((check) => ({ has_history: true, ...check }));
  const mesh = await fetch(`${home.url}/api/v2/mesh`, { headers }).then((of) => of.json());
  mesh.verdict.checks = { ok: checks.length, failed: 0, not_measured: 0 };
  const reports = [];
  const page = await signedIn(home.url, async (tab) => {
    await tab.route("**/api/v2/checks", (route) => route.fulfill({ json: { checks } }));
    await tab.route("**/api/v2/mesh", (route) => route.fulfill({ json: mesh }));
    await tab.route("**/api/v2/report?*", (route) => {
      reports.push(new URL(route.request().url()).searchParams);
      return route.fulfill({ contentType: "text/event-stream", body: reportOn(checks) });
    });
  });
  await go(page, "services");
  return { page, reports };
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
  // The bars are loaded again at each full minute.
  assert.ok(reports.length <= 2, `${reports.length} reports`);
  assert.equal(String(reports[0]), "target=all+services&from=-1d");
  await page.context().close();
});
