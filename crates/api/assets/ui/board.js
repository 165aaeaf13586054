// The card of the matrix: its tools, the picture or the table, and the legend.

import { VIEWS } from "./address.js";
import { byId, Card, choice, element, name, say } from "./dom.js";
import { hasPast } from "./earlier.js";
import { Grid } from "./grid.js";
import { METRICS } from "./matrix.js";
import { networkName } from "./networks.js";
import { groupKey, labelKeys, ordered, select } from "./selection.js";
import { table } from "./table.js";
import { count, value as spelled } from "./words.js";

const NO_GROUPS = "(none)";

export class Board {
  #page;
  #grid;
  #view = null;
  #table = new Card("table");

  constructor(page) {
    this.#page = page;
    const { address } = page;
    this.#grid = new Grid(byId("grid"), byId("canvas"), {
      hover: (at) => this.#hover(at),
      choose: (at) => this.#choose(at),
      // The page of an incident stays open.
      close: () => {
        const incident = address.time === null ? null : address.incident;
        address.show({ source: null, target: null, node: null, incident });
      },
    });
    choice(byId("metrics"), "metric", METRICS, address);
    choice(byId("views"), "view", VIEWS, address);
    byId("group").addEventListener("change", ({ target }) =>
      address.show({ group: target.value, from: null, to: null }),
    );
    byId("find").addEventListener("input", ({ target }) =>
      address.show({ find: target.value }, { replace: true }),
    );
  }

  clear() {
    this.#view = null;
    this.#grid.clear();
    this.#table.clear();
    for (const id of ["legend", "crumb", "group", "cell", "matrix-title", "matrix-about"])
      byId(id).replaceChildren();
    byId("canvas").title = "";
  }

  /** Gives the focus back to the matrix after a panel was closed. */
  focus() {
    byId("grid").focus({ preventScroll: true });
  }

  render() {
    const { address, shown: known } = this.#page;
    this.#tools(known);
    if (!known.matrix) return;
    const isTable = address.view === "table";
    for (const id of ["grid", "cell", "legend", "keys"]) byId(id).hidden = isTable;
    this.#view = select(known, address);
    this.#titles(known);
    this.#crumb();
    if (isTable) return this.#list(known);
    this.#table.clear();
    this.#grid.draw(this.#view);
    byId("legend").replaceChildren(...this.#grid.legend(known.matrix.failures()));
    this.#describe(this.#grid.cursor);
  }

  #tools({ matrix, at }) {
    const { address } = this.#page;
    for (const input of document.querySelectorAll(".tools .choice input")) {
      input.checked = input.value === address[input.name];
      input.disabled = at !== null && input.name === "metric" && !hasPast(input.value);
    }
    const nodes = matrix?.nodes ?? [];
    const keys = [NO_GROUPS, ...labelKeys(nodes)];
    const menu = byId("group");
    if ([...menu.options].map(({ value }) => value).join("\n") !== keys.join("\n"))
      menu.replaceChildren(...keys.map((key) => element("option", { value: key, text: key })));
    menu.value = groupKey(nodes, address.group) ?? NO_GROUPS;
    if (document.activeElement !== byId("find")) byId("find").value = address.find;
  }

  #titles({ matrix: { n, metric }, at }) {
    const { address } = this.#page;
    // Until its data has arrived, another metric is not shown.
    const isShown = METRICS[address.metric].metric === metric;
    const shown = METRICS[isShown ? address.metric : metric];
    const { label, title = label, about, past = about } = shown;
    const network = networkName(this.#page.follower.known);
    const where = network && ` on the ${network}`;
    byId("matrix-title").textContent = `${title}, ${count(n, "node")}${where}`;
    const unit = ["loss", "packets"].includes(metric) ? "" : "ms, ";
    const way = this.#view.pair ? "a cell is a required pair, " : `from row to column, ${unit}`;
    byId("matrix-about").textContent = `${way}${at ? past : about}`;
  }

  #crumb() {
    const { kind, isPart, matrix } = this.#view;
    const { address } = this.#page;
    const crumb = byId("crumb");
    crumb.hidden = kind !== "groups" && !isPart;
    if (crumb.hidden) return;
    const key = groupKey(matrix.nodes, address.group);
    if (kind === "groups") {
      const text = `Groups by ${key}: the median of each, or how many pairs failed.`;
      return say(crumb, `${text} Open one to see its nodes.`);
    }
    const all = () => address.show({ from: null, to: null });
    const back = element("button", { type: "button", text: "Show all", onclick: all });
    crumb.replaceChildren(`From ${address.from} to ${address.to}. `, back);
  }

  /** The table has the same content as the picture, for those who cannot see it. */
  #list({ matrix, incidents }) {
    const { address } = this.#page;
    const all = ordered(matrix, address.group, incidents);
    const { kind, rows, columns } = this.#view;
    const [sources, targets] = kind === "pairs" ? [rows, columns] : [all, all];
    const { label } = METRICS[matrix.metric];
    const open = (source, target) => address.openPair(source, target);
    this.#table.show(...table(matrix, sources, targets, label, open));
  }

  /** One direction in words. */
  #said(source, target) {
    const { matrix } = this.#view;
    const cell = this.#page.shown.recent.steady(matrix, source, target);
    const { value, usual } = cell;
    // The pairs of a dead node are red, whatever their last result was.
    const word = cell.tone === "failed" ? "failed" : cell.word;
    // The usual latency is that of the whole probe.
    const isTotal = matrix.metric === "total";
    const was = isTotal && usual !== null ? ` instead of ${spelled(usual, "seconds")}` : "";
    const states = {
      ok: `${spelled(value, matrix.unit)}${was}`,
      failed: `failed (${cell.failure ?? "silent"})`,
    };
    const [from, to] = [source, target].map((place) => name(matrix.nodes[place].name));
    return [from, " → ", to, `: ${states[word] ?? word}`];
  }

  #describe(at) {
    say(byId("cell"), ...(at && this.#view ? this.#words(at) : []));
  }

  /** The source and the target at a place. Beside the names, there is only one of them. */
  #ends(row, column) {
    const { rows, columns, pair } = this.#view;
    return pair ? (pair(row, column) ?? []) : [rows[row], columns[column]];
  }

  #words([row, column]) {
    const { kind, matrix } = this.#view;
    const [source, target] = this.#ends(row, column);
    if (!source || !target) return [(source ?? target)?.label ?? ""];
    if (kind === "groups") {
      const { counts, value, total } = this.#view.cell(row, column);
      if (!total && counts.excluded)
        return [name(source.label), " → ", name(target.label), ": not required"];
      const slow = `${counts.slower + counts.slowest} slower, ${counts.lossy} lossy`;
      const states = `${counts.failed} failed, ${slow}, ${counts.unmeasured} not measured`;
      const words = `: ${total} pairs, ${states}, median ${spelled(value, matrix.unit)}`;
      return [name(source.label), " → ", name(target.label), words];
    }
    if (source.node === target.node) return [source.label];
    const back = this.#said(target.node, source.node);
    return [...this.#said(source.node, target.node), "; back: ", ...back];
  }

  #hover(at) {
    this.#describe(at);
    // Beside the matrix, a name may be cut.
    byId("canvas").title = at && Math.min(...at) < 0 ? byId("cell").textContent : "";
  }

  #choose([row, column]) {
    const { address } = this.#page;
    const [source, target] = this.#ends(row, column);
    const first = source ?? target;
    if (!first) return;
    if (this.#view.kind === "groups") {
      const [from, to] = [first.label, (target ?? source).label];
      return address.show({ from, to, source: null, target: null, node: null });
    }
    if (!source || !target || source.node === target.node) return address.openNode(first.label);
    address.openPair(source.label, target.label);
  }
}
