// Four hosts in two zones, set up by `init` and `join`, with a webhook and a service. The
// arguments after the plan are a process of each host.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";
import { bots } from "./browser.mjs";

export const MARKUP = "<img src=x onerror=alert(1)>";
export const { link } = JSON.parse(process.argv[2]);
export const hosts = bots.map((bot, index) => ({
  ...bot,
  name: ["web-1", "web-2", "db-1", MARKUP][index],
  pid: process.argv[3 + index],
  url: `https://${bot.address}:8080`,
}));
export const shop = { delay: 20 };

const run = async (program, ...words) => (await promisify(execFile)(program, words)).stdout.trim();

/** Runs a command on a host, and returns its output. */
export const on = ({ pid }, command) =>
  run("nsenter", "-t", pid, "-m", "-u", "-p", "-n", "bash", "-c", `exec </dev/null; ${command}`);

const messages = [];
const arrivals = new EventEmitter();

async function serve(request, response) {
  if (request.method !== "POST") return void setTimeout(() => response.end("ok"), shop.delay);
  messages.push(await json(request));
  console.log(messages.at(-1).text);
  arrivals.emit("message");
  response.end("ok");
}

/** Takes the first message of the webhook that passes a test. */
export async function message(event, fits) {
  const signal = AbortSignal.timeout(420_000);
  for (;;) {
    const found = messages.findIndex((one) => one.event === event && fits(one.incident));
    if (found >= 0) return messages.splice(found, 1)[0];
    await once(arrivals, "message", { signal });
  }
}

export const isWhole = () => on(hosts[0], "canary-bot status --wait 2m --nodes 4");

/** Returns the token that reads. */
export async function setUp() {
  let port = 0;
  for (const address of new Set(hosts.map(({ outside }) => outside))) {
    const server = createServer(serve).listen(port, address);
    await once(server, "listening");
    ({ port } = server.address());
  }
  const site = `http://shop.example.net:${port}`;
  const shared = `--alert-url '${site}/hook#wait=5s' --check '${site}/#name=shop&every=2s'`;
  let invitation = "";
  for (const host of hosts) {
    const names = `${host.outside} shop.example.net\n${link.addresses[1]} core-1.example.net`;
    await on(host, `dpkg && echo '${names}' > /etc/hosts`);
    await on(host, "echo STATE_DIRECTORY=/var/lib/canary-bot > /run/variables");
    const flags = `--name '${host.name}' --label zone=${host.zone} ${shared}`;
    if (invitation) await on(host, `canary-bot join ${hosts[0].address} ${flags} <<<${invitation}`);
    else invitation = await on(host, `canary-bot init --print-invitation ${flags}`);
  }
  assert.match(await isWhole(), /^All 4 nodes/);
  return on(hosts[0], "tail -n 1 /etc/canary-bot/api-token");
}

export async function powerOff(host) {
  await run("ip", "link", "set", host.cable, "down");
  await on(host, "kill -9 $(cat /run/pid)");
}

export async function powerOn(host) {
  await run("ip", "link", "set", host.cable, "up");
  await on(host, "systemctl start canary-bot");
}

/** Lets one of the parallel links between the zones lose packets, or repairs it. */
export async function setLoss(isLossy) {
  const drop = "-m statistic --mode random --probability 0.25 -j DROP";
  const rule = `-t raw ${isLossy ? "-A" : "-D"} PREROUTING -i ${link.device} ${drop}`;
  for (const router of link.routers)
    await run("ip", "netns", "exec", router, "iptables", ...rule.split(" "));
}
