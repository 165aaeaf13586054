// The reachability rules, and how far each one holds.

import { Card } from "../shared/basics.js";
import { count } from "../shared/format.js";
import { html, usePage } from "../shared/html.js";

const RULES_MAX = 8;

/** @param {import("../types.js").Rule} rule */
function stateOf({ kind, pairs, holding, broken }) {
  const [good, bad, unknown] =
    kind === "never" ? ["blocked", "open", "not tested"] : ["working", "failing", "without data"];
  if (broken) return `${broken} of ${pairs} ${bad}`;
  if (holding < pairs) return `${pairs - holding} of ${pairs} ${unknown}`;
  return pairs ? `${pairs} of ${pairs} ${good}` : "matches no paths";
}

export function Rules() {
  const { reach } = usePage().shown.verdict;
  if (!reach) return null;
  const rules = [...reach.rules].sort((a, b) => b.broken - a.broken);
  const rows = rules.slice(0, RULES_MAX).map(
    (rule) => html`<tr>
      <td class="name">${rule.kind} <code>${rule.rule}</code></td>
      <td class="number ${rule.broken ? "critical" : "dim"}">${stateOf(rule)}</td>
    </tr>`,
  );
  const more = rules.length - rows.length;
  return html`<${Card} id="rules" title="Reachability rules">
    ${reach.problems.map((text) => html`<p class="warning">${text}</p>`)}
    <table><tbody>${rows}</tbody></table>
    ${more > 0 && html`<p class="small">and ${count(more, "more rule")}</p>`}
  <//>`;
}
