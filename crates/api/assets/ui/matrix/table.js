// The paths of the matrix as a table, and as CSV or JSON files.

import { Scroll, Table } from "../shared/basics.js";
import { save } from "../shared/dom.js";
import { count, value as withUnit } from "../shared/format.js";
import { html, useMemo, usePage } from "../shared/html.js";
import { ordered } from "./selection.js";

/**
 * @import { Matrix } from "../types.js"
 * @typedef {{ node: number, label: string }} End
 * @typedef {object} Row
 * @property {string} source
 * @property {string} target
 * @property {string} state
 * @property {?string} failure
 * @property {?number} value
 * @property {boolean} isDegraded
 */

/** The table lists this many paths. The files have all of them. */
const ROWS_MAX = 200;
const DEGRADED = ["slower", "slowest", "lossy"];
/** @type {Record<string, string>} */
const NO_DATA = { stale: "no recent data", unknown: "no data" };
/** @type {Record<string, number>} */
const RANKS = { failed: 0, stale: 2, unknown: 3, ok: 4 };

/** @param {{ view: any, title: string }} props */
export function PathTable({ view, title }) {
  const { address, shown } = usePage();
  /** @type {Matrix} */
  const matrix = view.matrix;
  const rows = useMemo(() => {
    if (view.kind === "pairs") return rowsOf(matrix, view.rows, view.columns);
    const all = ordered(matrix, address.group, shown.incidents);
    return rowsOf(matrix, all, all);
  }, [view]);
  const lines = rows.slice(0, ROWS_MAX).map(({ source, target, state, failure, ...row }) => {
    const type = state === "failed" ? "critical" : row.isDegraded ? "warning" : null;
    const word = row.isDegraded ? "degraded" : (NO_DATA[state] ?? state);
    return html`<tr key="${source}\n${target}">
      <td class="name">${source}</td>
      <td class="name">${target}</td>
      <td class=${type}>${failure ? `${word} (${failure})` : word}</td>
      <td class="number">
        <button type="button" class="plain" onClick=${() => address.openPair(source, target)}
          title="Open the path from ${source} to ${target}">
          ${withUnit(row.value, matrix.unit)}
        </button>
      </td>
    </tr>`;
  });
  const limit = rows.length > ROWS_MAX ? `. Showing the first ${ROWS_MAX}` : "";
  const saveCsv = () => save("matrix.csv", "text/csv", csv(matrix, rows));
  const saveJson = () => save("matrix.json", "application/json", json(matrix, rows));
  return html`<div id="table">
    <p class="buttons">
      <span class="small">${count(rows.length, "path")}, worst first${limit}.</span>
      <button type="button" onClick=${saveCsv}>Download CSV</button>
      <button type="button" onClick=${saveJson}>Download JSON</button>
    </p>
    <${Scroll} label="Paths">
      <${Table} headings=${["Source", "Target", "Status", `>${title}`]}>${lines}<//>
    <//>
  </div>`;
}

/**
 * @param {Matrix} matrix
 * @param {End[]} sources
 * @param {End[]} targets
 */
function rowsOf(matrix, sources, targets) {
  /** @type {Row[]} */
  const rows = [];
  for (const source of sources) {
    for (const target of targets) {
      if (!matrix.isRequired(source.node, target.node)) continue;
      const { word, tone, failure, value } = matrix.cell(source.node, target.node);
      rows.push({
        source: source.label,
        target: target.label,
        state: word,
        failure,
        value: word === "ok" || matrix.metric === "loss" ? value : null,
        isDegraded: DEGRADED.includes(tone),
      });
    }
  }
  /** @param {Row} row */
  const rank = (row) => (row.isDegraded ? 1 : RANKS[row.state]);
  return rows.sort((a, b) => rank(a) - rank(b) || (b.value ?? 0) - (a.value ?? 0));
}

/**
 * A field as in RFC 4180. An apostrophe stops spreadsheets from running text as a formula.
 * @param {string | number | null} value
 */
function field(value) {
  const text = value === null ? "" : String(value);
  const safe = typeof value === "string" && /^[=+\-@\t\r]/.test(text) ? `'${text}` : text;
  return /[",\n\r]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/**
 * Durations are whole numbers, because some locales read a decimal point as a thousands separator.
 * @param {Matrix} matrix
 * @param {Row[]} rows
 */
function csv({ metric, unit }, rows) {
  const isRatio = unit === "ratio";
  const column = `${metric}_${isRatio ? "percent" : "microseconds"}`;
  /** @param {number} value */
  const scale = (value) => (isRatio ? Number((value * 100).toFixed(2)) : Math.round(value * 1e6));
  const lines = rows.map(({ source, target, state, failure, value }) => {
    return [source, target, state, failure, value === null ? null : scale(value)];
  });
  const all = [["source", "target", "state", "failure", column], ...lines];
  return all.map((line) => line.map(field).join(",")).join("\r\n");
}

/**
 * @param {Matrix} matrix
 * @param {Row[]} rows
 */
function json({ metric, asOf, unit }, rows) {
  const pairs = rows.map(({ source, target, state, failure, value }) => {
    // The packed matrix is only accurate to three digits.
    const rounded = value === null ? null : Number(value.toPrecision(4));
    return { source, target, state, failure, [metric]: rounded };
  });
  return JSON.stringify({ as_of: asOf, unit, pairs });
}
