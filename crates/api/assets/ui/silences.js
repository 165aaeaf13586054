// The banner of the active silences, and the form that silences an incident.

import { byId, Card, element, name, say } from "./dom.js";
import { moment } from "./words.js";

/**
 * @typedef {import("./poll.js").Page} Page
 * @typedef {object} Silence
 * @property {string} id
 * @property {string[]} covers
 * @property {Record<string, string>} [severity_limits]
 * @property {string} reason
 * @property {string} by
 * @property {string} until
 */

/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {string} text */
const quoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * The entries of a silence that let critical alerts through.
 * @param {Silence} silence
 */
const forWarnings = ({ covers, severity_limits: limits = {} }) =>
  covers.filter((entry) => limits[entry] === "warning");

/** @param {Silence} silence */
function banner(silence) {
  const { covers, reason, by, until, id } = silence;
  const warnings = forWarnings(silence);
  const full = covers.includes("*")
    ? ["the whole mesh"]
    : covers.filter((entry) => !warnings.includes(entry));
  const what = element("b", {});
  if (full.length) what.append("No alerts about ", name(full.join(", ")));
  if (warnings.length) {
    const start = full.length ? ", and no warnings about " : "No warnings about ";
    what.append(start, name(warnings.join(", ")));
  }
  const who = element("span", { class: "small" }, " (", name(by), `, ${id})`);
  return element("p", {}, what, " until ", moment(until), ": ", name(reason), who);
}

export class SilencesView {
  #page;
  #card = new Card("silences");

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
  }

  clear() {
    this.#card.clear();
  }

  render() {
    /** @type {{ silences: Silence[], severityIgnoredBy: string[] }} */
    const { silences, severityIgnoredBy } = this.#page.follower.known;
    const lines = silences.map(banner);
    if (severityIgnoredBy.length && silences.some((silence) => forWarnings(silence).length)) {
      const risk = "Bots older than 0.5.0 silence critical alerts too, so an outage may not page: ";
      lines.push(element("p", {}, risk, name(severityIgnoredBy.join(", ")), "."));
    }
    this.#card.show(lines);
  }
}

export class SilenceForm {
  #page;
  #id = "";

  /** @param {Page} page */
  constructor(page) {
    this.#page = page;
    field("silence").addEventListener("input", () => this.#writeCommand());
    field("silence").addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#send();
    });
  }

  clear() {
    field("silence").hidden = true;
    field("silence-token").value = field("silence-reason").value = "";
    for (const part of ["covers", "host", "command", "note"])
      field(`silence-${part}`).replaceChildren();
  }

  /**
   * @param {string} id That of an open incident.
   * @param {string[]} covers Its nodes or checks.
   * @param {string} severity
   */
  open(id, covers, severity) {
    this.#id = id;
    const scope =
      severity === "warning"
        ? "This also silences new warnings there. An outage still pages."
        : "This also silences new faults there.";
    field("silence-scope").textContent = scope;
    say(field("silence-covers"), name(covers.join(", ")));
    say(field("silence-host"), name(this.#page.follower.known.verdict.node));
    this.#writeCommand();
    field("silence").hidden = false;
    field("silence-for").focus();
  }

  get #reason() {
    return field("silence-reason").value.trim() || field("silence-reason").placeholder;
  }

  #writeCommand() {
    const words = [this.#id, "--for", field("silence-for").value, quoted(this.#reason)];
    field("silence-command").textContent = `sudo canary-bot silence ${words.join(" ")}`;
  }

  async #send() {
    const { bot, follower } = this.#page;
    const token = field("silence-token").value.trim();
    const duration = field("silence-for").value;
    field("silence-token").value = "";
    field("silence-send").disabled = true;
    try {
      await bot.silence({ covers: [this.#id], reason: this.#reason, duration }, token);
      this.clear();
      follower.askForEvents();
    } catch (error) {
      const { kind, message } = /** @type {{ kind: string, message: string }} */ (error);
      const why = `It needs the operator token of ${follower.known.verdict?.node}.`;
      field("silence-note").textContent = `Not silenced. ${kind === "token" ? why : message}`;
    }
    field("silence-send").disabled = false;
  }
}
