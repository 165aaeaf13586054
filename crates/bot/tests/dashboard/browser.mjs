// Starts a browser, and has the functions that all steps use. The plan is JSON with the bots, the
// proxies, the token and a folder for screenshots.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(process.env.CANARY_TEST_TOOLS + "/");
const { chromium } = require("playwright-core");
const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");
export const { bots, proxies, token, operator, chrome, pictures } = JSON.parse(process.argv[2]);
export const [home, victim] = bots;

export const browser = await chromium.launch({
  executablePath: chrome,
  args: [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
  ],
});

/** Every request that the page made, and everything that went wrong in it. */
export const asked = [];
export const wrong = [];

export async function open(options = {}) {
  // The bots issue their own certificates.
  const usual = { viewport: { width: 1280, height: 900 }, ignoreHTTPSErrors: true };
  return openIn(await browser.newContext({ ...usual, ...options }));
}

/** A further tab of the same browser. */
export async function openIn(context) {
  const page = await context.newPage();
  page.setDefaultTimeout(30_000);
  // Chromium ends all requests when a network interface of the machine comes or goes, as it does if
  // other tests create network namespaces.
  const { goto } = page;
  page.goto = async (...options) => {
    for (;;) {
      try {
        return await goto.apply(page, options);
      } catch (error) {
        if (!error.message.includes("ERR_NETWORK_CHANGED")) throw error;
      }
    }
  };
  page.on("request", (request) => asked.push(request.url()));
  page.on("pageerror", (error) => wrong.push(error.message));
  page.on(
    "console",
    (message) =>
      message.type() === "error" &&
      !/status of \d|ERR_/.test(message.text()) &&
      wrong.push(message.text()),
  );
  page.on("dialog", (dialog) => wrong.push(`a dialog: ${dialog.message()}`) && dialog.dismiss());
  return page;
}

/** A page that is signed in at this address. */
export async function signedIn(url, prepare = () => {}) {
  const page = await open();
  await prepare(page);
  await page.goto(`${url}/#token=${token}`);
  return page;
}

/** Has the page ask now, as when it is shown again. */
export const look = (page) =>
  page.evaluate(() => void document.dispatchEvent(new Event("visibilitychange")));

/** What a page says of a mesh without faults. */
export const healthy = `All ${bots.length} nodes can reach each other.`;

export const text = (page, id) => page.locator(`#${id}`).textContent();

/** Waits until an element has these words. A failure quotes the page. */
export async function until(page, id, words) {
  try {
    await page.waitForFunction(
      ([id, words]) => document.getElementById(id)?.textContent.includes(words),
      [id, words],
      { timeout: 60_000, polling: 100 },
    );
  } catch (cause) {
    const shown = await page.innerText("body");
    throw new Error(`#${id} lacks "${words}". The page says:\n${shown.slice(0, 2000)}`, { cause });
  }
}

/** Waits until the open panel was renewed: the second answer comes after the first was drawn. */
export async function renewed(page) {
  for (let answers = 0; answers < 2; answers++)
    await page.waitForResponse((response) => response.url().includes("/pairs/"));
}

/** Opens a view from the navigation bar. */
export const go = (page, tab) => page.click(`#tab-${tab}`);

export async function signOut(page) {
  await page.click("#others summary");
  await page.click("#signout");
}

export async function accessible(page, what) {
  await page.evaluate(axe);
  const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ["violations"] }));
  const found = violations.map(
    (violation) =>
      `${violation.id}: ${violation.help}: ${violation.nodes.map((node) => node.html).join(" ")}`,
  );
  assert.deepEqual(found, [], what);
  // Users would paste invisible characters together with a copied name.
  const shown = await page.evaluate(() => document.body.innerText);
  assert.doesNotMatch(shown, /[\u200b-\u200f\u2060-\u2069\ufeff]/, `${what}: invisible characters`);
}

export async function step(name, body) {
  const begun = Date.now();
  try {
    await body();
  } catch (error) {
    console.error(`step failed: ${name}\n${error.stack}`);
    process.exit(1);
  }
  console.log(`${String(Date.now() - begun).padStart(6)} ms  ${name}`);
}
