// The banner of the active silences, and the form that silences an incident.

import { byId, Card, element, name, say } from "./dom.js";
import { moment } from "./words.js";

/**
 * @typedef {import("./poll.js").Page} Page
 * @typedef {{ covers: string[], reason: string, by: string, until: string, id: string }} Silence
 */

/** @param {string} id */
const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {string} text */
const quoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;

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
    /** @type {{ silences: Silence[] }} */
    const { silences } = this.#page.follower.known;
    const lines = silences.map(({ covers, reason, by, until, id }) => {
      const subject = covers.includes("*") ? "the whole mesh" : covers.join(", ");
      const what = element("b", {}, "No alerts about ", name(subject));
      const who = element("span", { class: "small" }, " (", name(by), `, ${id})`);
      return element("p", {}, what, " until ", moment(until), ": ", name(reason), who);
    });
    this.#card.show(lines);
  }
}

export class SilenceForm {
  #page;
  #id = "";
  /** @type {string[]} */
  #covers = [];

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
   * @param {string[]} covers Its victims.
   */
  open(id, covers) {
    this.#id = id;
    this.#covers = covers;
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
      await bot.silence({ covers: this.#covers, reason: this.#reason, duration }, token);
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
