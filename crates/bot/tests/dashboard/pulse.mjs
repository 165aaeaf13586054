// Tests what the page shows of the pulse.

import assert from "node:assert/strict";
import { accessible, home, signedIn, step, until } from "./browser.mjs";

const at = (minutes) => new Date(Date.now() - minutes * 60_000).toISOString();
const event = (kind, node, minutes, summary) => {
  const location = { scope: "node", label: null, nodes: [node] };
  return { kind: "break", at: at(minutes), break: { kind, location, at: at(minutes), summary } };
};
const events = [
  { kind: "mark", at: at(50), text: "deploy 118" },
  ...[40, 30].map((minutes) => event("stalled", "duck", minutes, "duck stood still.")),
  ...Array.from({ length: 400 }, (_, n) => event("process_paused", `n${n}`, 5, "A pause.")),
].map((made, sequence) => Object.assign(made, { sequence }));
const facts = [{ kind: "idle_timeout", summary: "Idle connections are dropped." }];

await step("breaks and facts are shown, and pauses of bots displace nothing", async () => {
  const page = await signedIn(home.url, async (opened) => {
    await opened.route("**/api/v2/events?*", (route) => {
      const isFirst = route.request().url().endsWith("after=0");
      return route.fulfill({ json: { events: isFirst ? events : [], next_after: events.length } });
    });
    const json = { is_beating: false, summary: "owl has no pulse.", facts };
    await opened.route("**/api/v2/pulse", (route) => route.fulfill({ json }));
  });
  const folded = "duck stood still. This is the latest of 2 such interruptions.";
  await until(page, "happened-list", folded);
  await until(page, "happened-list", "deploy 118");
  assert.equal(await page.locator("#happened-list li", { hasText: "A pause." }).count(), 1);
  assert.equal(await page.locator("#strip-chart .break").count(), 2);
  await until(page, "pulse", "owl has no pulse.");
  await until(page, "pulse", facts[0].summary);
  await accessible(page, "the pulse");
  await page.context().close();
});
