// The few things that the dashboard does to the document directly.

/**
 * Saves text as a file.
 * @param {string} name
 * @param {string} type
 * @param {string} text
 */
export function save(name, type, text) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 1000);
}

/**
 * Copies text. Without HTTPS, browsers only offer the deprecated `execCommand`.
 * @param {string} text
 */
export async function copy(text) {
  if (navigator.clipboard && window.isSecureContext) return navigator.clipboard.writeText(text);
  const field = document.createElement("textarea");
  field.className = "hidden";
  field.value = text;
  const focused = document.activeElement;
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  if (focused instanceof HTMLElement) focused.focus();
  if (!isCopied) throw new Error("This browser doesn't allow copying.");
}

/**
 * The value of a colour variable in styles/theme.css.
 * @param {string} variable
 */
export const colour = (variable) =>
  getComputedStyle(document.documentElement).getPropertyValue(variable).trim();

/** @type {?Promise<any>} */
let loading = null;

/**
 * uPlot, or `null` if it didn't load. It's large, so it's only loaded for the first chart.
 * @returns {Promise<any>}
 */
export function loadPlotLibrary() {
  loading ??= new Promise((done) => {
    const style = document.createElement("link");
    style.rel = "stylesheet";
    style.href = new URL("../vendor/uplot.css", import.meta.url).href;
    const script = document.createElement("script");
    script.src = new URL("../vendor/uplot.js", import.meta.url).href;
    script.addEventListener("load", () => done(/** @type {any} */ (window).uPlot));
    script.addEventListener("error", () => done((loading = null)));
    document.head.append(style, script);
  });
  return loading;
}
