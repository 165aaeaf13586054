// A service's history bars and availability. They're only requested once the row is on screen.

import { hasHistory, targetOf } from "../data/checks.js";
import { useReport } from "../data/report.js";
import { useEffect, useElement, usePage, useState } from "../shared/html.js";

/** @import { Check } from "../types.js" */

/** A row on screen gets new bars this often. */
const REFRESH = 300_000;

/**
 * @param {Check} check
 * @param {string} period The query of a report, such as `from=-1d`.
 * @returns The report, and a reference for the element whose visibility counts.
 */
export function useServiceReport(check, period) {
  const { address, follower } = usePage();
  const element = useElement();
  const [isVisible, setVisible] = useState(false);
  const [wanted, setWanted] = useState({ period: "", version: 0 });
  useEffect(() => {
    const observer = new IntersectionObserver((changes) => {
      setVisible(changes[changes.length - 1].isIntersecting);
    });
    observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  // A longer period is only loaded once, because it costs more and changes little.
  const version = period === "from=-1d" && !address.paused ? Math.floor(follower.now / REFRESH) : 0;
  useEffect(() => {
    // The delay skips rows that only scroll past.
    const timer = setTimeout(() => isVisible && setWanted({ period, version }), 150);
    return () => clearTimeout(timer);
  }, [isVisible, period, version]);

  const target = encodeURIComponent(targetOf(check, follower.known));
  const isWanted = wanted.period === period && hasHistory(check);
  return { element, ...useReport(isWanted ? `target=${target}&${period}` : null, wanted.version) };
}
