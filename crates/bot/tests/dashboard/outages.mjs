// Tests the page while it gets no new data.

import assert from "node:assert/strict";
import { healthy, home, look, pictures, signedIn, signOut } from "./browser.mjs";
import { step, text, token, until } from "./browser.mjs";

const MESH = "**/api/v2/mesh";
const unreachable = (route) => route.abort("connectionrefused");
const mark = (page) => text(page, "verdict-mark");

await step(
  "a mesh that was healthy is not shown as healthy while the bot cannot be reached",
  async () => {
    const page = await signedIn(home.url);
    await until(page, "verdict-text", healthy);
    assert.equal(await mark(page), "✔");
    await page.route(MESH, unreachable);
    await look(page);
    await until(page, "broken", "This bot is unreachable.");
    assert.equal(await mark(page), "?");
    assert.equal(await page.locator("#verdict.ok").count(), 0);
    await page.screenshot({ path: `${pictures}/outage.png` });
    // A user who signs in now has no earlier data on the page.
    await signOut(page);
    await page.fill("#token", token);
    await page.press("#token", "Enter");
    await until(page, "broken", "This bot is unreachable.");
    assert.equal(await page.locator("#verdict").count(), 0);
    await page.unroute(MESH);
    await until(page, "verdict-mark", "✔");
    assert.equal(await page.locator("#broken").isVisible(), false);
    await page.context().close();
  },
);

await step("a verdict that stands still stops to say that all is well", async () => {
  const page = await signedIn(home.url);
  await until(page, "verdict-mark", "✔");
  // Simulates a cache in front of the bot that returns the same response repeatedly.
  const body = await page.evaluate(
    (token) =>
      fetch("api/v2/mesh", { headers: { Authorization: `Bearer ${token}` } }).then((answer) =>
        answer.text(),
      ),
    token,
  );
  await page.route(MESH, (route) => route.fulfill({ contentType: "application/json", body }));
  await until(page, "verdict-mark", "?");
  assert.equal(await page.locator("#broken").isVisible(), false);
  await page.unroute(MESH);
  await until(page, "verdict-mark", "✔");
  await page.context().close();
});

await step("bad news does not wait for the matrix", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  const held = [];
  await page.route("**/api/v2/matrix?*", (route) => void held.push(route));
  await page.route(MESH, async (route) => {
    const response = await route.fetch();
    const mesh = await response.json();
    Object.assign(mesh.verdict, { verdict: "A node is down.", severity: "critical", green: false });
    await route.fulfill({ response, json: mesh });
  });
  await until(page, "verdict-text", "A node is down.");
  assert.equal(await mark(page), "✖");
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.context().close();
});

await step("an older matrix doesn't contradict the verdict", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  await page.route("**/api/v2/matrix?*", () => {});
  await page.route(MESH, async (route) => {
    const mesh = await (await route.fetch()).json();
    const asOf = new Date(Date.now() + 1000).toISOString();
    Object.assign(mesh.verdict, { verdict: "2 paths are failing.", green: false, as_of: asOf });
    mesh.verdict.pairs.failed = 2;
    await route.fulfill({ json: mesh });
  });
  await until(page, "verdict-text", "2 paths are failing.");
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.context().close();
});

await step("a paused page with an error asks again when it is shown", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  await page.click("#live");
  await until(page, "live", "Resume");
  await page.route(MESH, unreachable);
  await page.check("#metrics >> text=Failed probes");
  await until(page, "broken", "This bot is unreachable.");
  const show = (isHidden) =>
    page.evaluate((isHidden) => {
      Object.defineProperty(document, "hidden", { value: isHidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, isHidden);
  await show(true);
  // Waits until running requests have ended.
  await page.waitForLoadState("networkidle");
  await page.unroute(MESH);
  await show(false);
  await page.waitForFunction(() => document.getElementById("broken").hidden);
  await until(page, "matrix-title", "Failed probes");
  await page.context().close();
});
