// Signing in with a token, or with a link that contains one.

import { byId } from "./dom.js";

const START = "#token=";

export class SignIn {
  #bot;
  #start;

  /** `start` is called as soon as there is a token. */
  constructor(bot, start) {
    this.#bot = bot;
    this.#start = start;
    addEventListener("hashchange", () => this.takeToken() && start());
    byId("login").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#submit(byId("token").value.trim());
    });
  }

  /** Takes a token from behind `#`, which no server sees, and removes it from the address. */
  takeToken() {
    if (!location.hash.startsWith(START)) return false;
    // This is not a form, in which a plus sign would be a space.
    const given = location.hash.slice(START.length);
    history.replaceState(null, "", location.pathname + location.search);
    try {
      // A link from a chat may contain invisible characters, which no token has.
      this.#bot.token = decodeURIComponent(given).replace(/[^\x21-\x7e]/g, "");
    } catch {
      return false;
    }
    return true;
  }

  #submit(given) {
    if (!/^[\x21-\x7e]+$/.test(given)) {
      byId("login-error").textContent = "Sign-in failed: a token has no such characters.";
      return;
    }
    this.#bot.token = given;
    this.#bot.wantsToStay = byId("stay").checked;
    byId("token").value = "";
    this.#start();
  }

  show(why) {
    this.#bot.token = "";
    this.#bot.wantsToStay = false;
    byId("login").hidden = false;
    byId("login-error").textContent = why;
    byId("token").value = "";
    byId("token").focus();
  }
}
