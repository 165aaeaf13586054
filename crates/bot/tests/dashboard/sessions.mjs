// Tests signing in and out: through a proxy, in several tabs, and without site data.

import assert from "node:assert/strict";
import { go, healthy, home, open, openIn, proxies, signedIn, signOut } from "./browser.mjs";
import { step, token, until } from "./browser.mjs";

await step("the manual's sign-on needs no token, and a silence records its user", async () => {
  const stranger = await fetch(`${proxies.recipe}/api/v2/verdict`, {
    headers: { "Canary-User": "mallory" },
    redirect: "manual",
  });
  assert.equal(stranger.status, 302);
  const page = await open({ extraHTTPHeaders: { "Canary-User": "mallory" } });
  await page.goto(proxies.recipe);
  await until(page, "verdict-text", healthy);
  await until(page, "user", "Signed in as ada@example.net");
  assert.equal(await page.locator("#signout").count(), 0);
  await go(page, "alerts");
  await page.click("#new-silence");
  await page.fill("#silence-covers", "victim");
  assert.equal(await page.locator("#silence-by, #silence-token").count(), 0);
  await page.click("#silence-send");
  await until(page, "silence-list", "set by ada@example.net");
  await page.click("[data-key=end]");
  await page.click("#silence-send");
  await until(page, "silence-list", "Nothing is silenced.");
  await page.context().close();
});

await step("signing out signs out all tabs, also one that was elsewhere", async () => {
  const first = await signedIn(home.url);
  const [second, away] = [await openIn(first.context()), await openIn(first.context())];
  for (const page of [second, away]) await page.goto(`${home.url}/#token=${token}`);
  for (const page of [first, second, away]) await until(page, "age", "Updated");
  await away.goto(`${home.url}/docs`);
  await signOut(first);
  await second.locator("#login").waitFor();
  await away.goto(home.url);
  await away.locator("#login").waitFor();
  await away.fill("#token", token);
  await away.press("#token", "Enter");
  await until(away, "age", "Updated");
  await away.reload();
  await until(away, "age", "Updated");
  await first.context().close();
});

await step("the dashboard works if the browser blocks site data", async () => {
  const page = await open();
  await page.addInitScript(() => {
    const get = () => {
      throw new DOMException("Access is denied for this document.", "SecurityError");
    };
    for (const name of ["localStorage", "sessionStorage"]) {
      Object.defineProperty(window, name, { get });
    }
  });
  await page.goto(`${home.url}/?tab=alerts`);
  await page.fill("#token", token);
  await page.check("#stay");
  await page.press("#token", "Enter");
  await page.click("#new-silence");
  await page.locator("#silence-by").waitFor();
  await signOut(page);
  await page.locator("#login").waitFor();
  await page.context().close();
});
