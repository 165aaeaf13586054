// The panel of a node or a pair. It asks for its own data, because only few are open.

import { byId, Card, element } from "./dom.js";

export class Panel {
  /** One answer of the bot may render the page several times. */
  static every = 1500;
  #asking = null;
  #shown = null;
  #askedAt = -Infinity;
  #answer = null;

  constructor(page, id) {
    this.page = page;
    this.card = new Card(id);
  }

  clear() {
    this.#asking?.abort();
    this.#shown = this.#asking = this.#answer = null;
    this.#askedAt = -Infinity;
    this.card.clear();
  }

  /** Shows parts that need no request. */
  tell(title, ...parts) {
    this.#asking?.abort();
    this.#asking = this.#shown = null;
    this.card.show(this.head(title), ...parts);
  }

  /** Shows the answer to a request by `draw(answer)`. A slow answer is not asked for again. */
  async ask(path, key, title, draw) {
    if (this.#shown !== path) {
      this.clear();
      this.#shown = path;
      this.card.show(this.head(title), element("p", { class: "small", text: "Loading …" }));
      // On a small screen, the panel covers the lower half, and the matrix moves to the upper one.
      const isSheet = getComputedStyle(this.card.holder).position === "fixed";
      if (isSheet) byId("grid").scrollIntoView({ block: "start" });
    }
    if (this.#asking || performance.now() - this.#askedAt < this.constructor.every) {
      // Other parts of the panel may have changed.
      if (this.#answer) this.card.show(this.head(title), ...draw(this.#answer));
      return;
    }
    this.#askedAt = performance.now();
    const mine = (this.#asking = new AbortController());
    try {
      const answer = await this.page.bot.json(path, key, mine.signal);
      if (mine !== this.#asking) return;
      this.#answer = answer;
      this.card.show(this.head(title), ...draw(answer));
    } catch (error) {
      if (mine !== this.#asking) return;
      const text = `This cannot be read now. ${error.message}`;
      this.card.show(this.head(title), element("p", { class: "small", text }));
    } finally {
      if (mine === this.#asking) this.#asking = null;
    }
  }

  /** `title` has the heading, and buttons beside `Close`. */
  head({ heading, buttons = [] }) {
    const close = element("button", {
      type: "button",
      text: "Close",
      "data-key": "close",
      onclick: () => this.page.address.close(),
    });
    return element(
      "div",
      { class: "head" },
      element("h2", { dir: "ltr" }, ...heading),
      element("span", { class: "buttons" }, ...buttons, close),
    );
  }

  /** A name that opens the panel of its node. */
  named(name) {
    return element("button", {
      type: "button",
      class: "plain",
      text: name,
      "data-key": `node ${name}`,
      onclick: () => this.page.address.openNode(name),
    });
  }
}
