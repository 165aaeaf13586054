// Starts the bots of the plan with checks of three services, and reads the state of each view.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { bots, home, openIn, pictures, token } from "./browser.mjs";

const { program } = JSON.parse(process.argv[2]);

/** The services whose names are in here respond with HTTP 503. */
export const broken = new Set();

const server = createServer((request, response) => {
  response.statusCode = broken.has(request.url.slice(1)) ? 503 : 200;
  response.end();
});
await once(server.listen(0, "127.0.0.1"), "listening");

const check = (name, team) => {
  const url = `http://127.0.0.1:${server.address().port}/${name}`;
  return `--check=${url}#name=${name}&every=2s&label=team=${team}`;
};
const runtimeDirectory = (bot) => `${pictures}/run-${bot.name}`;

export function start(bot) {
  const checks = [check("shop", "web"), check("ledger", "finance")];
  if (bot.name === "victim") checks.push(check("printer", "office"));
  const env = { XDG_STATE_HOME: "/dev/null", RUNTIME_DIRECTORY: runtimeDirectory(bot) };
  bot.process = spawn(program, [...bot.flags, ...checks], { env, stdio: "ignore" });
}

/** Stops a bot the way systemd does for a reboot. */
export function reboot(bot) {
  mkdirSync(runtimeDirectory(bot));
  writeFileSync(`${runtimeDirectory(bot)}/returning`, "");
  bot.process.kill();
}

process.on("exit", () => bots.forEach((bot) => bot.process?.kill("SIGKILL")));

/** Waits until the first bot serves its dashboard. */
export async function isReady() {
  for (let attempt = 0; attempt < 300; attempt++) {
    if (await fetch(`${home.url}/readyz`).then(({ ok }) => ok, () => false)) return;
    await new Promise((done) => setTimeout(done, 200));
  }
  throw new Error("the first bot didn't start");
}

export const VIEWS = {
  overview: "",
  incidents: "tab=incidents",
  nodes: "tab=nodes",
  node: "tab=nodes&node=victim",
  panel: `source=${home.name}&target=victim`,
  path: `source=${home.name}&target=victim&chart=1h`,
  services: "tab=services",
  month: "tab=services&period=30d",
  service: "target=shop&chart=1h",
  alerts: "tab=alerts",
  reports: "tab=reports&period=1d",
  wall: "tab=wall",
};

export async function openView(context, query, prepare = () => {}) {
  const page = await openIn(context);
  await prepare(page);
  await page.goto(`${home.url}/?${query}#token=${token}`);
  return page;
}

/** Runs in the browser. Measurements and durations keep changing, so it leaves out numbers. */
function readState() {
  const stable = `h1, h2, .badge, .empty, .error, td.main a, td.main .small, .last-incident a,
    [data-label=Availability], #wall-services li > :is(b, span), .bars-pending`;
  const parts = [...document.querySelectorAll(`main :is(${stable})`)];
  const texts = parts.map(({ innerText }) => {
    return innerText.trim().replace(/(?!(?<![<\d.])100%|503)(?<![\d.])<?\d[\d.:]*( s| min)?/g, "#");
  });
  const lastBars = [...document.querySelectorAll("main .bars a:last-child")];
  return [...texts.filter(Boolean), ...lastBars.map((bar) => `bar: ${bar.classList[0]}`)];
}

/** What a view says about the state of the mesh, once it has loaded. */
export async function stateOf(page) {
  await page.waitForFunction(() => {
    const main = document.querySelector("main");
    const isLoading = main?.querySelector("progress") || main?.innerText.includes("Loading…");
    return document.getElementById("age") && !isLoading;
  }, null, { polling: 200 });
  return page.evaluate(readState);
}
