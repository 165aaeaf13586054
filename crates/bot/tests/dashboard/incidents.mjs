// Follows the links of real alerts: during their faults, after them, and after a restart.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { asked, browser, go, open, openIn, pictures } from "./browser.mjs";
import { signOut, step, text, until, wrong } from "./browser.mjs";
import { hosts, isWhole, link, MARKUP, message, on, powerOff, powerOn } from "./fleet.mjs";
import { setLoss, setUp, shop } from "./fleet.mjs";
import { PHONE, review } from "./review.mjs";

const [home, , , victim] = hosts;
const token = await setUp();
const page = await open();
const alerts = {};

const isOfVictim = ({ culprit }) => culprit.node === MARKUP;
const endOf = (alert) => message("incident_closed", ({ id }) => id === alert.incident.id);

/** Opens the link of an alert, at its sender or on another host. */
async function follow(alert, host) {
  const { origin, search } = new URL(alert.page_url);
  await page.goto("about:blank");
  await page.goto(`${host?.url ?? origin}/${search}#token=${token}`);
  await page.locator("#incident-charts canvas").first().waitFor();
}

/** Opens a file that is handed on, and returns its text. */
async function reviewFile(view, html) {
  writeFileSync(`${pictures}/${view}.html`, html);
  await page.goto(`file://${pictures}/${view}.html`);
  await review(page, view);
  return page.innerText("body");
}

const SHOWS = {
  async host() {
    await until(page, "incident-head", MARKUP);
    await until(page, "incident-told", "Critical alert sent to");
    await until(page, "incident-runbook", "Other nodes cannot connect to this node");
    await until(page, "incident-charts", "Failed probes");
    await page.locator("#grid").waitFor();
  },
  async service() {
    assert.match(await text(page, "incident-head"), /shop (is|was) slow/);
    await until(page, "incident-told", "Warning sent to");
    await until(page, "incident-charts", "zone azone b");
    await page.locator("[aria-label^='Server response time'] canvas").waitFor();
    assert.equal(await page.locator("#grid").isVisible(), false);
  },
  async link() {
    await page.locator("#incident-evidence .losses mark").first().waitFor({ timeout: 300_000 });
    await until(page, "incident-where", link.addresses.join(" – "));
    await until(page, "incident-told", " sent to");
  },
};

async function showsThePast(kind, host) {
  await follow(alerts[kind], host);
  await until(page, "incident-head", "Resolved (");
  await SHOWS[kind]();
  const shown = await page.locator("#incident-head time").last().getAttribute("datetime");
  assert.ok(Date.parse(shown) <= alerts[kind].endedAt, `${kind} ended at ${shown}`);
}

