// All pairs as a table, and as files for other programs.

import { element, save } from "./dom.js";
import { value as spelled } from "./words.js";

/** The table lists so many rows. A file has all. */
const ROWS = 200;

const RANKS = { failed: 0, stale: 1, unknown: 2, ok: 3 };

/** Pairs with their state and their value in seconds, or as a ratio. The worst come first. */
function rowsOf(matrix, sources, targets) {
  const rows = [];
  for (const source of sources) {
    for (const target of targets) {
      if (!matrix.isRequired(source.node, target.node)) continue;
      const { word, failure, value } = matrix.cell(source.node, target.node);
      const hasValue = word === "ok" || matrix.metric === "loss";
      const names = { source: source.label, target: target.label };
      rows.push({ ...names, state: word, failure, value: hasValue ? value : null });
    }
  }
  const compare = (a, b) => RANKS[a.state] - RANKS[b.state] || (b.value ?? 0) - (a.value ?? 0);
  return rows.sort(compare);
}

/** RFC 4180. A text that a spreadsheet would take for a formula gets a quote before it. */
function field(value) {
  const text = value === null ? "" : String(value);
  const safe = typeof value === "string" && /^[=+\-@\t\r]/.test(text) ? `'${text}` : text;
  return /[",\n\r]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** Durations are whole numbers: in some languages, spreadsheets read a point as thousands. */
function csv({ metric, unit }, rows) {
  const isRatio = unit === "ratio";
  const name = `${metric}_${isRatio ? "percent" : "microseconds"}`;
  const spell = (value) => (isRatio ? Number((value * 100).toFixed(2)) : Math.round(value * 1e6));
  const lines = rows.map(({ source, target, state, failure, value }) => [
    source,
    target,
    state,
    failure,
    value === null ? null : spell(value),
  ]);
  const all = [["source", "target", "state", "failure", name], ...lines];
  return all.map((line) => line.map(field).join(",")).join("\r\n");
}

/** The packed matrix is exact to three digits. */
function json({ metric, asOf, unit }, rows) {
  const exact = (value) => (value === null ? null : Number(value.toPrecision(4)));
  const pairs = rows.map(({ value, ...pair }) => ({ ...pair, [metric]: exact(value) }));
  return JSON.stringify({ as_of: asOf, unit, pairs });
}

/** The buttons above the table, and the table. `open(source, target)` opens a pair. */
export function table(matrix, sources, targets, title, open) {
  const rows = rowsOf(matrix, sources, targets);
  const cell = (type, text) => element("td", { class: type, text });
  const line = ({ source, target, state, failure, value }) => {
    const button = element("button", {
      type: "button",
      text: "open",
      "aria-label": `open ${source} to ${target}`,
      "data-key": `open ${source} ${target}`,
      onclick: () => open(source, target),
    });
    return element(
      "tr",
      {},
      cell("name", source),
      cell("name", target),
      cell(state === "failed" ? "bad" : "", failure ? `${state} (${failure})` : state),
      cell("number", spelled(value, matrix.unit)),
      element("td", {}, button),
    );
  };
  const heading = (text, type = "") => element("th", { scope: "col", class: type, text });
  const hidden = element(
    "th",
    { scope: "col" },
    element("span", { class: "hidden", text: "Open" }),
  );
  const head = ["Source", "Target", "State"].map((text) => heading(text));
  const file = (text, type, write) =>
    element("button", {
      type: "button",
      text,
      "aria-label": `Save as ${text}`,
      "data-key": text,
      onclick: () => save(`matrix.${text.toLowerCase()}`, type, write(matrix, rows)),
    });
  const listed = rows.length > ROWS ? `; the first ${ROWS} are listed` : "";
  return [
    element(
      "p",
      { class: "small" },
      `${rows.length} pairs, the worst first${listed}. `,
      file("CSV", "text/csv", csv),
      " ",
      file("JSON", "application/json", json),
    ),
    element(
      "div",
      { class: "scroll", tabindex: 0, role: "region", "aria-label": "Pairs", "data-key": "scroll" },
      element(
        "table",
        {},
        element("thead", {}, element("tr", {}, ...head, heading(title, "number"), hidden)),
        element("tbody", {}, ...rows.slice(0, ROWS).map(line)),
      ),
    ),
  ];
}
