// Tests the Services view with checks that the test makes up.

import assert from "node:assert/strict";
import { go, home, signedIn, step, token, until } from "./browser.mjs";
import { review } from "./review.mjs";

const headers = { Authorization: `Bearer ${token}` };
const works = (node) => ({ node, state: "ok", rtt_seconds: 0.0008 });
const fails = (node) => ({ node, state: "failed", failure: "protocol", status: 503 });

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
      // The real bot has no such check, so it reports on the mesh instead.
      return route.continue({ url: `${home.url}/api/v2/report?from=-1d` });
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

await step("among 200 services, only the visible rows load their history", async () => {
  const checks = Array.from({ length: 200 }, (_, index) => {
    return { check: `tcp:db-${index}:5432`, kind: "tcp", state: "ok", results: [works("duck")] };
  });
  const { page, reports } = await withChecks(checks);
  await page.locator("#checks tbody tr:nth-child(10) .bars").waitFor();
  await page.locator("#checks tbody tr:last-child").scrollIntoViewIfNeeded();
  await page.locator("#checks tbody tr:last-child .bars").waitFor();
  assert.ok(reports.length < 60, `${reports.length} reports`);
  assert.ok(reports.every((query) => query.get("from") === "-1d"));
  assert.ok(reports.every((query) => query.get("target") !== "tcp:db-100:5432"));
  await page.context().close();
});
