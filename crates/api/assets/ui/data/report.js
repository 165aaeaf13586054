// Requests reports. They cost the bot real work, so a tab only runs one at a time.

import { date, messageOf } from "../shared/format.js";
import { useEffect, usePage, useState } from "../shared/html.js";

/** @import { Page, Report } from "../types.js" */

/** @type {Promise<unknown>} */
let queue = Promise.resolve();

/**
 * The query for some days, including today. It starts at midnight UTC, so that each bar is a date.
 * @param {number} days
 * @param {number} now
 */
export const lastDays = (days, now) => `from=${date(now - (days - 1) * 86_400_000)}`;

/**
 * Runs a report once the earlier ones have finished.
 * @param {Page["bot"]} bot
 * @param {string} query
 * @param {AbortSignal} signal
 * @param {(share: number) => void} onProgress
 * @returns {Promise<any>} The data of each event in the response, by the event's name.
 */
export async function fetchReport(bot, query, signal, onProgress) {
  /** @param {Uint8Array} part */
  const arrived = (part) => {
    const step = /"done":(\d+),"all":(\d+)\}\s*$/.exec(new TextDecoder().decode(part));
    if (step) onProgress(Number(step[1]) / Number(step[2]));
  };
  const request = queue.then(() => {
    signal.throwIfAborted();
    onProgress(0);
    return bot.text(`report?${query}`, "text/event-stream", signal, arrived);
  });
  queue = request.catch(() => {});
  const events = [...(await request).matchAll(/(?:^|\n)event: (\w+)\ndata: ([^\n]*)/g)];
  const results = events.filter(([, name]) => name !== "progress");
  if (!results.length) throw new Error("The report was interrupted. Try again.");
  return Object.fromEntries(results.map(([, name, data]) => [name, JSON.parse(data)]));
}

/**
 * @typedef {{ data: ?Report, problem: string, progress: ?number }} ReportState
 *   `progress` is `null` while the report waits for its turn.
 * @param {?string} query With `null`, nothing is requested.
 * @param {number} [version] A new value repeats the request. The old result stays until then.
 * @returns {ReportState}
 */
export function useReport(query, version = 0) {
  const { bot } = usePage();
  /** @type {ReportState & { query: ?string }} */
  const loading = { query, data: null, problem: "", progress: null };
  const [state, setState] = useState(loading);

  useEffect(() => {
    if (query === null) return undefined;
    const stop = new AbortController();
    /** @param {Partial<ReportState>} changes */
    const update = (changes) => {
      if (stop.signal.aborted) return;
      setState((old) => ({ ...(old.query === query ? old : loading), ...changes }));
    };
    fetchReport(bot, query, stop.signal, (progress) => update({ progress }))
      .then((data) => update({ data, problem: "" }))
      .catch((error) => update({ data: null, problem: messageOf(error) }));
    return () => stop.abort();
  }, [query, version]);

  return state.query === query ? state : loading;
}
