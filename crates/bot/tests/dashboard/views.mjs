// Tests what a user sees of a mesh, and what the user can do with it.

import assert from "node:assert/strict";
import {
  accessible,
  healthy,
  home,
  look,
  pictures,
  signedIn,
  step,
  until,
  victim,
} from "./browser.mjs";
import { withNodes } from "./nodes.mjs";

/** How many cells of the matrix have the colour of each tone. */
const tones = (page) =>
  page.evaluate(() => {
    const canvas = document.getElementById("canvas");
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const style = getComputedStyle(document.documentElement);
    const pixels = {};
    for (const tone of ["calm", "slower", "slowest", "failed", "unmeasured"]) {
      const hex = style.getPropertyValue(`--${tone}`).trim();
      const [red, green, blue] = [1, 3, 5].map((at) => parseInt(hex.slice(at, at + 2), 16));
      pixels[tone] = 0;
      for (let at = 0; at < data.length; at += 4)
        if (data[at] === red && data[at + 1] === green && data[at + 2] === blue) pixels[tone]++;
    }
    const all = Object.values(pixels).reduce((sum, count) => sum + count);
    const cells = Object.entries(pixels).map(([tone, count]) => [tone, (12 * count) / all]);
    return Object.fromEntries(cells.map(([tone, count]) => [tone, Math.round(count)]));
  });

await step(
  "only pairs that are slower than usual have a colour, whatever their distance",
  async () => {
    // The pairs of the last node are far, and one pair is much slower than usual.
    const latency = (row, column) => (Math.max(row, column) === 3 ? 0.08 : 0.001);
    let slower = [];
    const page = await withNodes(() => ({ names: ["a", "b", "c", "far"], latency, slower }));
    await until(page, "legend", "Normal");
    assert.deepEqual(await tones(page), {
      calm: 12,
      slower: 0,
      slowest: 0,
      failed: 0,
      unmeasured: 0,
    });
    slower = [[0, 3]];
    await look(page);
    await page.waitForFunction(() => window.drawn.has("80.0"));
    await page.focus("#grid");
    for (const key of ["ArrowRight", "End"]) await page.keyboard.press(key);
    await until(page, "cell", "a → far: 80.0 ms instead of 1.00 ms. Reverse: 80.0 ms");
    const seen = await tones(page);
    assert.deepEqual([seen.calm, seen.slowest], [11, 1], JSON.stringify(seen));
    await page.context().close();
  },
);

await step("colours, counts and the headline agree with the numbers in the cells", async () => {
  // Both directions of one pair waited for a retransmission. The verdict knows of no failure yet.
  const latency = (row, column) => (row + column === 1 ? 1.006 : 0.001);
  const spikes = [[0, 1], [1, 0]];
  const failed = [[2, 3], [3, 2], [0, 3]];
  const page = await withNodes(() => ({ names: ["a", "b", "c", "d"], latency, spikes, failed }));
  await until(page, "counts", "Nodes4 of 4 reachablePaths9 of 12 healthy3 failing");
  await until(page, "verdict-text", "3 of 12 paths are failing");
  await until(page, "legend", "Normal");
  const seen = await tones(page);
  assert.deepEqual([seen.calm, seen.slower, seen.failed], [7, 2, 3], JSON.stringify(seen));
  const group = await page.evaluate(async () => {
    const { Bot } = await import("/ui/data/bot.js");
    const matrix = await new Bot().matrix("total", new AbortController().signal);
    return matrix.group([0], [1, 2]);
  });
  assert.ok(group.value > 1 && group.isSpike, "the median of a group is marked, too");
  await page.context().close();
});

await step("the panel of a pair names the direction of delay and of lost packets", async () => {
  const known = { delay_to_target_seconds: 0, delay_to_source_seconds: 0.01, lost_to_source: 2 };
  const page = await signedIn(home.url, (page) =>
    page.route("**/api/v2/pairs/*/*", async (route) => {
      const pair = await (await route.fetch()).json();
      const reverse = { ...pair.reverse, lost_to_target: 1, lost_to_source: 0 };
      await route.fulfill({ json: { ...pair, ...known, lost_to_target: 0, reverse } });
    }),
  );
  await until(page, "verdict-text", healthy);
  await page.goto(`${home.url}/?source=${home.name}&target=${victim.name}`);
  const way = `from ${victim.name} to ${home.name}`;
  await until(page, "pair", `${way} are delayed by 10.0 ms. The other direction is normal.`);
  const lost = page.locator("#pair tr", { hasText: "Lost packets" }).locator("td");
  assert.deepEqual(await lost.allTextContents(), ["0", "3"]);
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.context().close();
});

await step("all pairs of a dead node look alike", async () => {
  const page = await withNodes(() => ({ names: ["a", "b", "c", "gone"], dead: ["gone"] }));
  await until(page, "missing", "gone is unreachable");
  const seen = await tones(page);
  assert.deepEqual([seen.calm, seen.failed, seen.unmeasured], [6, 3, 3], JSON.stringify(seen));
  await page.context().close();
});

await step("the verdict can be pasted into a chat, also without HTTPS", async () => {
  const page = await signedIn(home.url, (page) =>
    page.addInitScript(() => Object.defineProperty(window, "isSecureContext", { value: false })),
  );
  await until(page, "verdict-text", healthy);
  await until(page, "counts", "healthy");
  await page.click("#copy");
  await until(page, "copied", "Copied");
  await page.focus("#mark-text");
  await page.keyboard.press("Control+V");
  const pasted = await page.inputValue("#mark-text");
  assert.ok(pasted.includes(`✔ ${healthy}`) && pasted.includes(home.url), pasted);
  assert.ok(!pasted.includes("token"), pasted);
  await page.context().close();
});

await step("a change that a user notes is in the list of what happened", async () => {
  const page = await signedIn(home.url);
  await until(page, "happened-list", "joined");
  await page.fill("#mark-text", "<b>kernel</b> 6.12 on rack 7");
  await page.press("#mark-text", "Enter");
  await until(page, "happened-list", "<b>kernel</b> 6.12 on rack 7");
  assert.equal(await page.inputValue("#mark-text"), "");
  await page.context().close();
});

await step("other bots are one click away, also while this one is down", async () => {
  const { hostname, port } = new URL(home.url);
  const node = (name, target, isSelf = false) => ({
    name,
    target,
    is_self: isSelf,
    state: "alive",
  });
  const nodes = [node(home.name, `${hostname}:1`, true), node("other", "192.0.2.7:1")];
  const page = await signedIn(home.url, (page) =>
    page.route("**/api/v2/nodes?*", (route) => route.fulfill({ json: { nodes } })),
  );
  await page.check("#metrics >> text=Failed probes");
  await until(page, "matrix-title", "Failed probes");
  await page.click("#others summary");
  const link = page.locator("#others-list a");
  assert.equal(await link.getAttribute("href"), `http://192.0.2.7:${port}/?metric=loss`);
  await accessible(page, "the menu of bots");
  await page.keyboard.press("Escape");
  await link.waitFor({ state: "hidden" });
  await page.route("**/api/v2/mesh", (route) => route.abort("connectionrefused"));
  await look(page);
  await until(page, "verdict-text", "No new data since");
  await until(page, "verdict-more", `Last known state: ${healthy}`);
  await page.locator("#verdict-more a").waitFor();
  await page.screenshot({ path: `${pictures}/down.png` });
  await page.context().close();
});
