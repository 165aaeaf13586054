// Renders the Markdown that the runbooks use: paragraphs, tables, code, links and bold text.

import { Table } from "./basics.js";
import { html } from "./html.js";

/** @import { Child } from "../types.js" */

/**
 * @param {string} text
 * @returns {Child[]}
 */
export function inline(text) {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\([^)]+\))/).map((part, index) => {
    if (index % 2 === 0) return part;
    if (part.startsWith("`")) return html`<code>${part.slice(1, -1)}</code>`;
    if (part.startsWith("*")) return html`<b>${part.slice(2, -2)}</b>`;
    const [label, target] = part.slice(1, -1).split("](");
    // Every link leads to another section of the runbooks.
    return html`<a href=${`runbooks${target}`}>${inline(label)}</a>`;
  });
}

/** @param {string} text */
const blocksOf = (text) => text.split(/\r?\n\r?\n/);

/** @param {string} table */
const rowsOf = (table) =>
  table.split(/\r?\n/).map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()));

/**
 * The advice in a runbook's table for one kind of incident, if it has a row.
 * @param {string} text
 * @param {string} kind
 */
export function adviceFor(text, kind) {
  const rows = blocksOf(text).filter((block) => block.startsWith("|")).flatMap(rowsOf);
  return rows.find(([first]) => first?.includes(`\`${kind}\``))?.slice(1).join(": ");
}

/** @param {{ text: string }} props */
export function Markdown({ text }) {
  return blocksOf(text).map((block) => {
    const lines = block.split(/\r?\n/);
    if (block.startsWith("```")) {
      return html`<pre><code>${lines.slice(1, -1).join("\n")}</code></pre>`;
    }
    if (!block.startsWith("|")) return html`<p>${inline(lines.join(" "))}</p>`;
    const [headings, , ...rows] = rowsOf(block);
    return html`<${Table} headings=${headings} isStacked>
      ${rows.map(
        (row) => html`<tr>${row.map((cell) => html`<td>${inline(cell)}</td>`)}</tr>`,
      )}
    <//>`;
  });
}
