// Tests the page of bots with a further network: `node networks.mjs PLAN`. The last bot has no
// address in it. The plan has the commands that cause a fault there, and that repair it.

import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import {
  accessible,
  bots,
  browser,
  go,
  home,
  open,
  pictures,
  step,
  text,
  token,
  until,
  wrong,
} from "./browser.mjs";

const { fault, repair } = JSON.parse(process.argv[2]);
const HEADLINE = "host-3 is unreachable on the storage network";

async function opened(bot, query) {
  const page = await open();
  await page.goto(`${bot.url}/${query}#token=${token}`);
  return page;
}

async function shows(page, network, counts = "") {
  await until(page, "matrix-title", `on the ${network}`);
  await until(page, "where", network);
  await until(page, "counts", counts);
}

const unattended = await opened(home, "");
let link;

await step("an open page changes to the network with the fault", async () => {
  await shows(unattended, "main network", "Nodes4 of 4");
  execSync(fault);
  await shows(unattended, "storage network", "failing");
  await until(unattended, "verdict-text", HEADLINE);
  const id = await unattended.getAttribute("#incidents .incident", "data-key");
  link = `?incident=${id}&time=${new Date().toISOString()}&network=storage`;
  await accessible(unattended, "a further network");
  await unattended.screenshot({ path: `${pictures}/network-fault.png` });
});

await step("the link of an alert shows its pairs, and the user can leave it", async () => {
  const page = await opened(home, link);
  await until(page, "incident-head", HEADLINE);
  await until(page, "incident-charts", "Failed probes");
  await page.locator("#grid").waitFor();
  await until(page, "legend", "Failing (");
  await go(page, "overview");
  await shows(page, "storage network", "failing");
  await page.click("#networks a");
  await shows(page, "main network", "Nodes4 of 4");
  assert.ok((await text(page, "verdict-text")).includes(HEADLINE));
  await page.screenshot({ path: `${pictures}/network-chosen.png` });
  await page.click("#verdict-more a");
  await shows(page, "storage network");
  await page.context().close();
});

await step("a selected node belongs to the network in which it was selected", async () => {
  const page = await opened(home, "");
  await shows(page, "storage network");
  await page.focus("#grid");
  await page.keyboard.press("ArrowRight");
  await page.keyboard.press("n");
  await page.waitForURL(/network=storage&node=/);
  await page.goto(`${home.url}/?node=host-3`);
  await shows(page, "main network");
  await page.context().close();
});

await step("the other views stay on the main network until you choose", async () => {
  const page = await opened(home, "");
  await shows(page, "storage network");
  await go(page, "nodes");
  await until(page, "view", "of 4 nodes up.");
  await page.click("#network-choice >> text=storage");
  await until(page, "view", "2 of 3 nodes up.");
  await page.context().close();
});

await step("on a host without that network, the link shows the main one", async () => {
  const page = await opened(bots.at(-1), link);
  await until(page, "incident-head", HEADLINE);
  await until(page, "incident-where", "Only nodes on that network have its charts");
  await go(page, "overview");
  await shows(page, "main network", "Nodes4 of 4");
  await until(page, "verdict-text", "storage network");
  assert.ok(await page.isHidden("#broken"));
  await page.screenshot({ path: `${pictures}/network-absent.png` });
  await page.context().close();
});

await step("after the repair, the open page returns to the main network", async () => {
  execSync(repair);
  await shows(unattended, "main network", "Nodes4 of 4");
});

assert.deepEqual(wrong, []);
await browser.close();