await step("the link about a dead host shows it", async () => {
  await powerOff(victim);
  alerts.host = await message("incident_opened", isOfVictim);
  const opening = /^Critical: .* is unreachable\. .* has been unreachable .* since [\d:]+ UTC/;
  assert.match(alerts.host.text, opening);
  const mentions = alerts.host.text.match(/onerror/g).length;
  assert.equal(mentions, 2, "the headline and the body each name the host once");
  assert.match(alerts.host.runbook_url, /#canarynodeunreachable$/);
  await follow(alerts.host);
  await SHOWS.host();
  await review(page, "host");
});

await step("a phone stays signed in, and silences with a token for one tab", async () => {
  const first = await open({ viewport: PHONE });
  await first.goto(alerts.host.page_url);
  await first.fill("#token", token);
  await first.check("#stay");
  await first.click("#login button");
  await first.waitForFunction(() => localStorage.length === 1);
  const phone = await openIn(first.context());
  await phone.goto(alerts.host.page_url);
  await phone.click("[data-key=silence]");
  assert.equal(await text(phone, "silence-host"), alerts.host.node);
  await until(phone, "silence-command", `silence '${alerts.host.incident.id}' 'known issue'`);
  await until(phone, "silence-scope", `This acknowledges ${MARKUP}`);
  await phone.fill("#silence-by", "on-call");
  await phone.fill("#silence-reason", "<b>new disk</b>");
  await phone.fill("#silence-token", token);
  await phone.click("#silence-send");
  await until(phone, "silence-note", "didn't accept this as an operator token");
  await review(phone, "silence");
  await phone.setViewportSize(PHONE);
  const sender = hosts.find(({ name }) => name === alerts.host.node);
  const operator = await on(sender, "cat /etc/canary-bot/operator-token");
  await phone.fill("#silence-token", operator);
  await phone.click("#silence-send");
  await until(phone, "silences", `has acknowledged ${MARKUP}`);
  await until(phone, "silences", "until the fault is over: <b>new disk</b>");
  await until(phone, "incident-head", "Silenced: <b>new disk</b>");
  const stored = await phone.evaluate(() => JSON.stringify(localStorage));
  assert.ok(!stored.includes(operator));
  assert.ok(asked.every((url) => !url.includes(operator) && !url.includes(token)));
  await go(phone, "overview");
  await phone.locator("#verdict.critical").waitFor();
  await review(phone, "overview");

  await signOut(phone);
  await phone.fill("#token", operator);
  await phone.check("#stay");
  await phone.click("#login button");
  await until(phone, "silences", "new disk");
  assert.deepEqual(await phone.evaluate(() => Object.keys(localStorage).sort()), [
    "canary-name",
    "canary-signed-out /",
  ]);
  await phone.context().close();
  const status = await on(sender, "canary-bot status; true");
  const [, id] = /^silenced +<img.*new disk.* \((\w{8})\)$/m.exec(status);
  await on(sender, `canary-bot silence end ${id}`);
});

await step("after the repair, also the host that was dead shows it", async () => {
  await powerOn(victim);
  const resolution = /is reachable again\. The outage lasted .* \(.* to .* UTC\)/;
  assert.match((await endOf(alerts.host)).text, resolution);
  alerts.host.endedAt = Date.now();
  await showsThePast("host", victim);
  await until(page, "incident-told", "Resolution sent to");
  await review(page, "host-over");
});

await step("the links about a slow service and a lossy link show them", async () => {
  shop.delay = 800;
  alerts.service = await message("incident_opened", ({ services }) => services);
  await setLoss(true);
  await follow(alerts.service);
  await SHOWS.service();
  await review(page, "service");
  shop.delay = 20;
  alerts.link = await message("incident_opened", ({ kind }) => kind === "group_lossy");
  for (const host of hosts) {
    await follow(alerts.link, host);
    await SHOWS.link();
  }
  await review(page, "link");
});

await step("after the repair they show the past", async () => {
  await setLoss(false);
  for (const kind of ["service", "link"]) {
    await endOf(alerts[kind]);
    alerts[kind].endedAt = Date.now();
    await showsThePast(kind);
  }
  await review(page, "link-over");
});

await step("all links outlast a restart of all bots, on each bot", async () => {
  for (const act of ["stop", "start"])
    await Promise.all(hosts.map((host) => on(host, `systemctl ${act} canary-bot`)));
  await isWhole();
  for (const host of hosts) for (const kind of Object.keys(SHOWS)) await showsThePast(kind, host);
});

await step("a service has charts of all zones, up to a month", async () => {
  await page.goto(`${home.url}/#token=${token}`);
  await go(page, "services");
  await page.click("#checks a:has-text('shop')");
  await until(page, "trend-charts", "zone azone b");
  await page.click("#service a:has-text('web-1')");
  await until(page, "trend-charts", "zone bweb-1");
  await until(page, "trend-incidents", "shop was slow");
  await review(page, "charts");
  await page.click("#trend-ranges >> text=31 days");
  await until(page, "trend-charts", "Each step is 2 h");
});

await step("the export marks the lossy link, and the report fits one page", async () => {
  const html = await on(home, `canary-bot export ${alerts.link.incident.id}`);
  const exported = await reviewFile("export", html);
  assert.match(exported, /\tyes\t\d+\t[1-9]\d*\t/);
  assert.match(exported, /\tno\t\d+\t\d+\t/);
  assert.ok(exported.includes(MARKUP) && exported.includes("core-1.example.net"));
  for (const address of link.addresses) assert.ok(html.includes(`<mark>${address}</mark>`));
  const report = await reviewFile("report", await on(home, "canary-bot report --html"));
  for (const words of ["a ↔ b", "Within b\t\n\t100%", `${MARKUP}\tmain`, "shop was slow"])
    assert.ok(report.includes(words), `${words}: ${report}`);
  const printed = await page.pdf({ path: `${pictures}/report.pdf`, format: "A4" });
  assert.equal(printed.toString("latin1").match(/\/Type \/Page\b/g).length, 1);
});

await step("if the host fails again, each link shows its own fault", async () => {
  await powerOff(victim);
  const again = await message("incident_opened", isOfVictim);
  const { id } = again.incident;
  assert.equal(id, alerts.host.incident.id);
  await showsThePast("host", home);
  await follow(again);
  await until(page, "incident-head", "Started at");
  const silenced = await on(home, `canary-bot silence ${id} --for 1h scrapped`);
  assert.ok(silenced.startsWith(`Silenced ${MARKUP} from`), silenced);
  await on(home, `canary-bot forget '${MARKUP}'`);
  assert.match((await endOf(again)).text, /^Removed: .* removed from the mesh while still down/);
});

assert.deepEqual(wrong, [], "nothing went wrong in the page");
await browser.close();
console.log("all links last");
process.exit(0);
