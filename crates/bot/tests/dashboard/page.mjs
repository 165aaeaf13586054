// Tests the page in a real browser: `node page.mjs PLAN`. The files beside this one test other
// topics.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  accessible,
  asked,
  bots,
  browser,
  home,
  open,
  openIn,
  pictures,
  proxies,
  renewed,
  signOut,
  step,
  text,
  token,
  until,
  victim,
  wrong,
} from "./browser.mjs";

const page = await open();

await step("a wrong token is refused in words", async () => {
  await page.goto(home.url);
  await accessible(page, "the sign-in");
  await page.fill("#token", "not-the-token");
  await page.press("#token", "Enter");
  await until(page, "login-error", "didn't accept this token");
  assert.equal(await page.locator("#view").isVisible(), false);
});

await step("the right token shows the matrix, and stays in no address", async () => {
  await page.fill("#token", token);
  await page.press("#token", "Enter");
  await page.locator("#view").waitFor();
  await until(page, "matrix-title", `Status of paths between ${bots.length} nodes`);
  assert.equal(page.url(), `${home.url}/`);
  assert.deepEqual(
    asked.filter((url) => url.includes(token)),
    [],
  );
  assert.deepEqual(
    asked.filter((url) => !url.startsWith(home.url)),
    [],
    "the page asks this bot alone",
  );
});

await step("a healthy mesh is said to be healthy", async () => {
  await until(page, "verdict-text", `All ${bots.length} nodes can reach each other.`);
  await page.locator("#verdict.ok").waitFor();
  await accessible(page, "a healthy mesh");
  await page.screenshot({ path: `${pictures}/healthy.png` });
});

await step("names that look like markup are text", async () => {
  const strange = bots.find((bot) => bot.name.includes("<")).name;
  await page.goto(`${home.url}/?node=${encodeURIComponent(strange)}`);
  await until(page, "node", "Inbound");
  assert.equal(await page.locator("#node h2").textContent(), strange);
  assert.equal(await page.locator("main img").count(), 0);
});

await step("keys of labels and parameters that objects have anyway are only texts", async () => {
  for (const query of [
    "group=constructor",
    "group=__proto__",
    "group=toString",
    "metric=constructor",
    "view=constructor",
  ]) {
    await page.goto(`${home.url}/?${query}`);
    await until(page, "matrix-title", `Status of paths between ${bots.length} nodes`);
    assert.equal(await page.locator("#broken").isVisible(), false, query);
  }
});

await step("a link signs in an open page as well, and a token may have any sign", async () => {
  const linked = await open();
  await linked.goto(home.url);
  await linked.fill("#token", "no…token");
  await linked.press("#token", "Enter");
  await until(linked, "login-error", "That isn't a token");
  await linked.evaluate(() => (location.hash = "#token=wrong+token"));
  await until(linked, "login-error", "didn't accept this token");
  await linked.evaluate((token) => (location.hash = `#token=${token}`), token);
  await linked.locator("#view").waitFor();
  assert.equal(linked.url(), `${home.url}/`);
  await linked.context().close();
});

await step("a link signs in and forgets the token", async () => {
  const linked = await open();
  // A chat tool may add characters without width.
  await linked.goto(`${home.url}/#token=${token}%E2%80%8B`);
  await linked.locator("#view").waitFor();
  assert.equal(linked.url(), `${home.url}/`);
  await linked.context().close();
});

await step("the keyboard alone reaches a pair and a node", async () => {
  await page.goto(home.url);
  await until(page, "age", "Updated");
  await page.focus("#grid");
  await page.keyboard.press("ArrowRight");
  await page.keyboard.press("ArrowRight");
  assert.match(await text(page, "cell"), / → .*: .*\. Reverse: /);
  await page.keyboard.press("Enter");
  await until(page, "pair", "Jitter");
  assert.match(page.url(), /source=.*&target=/);
  await page.keyboard.press("n");
  await until(page, "node", "Inbound");
  await page.keyboard.press("Escape");
  await page.locator("#node").waitFor({ state: "hidden" });
  assert.equal(page.url(), `${home.url}/`);
});

