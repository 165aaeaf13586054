// Fetches data for one component, for as long as that component is shown.

import { messageOf } from "../shared/format.js";
import { useEffect, usePage, useRef, useState } from "../shared/html.js";

/** A failed request is repeated after this delay, which then doubles. */
const RETRY = 2000;
const RETRY_MAX = 120_000;
/** How often to check whether the next request is due. */
const TICK = 500;

/**
 * @typedef {object} Options
 * @property {string} key A field that every response has. A proxy's own JSON doesn't.
 * @property {number} [every] Milliseconds between requests. By default, there's only one.
 * @property {null} [network] Asks about the main network, whichever one is shown.
 */

/**
 * The latest response to a request. A hidden or paused dashboard doesn't refresh it.
 * @param {?string} path Below `/api/v2/`. With `null`, nothing is requested.
 * @param {Options} options
 * @returns {{ data: any, problem: string }} `data` is `null` until the first response.
 */
export function useQuery(path, { key, every = Infinity, ...options }) {
  const { bot, address } = usePage();
  const request = `${bot.network} ${path}`;
  const [result, setResult] = useState({ request, data: null, problem: "" });
  const interval = useRef(every);
  interval.current = every;

  useEffect(() => {
    if (path === null) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    /** @type {any} */
    let data = null;
    let failures = 0;
    let finishedAt = Infinity;

    async function ask() {
      finishedAt = Infinity;
      let problem = "";
      try {
        data = await bot.json(path, key, signal, options);
      } catch (error) {
        problem = messageOf(error);
      }
      failures = problem ? failures + 1 : 0;
      finishedAt = performance.now();
      if (!signal.aborted) setResult({ request, data, problem });
    }

    const timer = setInterval(() => {
      const delay = failures ? Math.min(RETRY_MAX, RETRY * 2 ** (failures - 1)) : interval.current;
      const isIdle = document.hidden || address.paused;
      if (!isIdle && performance.now() - finishedAt >= delay) void ask();
    }, TICK);
    void ask();
    return () => {
      clearInterval(timer);
      stop.abort();
    };
  }, [request]);

  return result.request === request ? result : { data: null, problem: "" };
}
