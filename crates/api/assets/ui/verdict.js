// The sentence at the top: what is wrong, since when, how many pairs, and what to do.

import { linksTo } from "./others.js";
import { byId, copy, element, say } from "./dom.js";
import { worst } from "./headline.js";
import { median } from "./matrix.js";
import { elsewhere, networkName } from "./networks.js";
import { clock, count, date, duration, lasted, moment, sentence, time } from "./words.js";

const MARKS = { critical: "✖", warning: "▲", healthy: "✔", unsure: "?", planned: "◆" };

/** An outage is dated by the last sign of life, up to this time before it. */
const EARLY = 5000;

export class VerdictView {
  #page;

  constructor(page) {
    this.#page = page;
    byId("copy").addEventListener("click", () => this.#copy());
    byId("lit").addEventListener("click", () => {
      const [first] = this.#open();
      const isShown = page.address.incident === first.id;
      page.address.show({ incident: isShown ? null : first.id, view: "matrix" });
    });
  }

  clear() {
    byId("verdict").hidden = true;
    const parts = ["mark", "text", "more", "said"].map((part) => `verdict-${part}`);
    for (const id of [...parts, "counts", "copied"]) byId(id).textContent = "";
  }

  #open() {
    return this.#page.shown.incidents.filter(({ state }) => state === "open");
  }

  render() {
    const { address, shown, follower } = this.#page;
    const { verdict } = shown;
    byId("verdict").hidden = !verdict;
    if (!verdict) return;
    const level = this.#level();
    byId("verdict").className = `verdict ${level}`;
    byId("verdict-mark").textContent = MARKS[level];
    const { text, detail, more } = shown.at ? this.#past() : this.#words(level === "unsure");
    const prefix = level === "planned" ? "Planned: " : "";
    say(byId("verdict-text"), prefix, element("em", { text }), detail && `: ${detail}`);
    byId("verdict-text").title = verdict.verdict;
    // Numbers and times change all the time. The sentence of the bot does not, so it is read aloud.
    say(byId("verdict-said"), level === "unsure" ? text : verdict.verdict);
    say(byId("verdict-more"), ...more, ...(shown.at ? [] : elsewhere(follower.known)));
    say(byId("counts"), ...this.#counts());
    const [first] = this.#open();
    byId("lit").hidden = !first?.pairs.sources.length;
    byId("lit").setAttribute("aria-pressed", String(address.incident === first?.id));
  }

  #level() {
    const { shown, follower } = this.#page;
    const { severity, green, pairs } = shown.verdict;
    // A time without a record was neither good nor bad.
    const isUnknown = shown.at ? !severity && !green && !pairs.failed : follower.isOutdated;
    if (isUnknown) return "unsure";
    if (this.#newer()) return "warning";
    const open = this.#open();
    if (open.length && open.every((incident) => this.#isPlanned(incident))) return "planned";
    return severity ?? (green ? "healthy" : "warning");
  }

  /** A silence that was set after a fault began stops its messages, and does not excuse it. */
  #isPlanned({ planned, since }) {
    const { silences = [] } = this.#page.shown;
    const windows = silences.filter(({ severity_limits: limits }) => !limits);
    return planned && windows.some(({ from }) => Date.parse(from) <= Date.parse(since) + EARLY);
  }

  /** The sentence for a matrix in which other pairs fail than the older verdict says, or `null`. */
  #newer() {
    const { verdict, matrix, at } = this.#page.shown;
    const hasCause = verdict.severity || verdict.isolated || this.#open().length;
    if (at || !matrix || hasCause || matrix.isDead.includes(true)) return null;
    const { red, total } = matrix.whole;
    const { failed } = red;
    if (failed === verdict.pairs.failed) return null;
    if (!failed) return "No pair fails now.";
    const fail = failed === 1 ? "fails" : "fail";
    return `${failed} of ${count(total, "pair")} ${fail} now; the cause is not known yet.`;
  }

  /** The headline of an earlier time, and the line below it. */
  #past() {
    const { incidents, verdict, at } = this.#page.shown;
    if (!incidents.length) return { text: verdict.verdict, detail: "", more: [] };
    const found = worst(incidents, true);
    const [{ since, closed_at: until }] = found.covered;
    const rest = incidents.length - found.covered.length;
    const spell = (when) => (date(when) === date(at) ? time(when) : moment(when));
    const end = until
      ? [" to ", spell(until), ` (${lasted((Date.parse(until) - Date.parse(since)) / 1000)}).`]
      : [". It is still open."];
    const more = [until ? "From " : "Since ", spell(since), ...end];
    return { ...found, more: [...more, rest ? ` ${count(rest, "more incident")}.` : ""] };
  }

