// Tests that a form makes its change once, and says what became of it.

import assert from "node:assert/strict";
import { go, home, open, operator, signedIn, step, token, until } from "./browser.mjs";
import { review } from "./review.mjs";

async function ask(path) {
  const headers = { Authorization: `Bearer ${token}` };
  return (await fetch(`${home.url}/api/v2/${path}`, { headers })).json();
}

/** The next change reaches the bot, but its response is lost. */
async function loseResponse(page, path) {
  let isLost = false;
  await page.route(`**/api/v2/${path}`, async (route) => {
    if (isLost || route.request().method() === "GET") return route.fallback();
    isLost = true;
    await route.fetch();
    return route.abort("connectionreset");
  });
}

await step("a note is saved once, after a double click or a lost response", async () => {
  const page = await signedIn(home.url);
  await page.fill("#mark-text", "clicked twice");
  await page.evaluate(() => {
    const form = document.querySelector(".note-form");
    form.requestSubmit();
    form.requestSubmit();
  });
  await until(page, "warning", "only in memory");
  await loseResponse(page, "marks");
  await page.fill("#mark-text", "sent twice");
  await page.press("#mark-text", "Enter");
  await until(page, "view", "It's safe to try again.");
  await page.press("#mark-text", "Enter");
  await page.waitForFunction(() => !document.getElementById("mark-text").value);
  const { events } = await ask("events?topics=mark");
  const notes = events.map(({ text }) => text).filter((text) => text?.endsWith(" twice"));
  assert.deepEqual(notes, ["clicked twice", "sent twice"]);

  const detail = "the mark is set, but no bot could store that: the disk is full";
  await page.route("**/api/v2/marks", (route) =>
    route.fulfill({ status: 507, contentType: "application/problem+json", json: { detail } }),
  );
  await page.fill("#mark-text", "not stored");
  await page.press("#mark-text", "Enter");
  await until(page, "warning", "The mark is set, but no bot could store that");
  assert.equal(await page.inputValue("#mark-text"), "");
  await page.context().close();
});

await step("a silence is set and ended once if the responses are lost", async () => {
  const page = await open();
  await page.goto(`${home.url}/#token=${operator}`);
  await go(page, "alerts");
  await page.click("#new-silence");
  await page.fill("#silence-covers", "nobody");
  await page.fill("#silence-by", "on-call");
  await page.locator("#silence-token").waitFor({ state: "hidden" });
  await page.click("#silence-send");
  await until(page, "silence-note", "open incident in this mesh.");

  const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);
  await page.fill("#silence-covers", "zone=west");
  await page.fill("#silence-reason", "victim");
  await page.fill("#silence-start", `${day}T06:00`);
  await until(page, "silence-period", `until ${day} 08:00 UTC`);
  await loseResponse(page, "silences");
  await page.click("#silence-send");
  await until(page, "silence-note", "It's safe to try again.");
  await review(page, "silence-form");
  await page.click("#silence-send");
  await page.locator("#silence").waitFor({ state: "hidden" });
  await until(page, "silence-list", `From ${day} 06:00:00 UTC to ${day} 08:00:00 UTC`);
  assert.equal((await ask("silences")).silences.length, 1);

  await loseResponse(page, "silences/*");
  await page.click("[data-key=end]");
  await page.click("#silence-send");
  await until(page, "silence-list", "Nothing is silenced.");
  await page.context().close();
});
