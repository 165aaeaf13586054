// Shows the Markdown of a runbook: paragraphs, tables, code, links and bold text.

import { element, table } from "./dom.js";

/** @param {string} text */
const trim = (text) => text.trim();

/**
 * @param {string} text
 * @param {string} base The address to which links are relative.
 * @returns {(Node | string)[]}
 */
function inline(text, base) {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\([^)]+\))/).map((part, index) => {
    if (index % 2 === 0) return part;
    if (part.startsWith("`")) return element("code", { text: part.slice(1, -1) });
    if (part.startsWith("*")) return element("b", { text: part.slice(2, -2) });
    const [label, target] = part.slice(1, -1).split("](");
    return element("a", { href: new URL(target, base).href }, ...inline(label, base));
  });
}

/**
 * @param {string} text
 * @param {string} base
 * @param {string} kind If a table has a row about this kind, only that is shown.
 */
export function markdown(text, base, kind) {
  return text.split(/\r?\n\r?\n/).map((block) => {
    const lines = block.split(/\r?\n/);
    if (block.startsWith("```"))
      return element("pre", {}, element("code", { text: lines.slice(1, -1).join("\n") }));
    if (!block.startsWith("|")) return element("p", {}, ...inline(lines.join(" "), base));
    const [head, , ...rows] = lines.map((line) => line.split("|").slice(1, -1));
    const own = rows.find(([first]) => first.trim() === `\`${kind}\``);
    if (own) return element("p", {}, ...inline(`${own.slice(1).map(trim).join(": ")}.`, base));
    const cells = rows.map((row) => row.map((cell) => inline(cell.trim(), base)));
    return table(head, cells);
  });
}
