// Opens the page of a mesh with rules, checks it, and saves screenshots in light and dark.
// node rules.mjs TOOLS CHROMIUM URL PICTURE SHAPE

import assert from "node:assert/strict";
import { createRequire } from "node:module";

const [tools, executablePath, url, picture, shape] = process.argv.slice(2);
const { chromium } = createRequire(`${tools}/`)("playwright-core");
const args = ["--no-sandbox", "--disable-gpu", "--disable-background-networking"];
const browser = await chromium.launch({ executablePath, args });

/** Runs in the page: the share of the picture that shows working pairs, and a failed cell. */
function survey() {
  const canvas = document.getElementById("canvas");
  const { width, height } = canvas;
  const image = canvas.getContext("2d").getImageData(0, 0, width, height);
  const pixels = new Uint32Array(image.data.buffer);
  const colour = (name) => {
    const hex = getComputedStyle(canvas).getPropertyValue(name).trim().slice(1);
    return parseInt(`ff${hex.match(/../g).toReversed().join("")}`, 16);
  };
  const [working, failed] = [colour("--working"), pixels.indexOf(colour("--failed"))];
  return {
    working: pixels.filter((pixel) => pixel === working).length / pixels.length,
    failed: failed < 0 ? null : { x: (failed % width) + 2, y: Math.floor(failed / width) + 2 },
  };
}

async function look(colorScheme) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 900 }, colorScheme });
  page.on("pageerror", (error) => {
    throw error;
  });
  const shows = (id, text) => page.locator(id, { hasText: text }).waitFor({ timeout: 60_000 });
  await page.goto(url);
  await shows("#legend", shape === "tiers" ? "Not required" : "Normal");
  await shows("#rules", shape === "tiers" ? "tier=cache" : "role=hub");
  await page.screenshot({ path: `${picture}-${colorScheme}.png` });
  const { working, failed } = await page.evaluate(survey);
  assert.ok(working > (shape === "tiers" ? 0.1 : 0.4), `working pairs fill ${working}`);
  assert.ok(failed, "the dead node is red");
  await page.click("#canvas", { position: failed });
  await shows("#pair", "required by");
  if (shape !== "tiers") await shows("#pair h2", "host-0417");
  await page.screenshot({ path: `${picture}-${colorScheme}-pair.png` });
  await page.close();
}

await look("light");
await look("dark");
await browser.close();
