// Tests creating and ending silences.

import assert from "node:assert/strict";
import { asked, bots, go, home, open, operator, signedIn, step, token, until } from "./browser.mjs";
import { PHONE, review } from "./review.mjs";

const MARKUP = bots.find(({ name }) => name.includes("<")).name;

async function silences() {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(`${home.url}/api/v2/silences`, { headers });
  const all = (await response.json()).silences;
  return all.filter(({ state }) => state === "active");
}

await step("a phone silences a node, and ends the silence with the same token", async () => {
  const page = await signedIn(home.url, (phone) => phone.setViewportSize(PHONE));
  await go(page, "nodes");
  await page.click("#nodes a:has-text('onerror')");
  await page.click("#view a:text-is('Silence')");
  await until(page, "silence-scope", `This mutes all alerts about ${MARKUP}, including outages.`);
  await page.fill("#silence-by", "<i>on-call</i>");
  await page.fill("#silence-reason", "<b>new disk</b>");
  await page.fill("#silence-token", token);
  await page.click("#silence-send");
  await until(page, "silence-note", "Nothing was changed.");
  assert.deepEqual(await silences(), []);

  await page.fill("#silence-token", operator);
  await page.click("#silence-send");
  await until(page, "silence-list", "set by <i>on-call</i>");
  const [{ covers, reason, by }] = await silences();
  assert.deepEqual([covers, reason], [[MARKUP], "<b>new disk</b>"]);
  assert.match(by, /^<i>on-call<\/i>/);
  await review(page, "silenced");
  await go(page, "overview");
  await until(page, "silences", `All alerts about ${MARKUP} are silenced`);

  await page.click("#silences a");
  await page.click("[data-key=end]");
  await page.locator("#silence-token").waitFor({ state: "hidden" });
  assert.equal(await page.inputValue("#silence-by"), "<i>on-call</i>");
  await page.click("#silence-send");
  await until(page, "silence-list", "Nothing is silenced.");
  assert.deepEqual(await silences(), []);

  const kept = await page.evaluate(() => JSON.stringify(localStorage) + document.cookie);
  assert.ok(!kept.includes(operator), "the token doesn't outlast the tab");
  assert.ok(asked.every((url) => !url.includes(operator)));
  await page.context().close();
});

await step("an operator isn't asked for the token again, and sees a label's nodes", async () => {
  const page = await open();
  await page.goto(`${home.url}/?tab=alerts`);
  await page.fill("#token", operator);
  await page.press("#token", "Enter");
  await page.click("#new-silence");
  await page.fill("#silence-covers", "zone=west");
  for (const { name } of bots.slice(3)) await until(page, "silence-scope", name);
  await page.locator("#silence-token").waitFor({ state: "hidden" });
  await page.fill("#silence-by", "on-call");
  await page.fill("#silence-start", new Date(Date.now() + 86_400_000).toISOString().slice(0, 16));
  await page.click("#silence-send");
  await until(page, "silence-list", "All alerts about zone=westScheduled");
  await page.click("[data-key=end]");
  await page.click("#silence-send");
  await until(page, "silence-list", "Nothing is silenced.");
  await page.context().close();
});
