// The headline of several incidents. Each has its own from the bot.

import { list } from "../shared/format.js";

const DOWN = ["bot_down", "node_unreachable"];

/** The headline of all incidents that are or were open at one time, and those that it covers. */
export function worst(open, isPast = false) {
  const [{ network }] = open;
  const down = open.filter((one) => DOWN.includes(one.kind) && one.network === network);
  if (down.length < 2 || !DOWN.includes(open[0].kind))
    return { text: open[0].headline ?? open[0].summary, detail: "", covered: open.slice(0, 1) };
  const names = down.map(({ culprit }) => culprit.node).sort();
  const or = down.every(({ kind }) => kind === "bot_down") ? "" : " or cut off";
  const state = network ? `unreachable on the ${network} network` : `down${or}`;
  return {
    text: `${names.length} nodes ${isPast ? "were" : "are"} ${state}`,
    detail: list(names),
    covered: down,
  };
}