await step("a pair shows phases, both directions, and a chart that grows", async () => {
  await page.goto(`${home.url}/?source=${home.name}&target=${encodeURIComponent(victim.name)}`);
  await until(page, "pair", "First request");
  await page.locator("#pair .uplot canvas").waitFor();
  await accessible(page, "a pair");
  // Both nodes trace the route.
  await page.click("#pair [data-key=trace]");
  await until(page, "pair", "with no router in between");
  await accessible(page, "a route");
  await page.screenshot({ path: `${pictures}/route.png` });
  // Another metric has its own chart.
  await page.check("#metrics >> text=Jitter");
  await page.locator("#pair [aria-label^=Jitter] canvas").waitFor();
  await page.check("#metrics >> text=Latency");
  // An updated panel keeps the focus and the selected text.
  await page.focus("#pair [data-key=swap]");
  await renewed(page);
  assert.equal(await page.evaluate(() => document.activeElement.dataset.key), "swap");
  await page.evaluate(() => getSelection().selectAllChildren(document.querySelector("#pair dl")));
  await renewed(page);
  assert.notEqual(await page.evaluate(() => String(getSelection())), "");
  await page.evaluate(() => getSelection().removeAllRanges());
  // The source of the opposite direction is another bot, which sends the phases. The panel names
  // this bot.
  await page.click("#pair [data-key=swap]");
  await until(page, "pair", `${victim.name}, just now`);
  await until(page, "pair", "Timing of the last probe");
});

await step("the metrics and the table show the same mesh", async () => {
  await page.goto(home.url);
  await page.locator("#view").waitFor();
  for (const metric of ["Request time", "Jitter", "Packet loss", "Failed probes"]) {
    await page.check(`#metrics >> text=${metric}`);
    await until(page, "matrix-title", `${metric} of paths between ${bots.length} nodes`);
  }
  await page.check("#views >> text=Table");
  await until(page, "table", `${bots.length * (bots.length - 1)} paths`);
  await accessible(page, "the table");
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    page.click("#table >> text=CSV"),
  ]);
  const lines = readFileSync(await saved.path(), "utf8").split("\r\n");
  assert.equal(lines.length, 1 + bots.length * (bots.length - 1));
  assert.equal(lines[0], "source,target,state,failure,loss_percent");
  assert.match(page.url(), /metric=loss&view=table/);
  await page.check("#metrics >> text=Latency");
  await until(page, "matrix-title", "Latency");
  const [total] = await Promise.all([
    page.waitForEvent("download"),
    page.click("#table >> text=CSV"),
  ]);
  const [names, first] = readFileSync(await total.path(), "utf8").split("\r\n");
  assert.match(names, /,total_microseconds$/);
  assert.match(first, /,ok,,[1-9]\d*$/, "a whole number of microseconds");
  await page.goBack();
  await page.goBack();
  assert.equal(await page.locator("#grid").isVisible(), true, "the URL is the state");
});

await step("a host that stands still turns the verdict and its column red, and back", async () => {
  await page.goto(home.url);
  await page.locator("#view").waitFor();
  process.kill(victim.pid, "SIGSTOP");
  await until(page, "verdict-text", `${victim.name} is unreachable`);
  await page.waitForFunction(() =>
    document.getElementById("verdict").classList.contains("critical"),
  );
  await until(page, "incidents", "Open incidents (1)");
  await page.click(".incident >> text=Highlight paths");
  await until(page, "incidents", "paths are affected");
  assert.match(page.url(), /incident=/);
  await accessible(page, "an incident");
  // Opens the page through a proxy that buffers responses and drops the page's own header, on a
  // computer whose clock is five hours fast.
  const late = await open();
  await late.addInitScript(() => {
    const now = Date.now;
    Date.now = () => now() + 5 * 3600 * 1000;
  });
  await late.goto(`${proxies.buffering}#token=${token}`);
  await until(late, "verdict-text", `${victim.name} is unreachable`);
  await until(late, "incidents", "Open incidents (1)");
  assert.match(await text(late, "verdict-more"), /^Started at \d\d:\d\d:\d\d UTC, \d+ s ago\. /);
  await until(late, "missing", `${victim.name} is unreachable`);
  await page.screenshot({ path: `${pictures}/broken.png` });
  const grid = await open({ colorScheme: "dark" });
  await grid.goto(`${home.url}/#token=${token}`);
  await until(grid, "legend", "Failing (timeout)");
  await accessible(grid, "the dark page");
  await grid.screenshot({ path: `${pictures}/dark.png` });
  await grid.context().close();
  process.kill(victim.pid, "SIGCONT");
  await until(page, "verdict-text", `All ${bots.length} nodes can reach each other.`);
  await until(page, "happened-list", `${victim.name} was unreachable (`);
  await until(late, "verdict-text", `All ${bots.length} nodes can reach each other.`);
  await late.context().close();
});

