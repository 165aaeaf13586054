// Preact and htm, with types. Components import them from here.

import * as hooks from "../vendor/hooks.js";
import htm from "../vendor/htm.js";
import * as preact from "../vendor/preact.js";

/** @import { Child, Page } from "../types.js" */

/**
 * Builds elements from a template. Interpolated values are always text, never markup.
 * @type {(strings: TemplateStringsArray, ...values: unknown[]) => object}
 */
export const html = /** @type {any} */ (htm).bind(preact.h);

/** @type {(child: Child, parent: Element) => void} */
export const render = /** @type {any} */ (preact.render);

/**
 * @typedef {(effect: () => void | (() => void), inputs?: unknown[]) => void} UseEffect
 * @type {{
 *   useState: <T>(initial: T | (() => T)) => [T, (next: T | ((current: T) => T)) => void],
 *   useRef: <T>(initial: T) => { current: T },
 *   useMemo: <T>(compute: () => T, inputs: unknown[]) => T,
 *   useEffect: UseEffect,
 *   useLayoutEffect: UseEffect,
 *   useErrorBoundary: () => [Error | undefined, () => void],
 *   useContext: (context: unknown) => any,
 * }}
 */
const typed = /** @type {any} */ (hooks);
export const { useState, useRef, useMemo, useEffect, useLayoutEffect, useErrorBoundary } = typed;

/** @type {{ Provider: unknown }} */
export const PageContext = /** @type {any} */ (preact).createContext(null);

/**
 * The dashboard's shared state. The component renders again whenever the bot sends new data.
 * @returns {Page}
 */
export const usePage = () => typed.useContext(PageContext).page;

/** Renders the component again every second, for ages and durations. */
export function useClock() {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1000);
    return () => clearInterval(timer);
  }, []);
}

/**
 * A reference for an element's `ref` attribute.
 * @returns {{ current: HTMLElement }}
 */
export const useElement = () => useRef(/** @type {any} */ (null));

/**
 * The current width of an element, in pixels.
 * @param {{ current: HTMLElement }} element
 */
export function useWidth(element) {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observed = element.current;
    const observer = new ResizeObserver(() => setWidth(observed.clientWidth));
    observer.observe(observed);
    return () => observer.disconnect();
  }, []);
  return width;
}

/**
 * The value of the input field that an event came from.
 * @param {Event} event
 */
export const valueOf = (event) => /** @type {HTMLInputElement} */ (event.currentTarget).value;
