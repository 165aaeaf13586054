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
    const traces = [trace(now, "silent", 1), ...alike];
    const before = [trace("abz", "reached", 2)];
    const draw = async (given) => {
      const { graph } = await import("/ui/shared/route-graph.js");
      const broken = graph(...given).stops.filter(({ tone }) => tone === "broken");
      return broken.map(({ label }) => label);
    };
    return page.evaluate(draw, [["duck", "owl"], traces, before, isLossy]);
  };
  assert.deepEqual(await marked("a", [], false), ["b"]);
  assert.deepEqual(await marked("a", [], true), ["?"], "b may be the link that works");
  assert.deepEqual(await marked("a", [trace("acz", "reached", 3)], true), ["b"]);
  const lostBack = [trace("a", "silent", 3), trace("ac", "silent", 4)];
  assert.deepEqual(await marked("a", lostBack, true), ["b"], "c answers, and b no longer does");
  assert.deepEqual(await marked("ab", [trace("ac", "silent", 3)], false), ["z", "?"]);
  await page.context().close();
});
