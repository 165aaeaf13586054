// The rules that state which nodes must reach each other: how far they hold, and which of them
// decides a pair.

import { Card, element, name } from "./dom.js";
import { count } from "./words.js";

/**
 * @typedef {{ kind: string, rule: string, pairs: number, holding: number, broken: number }} Rule
 * @typedef {{ reach?: { rules: Rule[], problems: string[] } }} Verdict
 * @typedef {{ source: string, target: string, need: string, decided_by: ?string }} Decision
 * @typedef {{ json: (path: string, key: string, signal: AbortSignal) =>
 *   Promise<{ pair: Decision }> }} Bot
 * @typedef {{ bot: Bot, shown: { verdict: ?Verdict }, render: () => void }} Page
 */

const RULES_MAX = 8;

/** @param {Rule} rule */
function line({ kind, rule, pairs, holding, broken }) {
  const [good, bad] = kind === "never" ? ["closed", "open"] : ["work", "fail"];
  const unknown = `${pairs - holding} of ${pairs} not ${kind === "never" ? "tested" : "measured"}`;
  const rest = holding < pairs ? unknown : pairs ? `${pairs} of ${pairs} ${good}` : "no pairs";
  const state = broken ? `${broken} of ${pairs} ${bad}` : rest;
  return element(
    "tr",
    {},
    element("td", { class: "name" }, `${kind} `, element("code", { text: rule })),
    element("td", { class: `number ${broken ? "bad" : "dim"}`, text: state }),
  );
}

export class RulesView {
  #page;
  #card = new Card("rules");

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
  }

  clear() {
    this.#card.clear();
  }

  render() {
    const reach = this.#page.shown.verdict?.reach;
    if (!reach) return this.clear();
    const rules = [...reach.rules].sort((a, b) => b.broken - a.broken);
    const more = rules.length - RULES_MAX;
    this.#card.show(
      element("h2", { text: "Rules" }),
      ...reach.problems.map((text) => element("p", { class: "warn", text })),
      element("table", {}, element("tbody", {}, ...rules.slice(0, RULES_MAX).map(line))),
      more > 0 && element("p", { class: "small", text: count(more, "more rule") }),
    );
  }
}

/** @param {Decision} decision */
function explain({ source, target, need, decided_by: rule }) {
  const verb = need === "forbidden" ? "forbidden" : "required";
  const without = need === "required" ? "required: no rule forbids it" : "no rule requires it";
  const why = rule ? [`${verb} by `, element("code", { text: rule })] : [without];
  return element("p", { class: "small" }, name(source), " → ", name(target), ": ", ...why);
}

/** The rules that decide both directions of the pair in the panel. */
export class PairRules {
  #key = "";
  /** @type {Decision[]} */
  #decisions = [];

  /**
   * The lines of the panel. They are empty without rules, and until the bot has answered.
   * @param {Page} page
   * @param {string} source
   * @param {string} target
   */
  lines(page, source, target) {
    const rules = page.shown.verdict?.reach?.rules.map(({ rule }) => rule) ?? [];
    if (!rules.length) return [];
    const key = JSON.stringify([source, target, rules]);
    if (key !== this.#key) {
      [this.#key, this.#decisions] = [key, []];
      void this.#ask(page, key, [
        { source, target },
        { source: target, target: source },
      ]);
    }
    return this.#decisions.map(explain);
  }

  /**
   * @param {Page} page
   * @param {string} key
   * @param {Record<string, string>[]} ways
   */
  async #ask(page, key, ways) {
    const { signal } = new AbortController();
    const paths = ways.map((way) => `reach?${new URLSearchParams(way)}`);
    const asked = paths.map((path) => page.bot.json(path, "pair", signal));
    // The panel has the states without these answers.
    const answers = await Promise.all(asked).catch(() => []);
    if (key !== this.#key) return;
    this.#decisions = answers.map(({ pair }) => pair);
    page.render();
  }
}
