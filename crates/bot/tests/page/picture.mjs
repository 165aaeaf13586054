// Tests which routers the picture of a route marks as broken.

import assert from "node:assert/strict";
import { healthy, home, signedIn, step, until } from "./browser.mjs";

/** Each letter of `routers` is a hop. */
const trace = (routers, end, port) => {
  const hops = Array.from(routers, (address) => ({ address }));
  return { hops, end, source_port: port };
};

await step("the picture marks only the routers that the traces prove", async () => {
  const page = await signedIn(home.url);
  await until(page, "verdict-text", healthy);
  const marked = (now, alike, isLossy) => {
    const there = { now: trace(now, "silent", 1), before: trace("abz", "reached", 2) };
    const route = { source: "duck", target: "owl", there, back: {}, alike };
    const draw = async (given) => {
      const { picture } = await import("/ui/picture.js");
      return Array.from(picture(...given).querySelectorAll("g.broken"), (box) => box.textContent);
    };
    return page.evaluate(draw, [route, null, isLossy]);
  };
  assert.deepEqual(await marked("a", [], false), ["b"]);
  assert.deepEqual(await marked("a", [], true), ["?"], "b may be the link that works");
  assert.deepEqual(await marked("a", [trace("acz", "reached", 3)], true), ["b"]);
  const lostBack = [trace("a", "silent", 3), trace("ac", "silent", 4)];
  assert.deepEqual(await marked("a", lostBack, true), ["b"], "c answers, and b no longer does");
  assert.deepEqual(await marked("ab", [trace("ac", "silent", 3)], false), ["z", "?"]);
  await page.context().close();
});