await step("a page that is paused or hidden asks nothing", async () => {
  await page.goto(home.url);
  await until(page, "age", "Updated");
  await page.click("#live");
  await until(page, "live", "Resume");
  await page.check("#metrics >> text=Failed probes");
  await until(page, "matrix-title", "Failed probes");
  const hidden = await openIn(page.context());
  await hidden.goto(`${home.url}/#token=${token}`);
  await until(hidden, "age", "Updated");
  const show = (isHidden) =>
    hidden.evaluate((isHidden) => {
      Object.defineProperty(document, "hidden", { value: isHidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, isHidden);
  await show(true);
  // Only time can show that there are no more requests. This waits for two update intervals of a
  // visible page. An update that has begun still sends its further requests first.
  let late = [];
  for (let round = 0; round < 3; round += 1) {
    const before = asked.length;
    await page.waitForTimeout(4_500);
    late = asked.slice(before);
    if (late.length === 0) break;
  }
  assert.deepEqual(late, []);
  // It only asks for the verdict, to keep its title true.
  await hidden.route("**/api/v2/verdict", (route) =>
    route.fulfill({ json: { verdict: "a fault", severity: "critical" } }),
  );
  await hidden.waitForFunction(() => document.title.startsWith("● "), null, { polling: 200 });
  await Promise.all([
    hidden.waitForRequest((request) => request.url().includes("matrix")),
    show(false),
  ]);
  await hidden.close();
  await page.click("#live");
  await page.waitForRequest((request) => request.url().includes("matrix"));
});

await step("a phone shows it in one column", async () => {
  const phone = await open({
    viewport: { width: 390, height: 844 },
    hasTouch: true,
    isMobile: true,
  });
  await phone.goto(`${home.url}/#token=${token}`);
  await until(phone, "verdict-text", "reach each other");
  const [wide, room] = await phone.evaluate(() => [
    document.documentElement.scrollWidth,
    document.documentElement.clientWidth,
  ]);
  assert.ok(wide <= room, `the page is ${wide} pixels wide on ${room}`);
  await accessible(phone, "the phone");
  // A cell of the last row, which is not that of a node with itself.
  const { width, height } = await phone.locator("#canvas").boundingBox();
  await phone.tap("#canvas", { position: { x: 0.75 * width, y: height - 12 } });
  await until(phone, "pair", "Jitter");
  // The panel and the matrix are both in the window.
  const visible = await phone.evaluate(() => {
    const { top, bottom } = document.getElementById("pair").getBoundingClientRect();
    const grid = document.getElementById("grid").getBoundingClientRect();
    return top > grid.top && grid.top > -1 && bottom <= innerHeight;
  });
  assert.equal(visible, true);
  await phone.screenshot({ path: `${pictures}/phone.png` });
  await phone.context().close();
});

await step("a bot that stops under the page is not shown as alive", async () => {
  await page.goto(home.url);
  await until(page, "verdict-text", "reach each other");
  // The matrix arrives after the verdict. The test needs it, because only existing data can become
  // old.
  await until(page, "age", "Updated");
  process.kill(home.pid, "SIGSTOP");
  await until(page, "broken", "The bot hasn't responded for 8 s.");
  assert.equal(await page.locator("#broken").isVisible(), true);
  await page.waitForFunction(() => document.getElementById("age").classList.contains("old"));
  process.kill(home.pid, "SIGCONT");
  await page.waitForFunction(() => document.getElementById("broken").hidden);
});

await step("signing out forgets the token", async () => {
  await signOut(page);
  await page.locator("#login").waitFor();
  await page.goto(home.url);
  await page.locator("#login").waitFor();
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
});

await import("./outages.mjs");
await import("./views.mjs");
await import("./tabs.mjs");
await import("./checks.mjs");
await import("./silences.mjs");
await import("./forms.mjs");
await import("./sessions.mjs");
await import("./places.mjs");
await import("./past.mjs");
await import("./pulse.mjs");
await import("./picture.mjs");

assert.deepEqual(wrong, [], "nothing went wrong in the page");
await browser.close();
console.log("the page works");
