// The panel of a node: its state, and its pairs with every other node.

import { element, fact, name } from "./dom.js";
import { linksTo } from "./others.js";
import { Panel } from "./panel.js";
import { lasted, moment, value as spelled } from "./words.js";

const ROWS_MAX = 200;

/** Pairs by trouble: failed ones first, then slower ones, then the slowest. */
const RANKS = { failed: 4e9, slowest: 3e9, slower: 2e9, unmeasured: 1e9 };
const rank = ({ tone, value }) => (RANKS[tone] ?? 0) + (value ?? 0);

const counts = ({ ok, failed, unknown, stale, not_required: excluded }) =>
  `${ok} ok, ${failed} failed, ${unknown} unknown, ${stale} stale` +
  (excluded ? `, ${excluded} not required` : "");

export class NodePanel extends Panel {
  constructor(page) {
    super(page, "node");
  }

  render() {
    const { node, source } = this.page.address;
    if (node === null || source !== null) return this.clear();
    if (this.page.shown.at) return this.tell({ heading: [name(node)] }, this.#peers(node));
    const draw = (detail) => [facts(detail), this.#link(node), this.#peers(node)];
    this.ask(`nodes/${encodeURIComponent(node)}`, "inbound", { heading: [name(node)] }, draw);
  }

  #link(node) {
    const link = linksTo(this.page, Infinity).find((link) => link.textContent === node);
    if (!link) return null;
    link.textContent = "Open the page of this bot";
    return element("p", { class: "small" }, link);
  }

  #peers(node) {
    const { matrix, recent } = this.page.shown;
    const me = matrix?.places.get(node);
    if (me === undefined) return null;
    const rows = matrix.nodes
      .map((other, place) => ({
        name: other.name,
        out: recent.steady(matrix, me, place),
        back: recent.steady(matrix, place, me),
      }))
      .filter((row) => row.name !== node)
      .filter(({ out, back }) => out.word !== "not required" || back.word !== "not required")
      .sort((a, b) => Math.max(rank(b.out), rank(b.back)) - Math.max(rank(a.out), rank(a.back)));
    const cell = (source, target, { word, failure, value }) => {
      const text = word === "ok" ? spelled(value, matrix.unit) : word === "failed" ? failure : word;
      const button = element("button", {
        type: "button",
        text,
        "data-key": `${source} ${target}`,
        "aria-label": `${source} to ${target}: ${text}`,
        onclick: () => this.page.address.openPair(source, target),
      });
      return element("td", { class: `number ${word === "failed" ? "bad" : ""}` }, button);
    };
    const line = (row) =>
      element(
        "tr",
        {},
        element("td", { class: "name" }, this.named(row.name)),
        cell(node, row.name, row.out),
        cell(row.name, node, row.back),
      );
    const heading = (text, type = "number") => element("th", { scope: "col", class: type, text });
    const head = element("tr", {}, heading("Node", ""), heading("from here"), heading("to here"));
    const table = element(
      "table",
      {},
      element("thead", {}, head),
      element("tbody", {}, ...rows.slice(0, ROWS_MAX).map(line)),
    );
    const label = `Pairs of ${node}`;
    const region = { class: "scroll", tabindex: 0, role: "region", "data-key": "scroll" };
    return element("div", { ...region, "aria-label": label }, table);
  }
}

function facts(detail) {
  const { since, row_age_seconds: age, clock_offset_seconds: offset, labels } = detail;
  const published = age === null ? "never" : `${lasted(age)} ago`;
  const seen = detail.visible ? `yes, published ${published}` : `no, last published ${published}`;
  const list = Object.entries(labels).map(([key, label]) => `${key}=${label}`);
  const way = offset > 0 ? "ahead of" : "behind";
  const clock = `${Math.abs(offset).toFixed(0)} s ${way} the clock of the bot that answers`;
  const state = [detail.state, ...(since ? [" since ", moment(since)] : [])];
  const expires = detail.certificate_expires_at;
  const all = [
    fact("State", [...state, detail.is_self ? " (this bot)" : ""]),
    fact("Address", detail.target),
    fact("Visible", seen),
    list.length && fact("Labels", list.join(", ")),
    detail.version && fact("Release", detail.version),
    Math.abs(offset ?? 0) >= 1 && fact("Clock", clock),
    // A certificate that is made from the mesh token has the last possible year.
    expires && !expires.startsWith("9999") && fact("Certificate", ["expires ", moment(expires)]),
    fact("Reaches", counts(detail.outbound)),
    fact("Reached by", counts(detail.inbound)),
  ];
  return element("dl", {}, ...all.filter(Boolean).flat());
}
