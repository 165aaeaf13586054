// Tests the page in different environments: behind proxies, in old browsers, in many tabs, and in
// meshes with long names.

import assert from "node:assert/strict";
import {
  accessible,
  healthy,
  home,
  look,
  open,
  openIn,
  pictures,
  proxies,
  signedIn,
  step,
  text,
  token,
  until,
  wrong,
} from "./browser.mjs";
import { withNodes } from "./nodes.mjs";

await step("behind single sign-on the page works, and says when the sign-in is over", async () => {
  const page = await signedIn(proxies.signOn);
  await until(page, "verdict-text", healthy);
  await page.context().clearCookies();
  await look(page);
  await until(page, "broken", "Reload to sign in again.");
  assert.match(await text(page, "broken"), /^A proxy in front of this bot is redirecting/);
  await accessible(page, "a sign-in that is over");
  await page.screenshot({ path: `${pictures}/signed-off.png` });
  await page.reload();
  await until(page, "verdict-text", healthy);
  assert.equal(await page.locator("#broken").isVisible(), false);
  await page.context().close();
});

await step(
  "behind a proxy with a password of its own, a wrong token leaves that password alone",
  async () => {
    const page = await open();
    await page.goto(proxies.password);
    await page.fill("#token", "not-the-token");
    await page.press("#token", "Enter");
    await until(page, "login-error", "didn't accept this token");
    await page.fill("#token", token);
    await page.press("#token", "Enter");
    await until(page, "verdict-text", healthy);
    await until(page, "age", "Updated");
    assert.equal(await page.locator("#broken").isVisible(), false);
    await page.context().close();
  },
);

