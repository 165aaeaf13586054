// Services outside the mesh: whether each one works, and its result on each host.

import { CardView, element, link } from "./dom.js";
import { titleOf } from "./trend.js";
import { date, duration, list, millis } from "./words.js";

const ORDER = ["failed", "impaired", "not_measured", "ok"];
/** The table of hosts has at most so many rows and columns. Each host may have its own gateway. */
const ROWS_MAX = 200;
const COLUMNS_MAX = 32;

const WITH_PAST = ["ping", "tcp", "http", "dns", "name_server", "api_server", "gateway"];

const isFailed = (result) => result?.state === "failed";
const label = ({ check, name }) => (name ? `${name} (${check})` : check);

/** How a check fails on one host. */
function failure({ kind }, { status, failure, reason }) {
  if (reason) return reason;
  if (status) return `status ${status}`;
  return kind === "closed" ? "open" : failure;
}

/** What has lately gone wrong with a service that works. */
function flaws({ results, packet_loss_ratio: loss, error_ratio: errors, window_seconds: time }) {
  const dead = results.find((result) => result.dead_address)?.dead_address;
  return [
    loss >= 0.005 && `${Math.round(loss * 100)}% of the packets lost in ${time / 60} min`,
    errors >= 0.005 && `${Math.round(errors * 100)}% failed in ${time / 60} min`,
    dead && `${dead} does not work`,
  ].filter(Boolean);
}

/** The state of a service in words, and the class of its colour. */
function words(check) {
  const { state, results, impairment } = check;
  if (state === "ok") {
    return [[impairment ?? "works", ...flaws(check)].join(", "), impairment ? "warn" : "dim"];
  }
  if (state !== "failed") return ["not measured", "warn"];
  const failed = results.filter(isFailed);
  const all = failed.length === results.length && failed.length > 1 ? "all" : null;
  const how = [...new Set(failed.map((result) => failure(check, result)))].join(", ");
  return [`fails for ${all ?? list(failed.map(({ node }) => node))} (${how})`, "bad"];
}

/** The hosts with their result of each check, those with the most failures first. */
function hostsOf(checks) {
  const hosts = new Map();
  checks.forEach(({ results }, column) => {
    for (const result of results) {
      if (!hosts.has(result.node)) hosts.set(result.node, []);
      hosts.get(result.node)[column] = result;
    }
  });
  const failures = (results) => results.filter(isFailed).length;
  const byName = [...hosts].sort(([a], [b]) => (a < b ? -1 : 1));
  return byName.sort(([, one], [, other]) => failures(other) - failures(one));
}

export class ChecksView extends CardView {
  static id = "checks";
  #showsHosts = false;

  render() {
    const { checks } = this.page.shown;
    if (!checks?.length) return this.clear();
    const rank = ({ state, impairment }) => ORDER.indexOf(impairment ? "impaired" : state);
    const sorted = [...checks].sort((a, b) => rank(a) - rank(b));
    const toggle = element("button", {
      type: "button",
      text: "By host",
      "aria-pressed": String(this.#showsHosts),
      "data-key": "hosts",
      onclick: () => {
        this.#showsHosts = !this.#showsHosts;
        // A card does not change while the pointer is held.
        setTimeout(() => this.render());
      },
    });
    const rows = sorted.map((check, column) => this.#row(check, column));
    const table = element("table", {}, element("tbody", {}, ...rows));
    const region = { class: "scroll", tabindex: 0, role: "region", "data-key": "scroll" };
    const hosts = this.#showsHosts ? this.#hosts(sorted.slice(0, COLUMNS_MAX)) : [];
    this.card.show(
      element("h2", {}, "Outside the mesh"),
      element("p", { class: "small" }, toggle),
      element("div", { ...region, "aria-label": "Checks" }, table, ...hosts),
    );
  }

  #row(check, column) {
    const [text, type] = words(check);
    const expires = check.certificate_expires_at;
    const title = expires && `The certificate expires on ${date(expires)}`;
    return element(
      "tr",
      {},
      this.#showsHosts && element("td", { class: "number dim", text: `[${column + 1}]` }),
      element("td", { class: "name", title }, this.#opener(check)),
      element("td", { class: "number", text: duration(check.total_seconds ?? check.rtt_seconds) }),
      element("td", { class: type, text }),
    );
  }

  /** The name of a check. It opens its charts. */
  #opener(check) {
    if (!WITH_PAST.includes(check.kind)) return label(check);
    const { address } = this.page;
    const chart = address.ofChart(null, titleOf(check, this.page));
    return link(address, { ...chart, network: address.followed && "main" }, label(check));
  }

  /** The checks as columns of a matrix, and what its cells mean. */
  #hosts(checks) {
    const hosts = hostsOf(checks);
    const cell = (check, result) => {
      if (isFailed(result)) return { class: "number bad", text: failure(check, result) };
      if (!result) return { class: "number dim", text: "·" };
      const rtt = result.total_seconds ?? result.rtt_seconds;
      return { class: "number", text: rtt === null ? "ok" : millis(rtt) };
    };
    const line = ([node, results]) =>
      element(
        "tr",
        {},
        element("th", { scope: "row", text: node }),
        ...checks.map((check, column) => element("td", cell(check, results[column]))),
      );
    const heading = (check, column) =>
      element("th", {
        scope: "col",
        class: "number",
        title: label(check),
        text: `[${column + 1}]`,
      });
    const corner = element("th", { scope: "col", text: "Host" });
    const head = element("thead", {}, element("tr", {}, corner, ...checks.map(heading)));
    const body = element("tbody", {}, ...hosts.slice(0, ROWS_MAX).map(line));
    const listed = hosts.length > ROWS_MAX ? ` The first ${ROWS_MAX} hosts are listed.` : "";
    const text = `Milliseconds until the answer. A dot: the host does not measure it.${listed}`;
    return [element("p", { class: "small", text }), element("table", {}, head, body)];
  }
}
