// Requests to the bot that serves this page.

import { diagnose } from "./errors.js";
import { Matrix } from "./matrix.js";

const KEY = "canary-token";

/** A stuck bot does not close the connection. A large answer may take longer, if parts arrive. */
const PATIENCE = 8000;

/** The value of a JSON text, or `null` if it is none. */
function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

export class Bot {
  /** The further network that requests are about, unless their options name a `network`. */
  network = null;

  /** `Authorization` belongs to a proxy that asks the browser for a password. */
  #header = "Canary-Authorization";

  /** The token is only in this tab. It is empty if there is none. */
  get token() {
    return sessionStorage.getItem(KEY) ?? "";
  }

  set token(value) {
    if (value) sessionStorage.setItem(KEY, value);
    else sessionStorage.removeItem(KEY);
  }

  /** The answer as an object. It has `key` if a bot sent it. */
  async json(path, key, signal, options) {
    const body = await this.#ask(`api/v2/${path}`, "application/json", signal, options);
    const answer = parsed(await body.text());
    if (answer?.[key] === undefined) throw diagnose({ isForeign: true });
    return answer;
  }

  /** The present matrix, or that of an earlier time. */
  async matrix(metric, signal, at = null) {
    const time = at === null ? "" : `&at=${encodeURIComponent(at)}`;
    const path = `api/v2/matrix?metric=${metric}${time}`;
    const body = await this.#ask(path, "application/octet-stream", signal);
    return new Matrix(await body.arrayBuffer());
  }

  /** The answer as text. `arrived` gets each of its parts, as bytes. */
  async text(path, accept, signal, arrived) {
    return (await this.#ask(`api/v2/${path}`, accept, signal, { arrived })).text();
  }

  /** Sets a mark. */
  mark(text, signal) {
    const headers = { "Content-Type": "application/json" };
    const options = { method: "POST", body: JSON.stringify({ text }), headers };
    return this.json("marks", "sequence", signal, options);
  }

  /** The answer as a blob. Throws a `Problem`, or anything after `ended` is aborted. */
  async #ask(path, accept, ended, options = {}) {
    const used = this.#header;
    const headers = { Accept: accept, [used]: `Bearer ${this.token}`, ...options.headers };
    const { response, body } = await this.#fetch(path, ended, { ...options, headers });
    const type = response.headers.get("Content-Type") ?? "";
    if (response.ok && type.startsWith(accept)) return body;
    const isProblem = type.startsWith("application/problem+json");
    const refusal = isProblem ? parsed(await body.text()) : null;
    if (refusal && response.status === 401 && used !== "Authorization") {
      // No token arrived: a proxy removes the header, or the bots behind it are of an old release.
      this.#header = "Authorization";
      return this.#ask(path, accept, ended, options);
    }
    throw diagnose({ response, refusal });
  }

  async #fetch(path, ended, { arrived, network = this.network, ...options }) {
    const stop = new AbortController();
    const end = () => stop.abort();
    let isLate = false;
    let timer;
    const wait = () => {
      clearTimeout(timer);
      timer = setTimeout(() => {
        isLate = true;
        end();
      }, PATIENCE);
    };
    ended.addEventListener("abort", end);
    if (ended.aborted) end();
    wait();
    // The address of the page may contain a password for a proxy. Browsers refuse such requests.
    const url = new URL(path, `${location.origin}${location.pathname}`);
    if (network) url.searchParams.set("network", network);
    const fixed = { cache: "no-cache", credentials: "same-origin", redirect: "manual" };
    const parts = [];
    try {
      const response = await fetch(url, { ...options, ...fixed, signal: stop.signal });
      const reader = response.body?.getReader();
      for (let part = await reader?.read(); part && !part.done; part = await reader.read()) {
        parts.push(part.value);
        arrived?.(part.value);
        wait();
      }
      return { response, body: new Blob(parts) };
    } catch (error) {
      throw diagnose({ error, isRequest: true, isLate, patience: PATIENCE });
    } finally {
      clearTimeout(timer);
      ended.removeEventListener("abort", end);
    }
  }
}