await step("every kind of error has its own words", async () => {
  const page = await signedIn(home.url);
  await until(page, "age", "Updated");
  const html = (status) => (route) =>
    route.fulfill({ status, contentType: "text/html", body: "<h1>a page of a proxy</h1>" });
  const problem = (status, detail) => (route) =>
    route.fulfill({
      status,
      contentType: "application/problem+json",
      body: JSON.stringify({ status, detail }),
    });
  const json = (body) => (route) => route.fulfill({ contentType: "application/json", body });
  const table = [
    [
      html(200),
      /^A proxy .* sent its own web page, .* Reload to sign in again\./,
    ],
    [
      html(401),
      /^A proxy .* is refusing requests \(HTTP 401\)\. Reload to sign in/,
    ],
    [
      html(403),
      /^A proxy .* is refusing requests \(HTTP 403\)\. Reload to sign in/,
    ],
    [html(404), /^There's no Canary Bot API at this address \(HTTP 404\)\./],
    [html(429), /^A proxy .* is rate-limiting requests/],
    [html(502), /^A proxy .* isn't getting a response from it \(HTTP 502\)\. Either the bot/],
    [html(504), /^A proxy .* isn't getting a response from it \(HTTP 504\)\./],
    [problem(500, "the disk is full"), /^The request failed: the disk is full\./],
    [(route) => route.abort("connectionrefused"), /^This bot is unreachable\./],
    [json("{}"), /^A proxy in front of this bot sent its own JSON/],
    [
      json('{"error":"upstream"}'),
      /^A proxy .* sent its own JSON instead of the bot's\. .* Retrying\./,
    ],
    [json("null"), /^A proxy .* sent its own JSON/],
    [json("no upstream"), /^A proxy .* sent its own JSON/],
    [
      (route) =>
        route.fulfill({
          status: 503,
          contentType: "application/problem+json",
          body: "no upstream",
        }),
      /^A proxy .* isn't getting a response from it \(HTTP 503\)\./,
    ],
  ];
  for (const [answer, words] of table) {
    await page.route("**/api/v2/mesh", answer);
    await look(page);
    await page.waitForFunction(
      (words) => new RegExp(words).test(document.getElementById("broken").textContent),
      words.source,
    );
    assert.match(await text(page, "broken"), /The data below is from \d\d:\d\d:\d\d UTC/);
    await page.unroute("**/api/v2/mesh");
  }
  await look(page);
  await page.waitForFunction(() => document.getElementById("broken").hidden);
  // The token was revoked.
  await page.route("**/api/v2/mesh", problem(403, ""));
  await until(page, "login-error", "You've been signed out. The bot didn't accept this token.");
  await page.context().close();
});

/** Takes away what came after Chrome 109, Firefox 115 or Safari 16.4. */
function makeOld() {
  const later = [
    [AbortSignal, ["any"]],
    [URLSearchParams.prototype, ["size"]],
    [Array, ["fromAsync"]],
    [Array.prototype, ["toSorted", "toReversed", "toSpliced", "with"]],
    [Object, ["groupBy"]],
    [Map, ["groupBy"]],
    [
      Set.prototype,
      [
        "union",
        "intersection",
        "difference",
        "symmetricDifference",
        "isSubsetOf",
        "isSupersetOf",
        "isDisjointFrom",
      ],
    ],
    [Promise, ["withResolvers", "try"]],
    [String.prototype, ["isWellFormed", "toWellFormed"]],
    [
      Iterator.prototype,
      [
        "map",
        "filter",
        "take",
        "drop",
        "flatMap",
        "reduce",
        "toArray",
        "forEach",
        "some",
        "every",
        "find",
      ],
    ],
    [RegExp, ["escape"]],
    [URL, ["parse", "canParse"]],
    [Element.prototype, ["checkVisibility", "setHTMLUnsafe", "moveBefore"]],
    [HTMLElement.prototype, ["showPopover", "togglePopover"]],
    [Response, ["json"]],
    [Response.prototype, ["bytes"]],
    [Blob.prototype, ["bytes"]],
    [Uint8Array, ["fromBase64", "fromHex"]],
    [ReadableStream, ["from"]],
    [ReadableStream.prototype, [Symbol.asyncIterator, "values"]],
  ];
  for (const [holder, names] of later) for (const name of names) delete holder[name];
  for (const name of ["requestIdleCallback", "Iterator", "scheduler", "navigation", "cookieStore"])
    delete window[name];
}

await step("a browser of three years ago shows the page", async () => {
  const page = await signedIn(home.url, (page) => page.addInitScript(makeOld));
  await until(page, "verdict-text", healthy);
  await page.check("#metrics >> text=Failed probes");
  await until(page, "matrix-title", "Failed probes");
  assert.match(page.url(), /\?metric=loss$/);
  await page.check("#views >> text=Table");
  await page.click("#table td button");
  await page.locator("#pair .uplot canvas").waitFor();
  assert.equal(await page.locator("#broken").isVisible(), false);
  const styles = await page.evaluate(async () =>
    (
      await Promise.all(
        [...document.styleSheets].map((sheet) => fetch(sheet.href).then((answer) => answer.text())),
      )
    ).join("\n"),
  );
  assert.doesNotMatch(styles, /:has\(|&|@scope|@starting-style|text-wrap|subgrid|\d[dsl]v[hw]/);
  assert.doesNotMatch(styles, /light-dark\(|color-mix\(|oklch\(/);
  await page.context().close();
});

await step("a browser that is too old, or a part that is missing, is one sentence", async () => {
  const old = await signedIn(home.url, (page) => page.addInitScript(() => delete Object.hasOwn));
  await until(old, "broken", "This browser is too old for the dashboard.");
  assert.deepEqual(wrong.splice(0), ["Object.hasOwn is not a function"]);
  assert.equal(await old.locator("#broken").isVisible(), true);
  const cut = await signedIn(home.url, (page) => page.route("**/app.js", (route) => route.abort()));
  await until(cut, "broken", "Part of the dashboard didn't load:");
  await Promise.all([old, cut].map((page) => page.context().close()));
});

await step("a request that fails once is no problem", async () => {
  // A browser ends all requests when the network of its computer changes.
  const once = async (page, url) => {
    await page.route(url, (route) => route.abort("connectionreset"), { times: 1 });
  };
  const page = await signedIn(home.url, (page) => once(page, "**/grid.js"));
  await until(page, "verdict-text", healthy);
  await until(page, "age", "Updated");
  await page.evaluate(() => {
    const notice = document.getElementById("broken");
    const see = () => (window.wasBroken ||= !notice.hidden);
    new MutationObserver(see).observe(notice, { attributes: true });
  });
  for (const path of ["matrix", "mesh"]) {
    await once(page, `**/api/v2/${path}*`);
    const answered = page.waitForResponse((response) => response.url().includes("matrix"));
    await Promise.all([answered, look(page)]);
  }
  assert.notEqual(await page.evaluate(() => window.wasBroken), true);
  await page.context().close();
});

await step("ten windows of one browser all work", async () => {
  const first = await signedIn(home.url);
  const pages = [first];
  while (pages.length < 10) pages.push(await openIn(first.context()));
  await Promise.all(pages.slice(1).map((page) => page.goto(`${home.url}/#token=${token}`)));
  await Promise.all(pages.map((page) => until(page, "age", "Updated")));
  // All pages continue to update.
  const ages = await Promise.all(pages.map((page) => page.getAttribute("#age", "datetime")));
  await Promise.all(
    pages.map((page, index) =>
      page.waitForFunction(
        (old) => document.getElementById("age").dateTime !== old,
        ages[index],
        { polling: 200 },
      ),
    ),
  );
  for (const page of pages) assert.equal(await page.locator("#broken").isVisible(), false);
  await first.context().close();
});

await step("long names show where they differ, and whole under the pointer", async () => {
  let names = [];
  const page = await withNodes(() => names);
  for (const [given, short] of [
    [
      [
        "ip-10-0-1-34.eu-central-1.compute.internal",
        "ip-10-0-2-34.eu-central-1.compute.internal",
        "ip-10-0-3-7.eu-central-1.compute.internal",
      ],
      ["…1-34…", "…2-34…", "…3-7…"],
    ],
    // The names differ in only one character.
    [
      ["rack1-node-1.dc.example.org", "rack1.node-1.dc.example.org"],
      ["rack1-…", "rack1.…"],
    ],
    // A short name needs no abbreviation, and has no common part with the others.
    [
      [
        "production-frontend-europe-01",
        "production-frontend-europe-02",
        "production-frontend-europe-03",
        "gw",
      ],
      ["…01", "…02", "gw"],
    ],
    [
      ["alpha.network.example.com", "beta.network.example.com"],
      ["alpha…", "beta…"],
    ],
  ]) {
    names = given;
    await look(page);
    await until(page, "matrix-title", `${names.length} nodes`);
    const drawn = await page.evaluate(() => [...window.drawn.values()]);
    assert.deepEqual(
      short.filter((name) => !drawn.includes(name)),
      [],
      `drawn: ${drawn}`,
    );
    assert.deepEqual(
      names.filter((name) => name.length > 16 && drawn.includes(name)),
      [],
    );
    await until(page, "legend", "Names omit “");
    // The height of the canvas fits its rows, and the last row has the last name.
    const { x, y, height } = await page.locator("#canvas").boundingBox();
    await page.mouse.move(x + 5, y + height - 10);
    await page.waitForFunction(
      (name) =>
        document.getElementById("canvas").title === name &&
        document.getElementById("cell").textContent === name,
      [...names].sort().at(-1),
    );
    await page.mouse.move(0, 0);
  }
  await page.screenshot({ path: `${pictures}/names.png` });
  await page.context().close();
});

await step("a small screen breaks long names in the table, and no words", async () => {
  const names = [1, 2, 3].map(
    (number) => `ip-10-0-${number}-34.eu-central-1.compute.internal.example.org`,
  );
  const page = await withNodes(() => names);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.check("#views >> text=Table");
  await until(page, "table", "6 paths");
  const broken = await page.evaluate(() => {
    const lines = (part) => {
      const range = document.createRange();
      range.selectNodeContents(part.querySelector("button") ?? part);
      return new Set([...range.getClientRects()].map((box) => Math.round(box.top))).size;
    };
    const words = [...document.querySelectorAll("#table th, #table td:not(.name)")];
    return words
      .filter((part) => !part.querySelector(".hidden") && lines(part) > 1)
      .map((part) => part.textContent);
  });
  assert.deepEqual(broken, []);
  const [wide, room] = await page.evaluate(() => [
    document.documentElement.scrollWidth,
    document.documentElement.clientWidth,
  ]);
  assert.ok(wide <= room, `the page is ${wide} pixels wide on ${room}`);
  await page.screenshot({ path: `${pictures}/small-table.png` });
  await page.context().close();
});

await step("nodes that were searched for among 500 are legible", async () => {
  const page = await withNodes(() => Array.from({ length: 500 }, (_, index) => `node-${index}`));
  await until(page, "matrix-title", "500 nodes");
  await page.fill("#find", "node-49");
  await page.waitForFunction(() => window.drawn.has("node-49") && window.drawn.has("node-499"));
  await page.screenshot({ path: `${pictures}/found.png` });
  await page.context().close();
});
