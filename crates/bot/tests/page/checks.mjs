// Tests what the page shows of services outside the mesh.

import assert from "node:assert/strict";
import { accessible, home, pictures, signedIn, step, token, until } from "./browser.mjs";

const headers = { Authorization: `Bearer ${token}` };
const works = (node) => ({ node, state: "ok", rtt_seconds: 0.0008 });
const fails = (node) => ({ node, state: "failed", failure: "protocol", status: 503 });
const checks = [
  { check: "dns:db.example", kind: "dns", state: "ok", results: [works("duck")] },
  { check: "http://pay/", kind: "http", state: "failed", results: [fails("swan"), works("duck")] },
];

await step("each check is a column, and each host a row", async () => {
  const page = await signedIn(home.url, async (page) => {
    await page.route("**/api/v2/checks", (route) => route.fulfill({ json: { checks } }));
    const json = await fetch(`${home.url}/api/v2/mesh`, { headers }).then((mesh) => mesh.json());
    json.verdict.checks = { ok: 1, failed: 1, not_measured: 0 };
    await page.route("**/api/v2/mesh", (route) => route.fulfill({ json }));
  });
  await until(page, "checks", "fails for swan (status 503)");
  await page.click("#checks button");
  await until(page, "checks", "Milliseconds");
  const rows = await page.locator("#checks table:last-child tr").allInnerTexts();
  assert.deepEqual(rows, ["Host\t[1]\t[2]", "swan\tstatus 503\t·", "duck\t0.80\t0.80"]);
  await accessible(page, "the checks by host");
  await page.screenshot({ path: `${pictures}/checks.png` });
  await page.context().close();
});