  /** The headline, and the parts of the line below it. */
  #words(isUnsure) {
    const { known, now } = this.#page.follower;
    const { verdict, matrix } = known;
    const open = this.#open();
    const calm = this.#newer() ?? verdict.verdict;
    const found = open.length ? worst(open) : { text: calm, detail: "" };
    if (isUnsure) {
      const then = [found.text, found.detail].filter(Boolean).join(": ");
      const others = linksTo(this.#page, 5);
      const links = others.flatMap((link) => [" ", link]);
      const look = others.length ? [" Look from another bot:", ...links] : [];
      const more = [`Last known state: ${then.replace(/\.$/, "")}.`, ...look];
      return { text: "Unknown since", detail: clock(verdict.as_of), more };
    }
    if (!open.length) return { ...found, more: this.#calm() };
    const { covered } = found;
    const since = covered.map((incident) => incident.since).sort()[0];
    const age = lasted((now - Date.parse(since)) / 1000);
    const [{ advice, planned }] = covered;
    const rest = open.length - covered.length;
    const more = [
      "Since ",
      this.#isToday(since) ? time(since) : moment(since),
      ` (${age}). `,
      covered.length === 1 ? `${matrix?.sentence(advice) ?? sentence(advice)}.` : "",
      planned ? ` Silenced: ${planned}.` : "",
      rest ? ` ${count(rest, "more incident")}.` : "",
    ];
    return { ...found, more };
  }

  #isToday(at) {
    return date(at) === date(this.#page.follower.now);
  }

  #calm() {
    const { matrix } = this.#page.follower.known;
    if (matrix?.metric !== "total" || matrix.n < 2) return [];
    const all = matrix.nodes.map((_, place) => place);
    const typical = this.#typical(matrix, all);
    return typical === null ? [] : [`A typical pair takes ${duration(typical)}.`];
  }

  /** The median of all pairs. Of a large mesh, some rows are enough. */
  #typical(matrix, all) {
    const step = Math.ceil(matrix.n / 40);
    const rows = all.filter((place) => place % step === 0);
    return median([matrix.group(rows, all).value]);
  }

  /** Counts the cells of the matrix. The counts of the verdict are of another moment. */
  #counts() {
    const { verdict, matrix, at } = this.#page.shown;
    const { coverage } = verdict;
    if (!matrix || (at && !coverage.measured_pairs)) return [];
    const { counts, red, total: cells } = matrix.whole;
    const total = cells - red.open;
    const unmeasured = counts.unmeasured + red.silent;
    const visible = matrix.nodes.filter((node) => node.visible).length;
    const measured = total - unmeasured;
    const all = count(total, verdict.reach ? "required pair" : "pair");
    const hasReasons = coverage.measured_pairs === measured && coverage.expected_pairs === total;
    const part = hasReasons ? sentence(coverage.summary) : `${measured} of ${all} measured`;
    const parts = [
      `${visible} of ${count(matrix.n, "node")} ${at ? "recorded" : "visible"}`,
      red.failed && `${count(red.failed, "pair")} failed`,
      red.silent && `${count(red.silent, "pair")} silent`,
      red.open && `${count(red.open, "forbidden pair")} open`,
      counts.lossy && `${count(counts.lossy, "pair")} with loss`,
      at || unmeasured ? part : `All ${all} measured`,
    ];
    const network = networkName(this.#page.follower.known);
    return [network && `On the ${network}: `, parts.filter(Boolean).join(". "), "."];
  }

  /** The verdict as a text for a chat, with a link to what the user sees. */
  async #copy() {
    const { address, shown } = this.#page;
    const { verdict } = shown;
    const [first] = this.#open();
    const network = address.network ?? address.followed;
    const own = first && !shown.at ? address.ofIncident(first) : { incident: first?.id ?? null };
    const query = address.query({ network, ...own });
    const text = (id) => byId(id).textContent;
    const seen = shown.at ? "The mesh as it was" : `Seen from ${verdict.node}`;
    const when = `at ${date(verdict.as_of)} ${clock(verdict.as_of)}:`;
    const lines = [
      `${text("verdict-mark")} ${text("verdict-text")}`,
      text("verdict-more"),
      text("counts"),
      `${seen} ${when} ${location.origin}${location.pathname}${query}`,
    ];
    try {
      await copy(lines.filter(Boolean).join("\n"));
      byId("copied").textContent = "Copied";
    } catch (error) {
      byId("copied").textContent = error.message;
    }
    setTimeout(() => (byId("copied").textContent = ""), 3000);
  }
}
