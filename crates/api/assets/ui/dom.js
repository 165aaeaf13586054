// Makes and updates parts of the page.

/** An element with text and children. Text is never markup. */
export function element(tag, options = {}, ...children) {
  const made = document.createElement(tag);
  for (const [key, option] of Object.entries(options)) {
    if (key === "class") made.className = option;
    else if (key === "text") made.textContent = option;
    else if (key.startsWith("on")) made.addEventListener(key.slice(2), option);
    else if (option !== false && option !== null && option !== undefined)
      made.setAttribute(key, option === true ? "" : option);
  }
  made.append(...children.filter((child) => child || child === 0));
  return made;
}

export const byId = (id) => document.getElementById(id);

/** A name beside others. One that is written from right to left must not turn an arrow around. */
export const name = (text) => element("bdi", { text });

/** The same where no element can stand, such as in a label, from which users do not copy. */
export const isolated = (name) => `\u2068${name}\u2069`;

/** An entry of a `dl`: a label and its value, which may have several parts. */
export const fact = (label, value) => [
  element("dt", {}, ...[label].flat()),
  element("dd", {}, ...[value].flat()),
];

/** A table with a row of headings. Each cell may have several parts. */
export function table(headings, rows, type = "") {
  const head = headings.map((text) => element("th", { scope: "col", text }));
  const cell = (parts) => element("td", {}, ...[parts].flat());
  const body = element("tbody", {}, ...rows.map((row) => element("tr", {}, ...row.map(cell))));
  return element("table", { class: type }, element("thead", {}, element("tr", {}, ...head)), body);
}

/** A link that changes the selection without loading the page again. */
export function link(address, changes, text, isCurrent = false) {
  const onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    address.show(changes);
  };
  const href = address.query(changes) || "?";
  const current = isCurrent && "true";
  return element("a", { href, text, onclick, "aria-current": current, "data-key": `link ${text}` });
}

/** An element of a drawing. */
export function drawn(tag, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.append(...children);
  return made;
}

/** Radio buttons that set the part `key` of the address. */
export function choice(holder, key, entries, address) {
  for (const [value, entry] of Object.entries(entries)) {
    const pick = () => address.show({ [key]: value });
    const input = element("input", { type: "radio", name: key, value, onchange: pick });
    const text = element("span", { text: entry.label ?? entry, title: entry.about });
    holder.append(element("label", {}, input, text));
  }
}

/** Sets the content of an element if it changed. A user may be copying the text, or hear it. */
export function say(holder, ...parts) {
  const made = element("span", {}, ...parts);
  if (holder.innerHTML !== made.innerHTML) holder.replaceChildren(...made.childNodes);
}

/** Saves a text as a file. */
export function save(name, type, text) {
  const url = URL.createObjectURL(new Blob([text], { type }));
  element("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 1000);
}

/** Copies a text. Without HTTPS, browsers offer only the old way. */
export async function copy(text) {
  if (navigator.clipboard && window.isSecureContext) return navigator.clipboard.writeText(text);
  const field = element("textarea", { class: "hidden", "aria-hidden": "true" });
  field.value = text;
  const before = document.activeElement;
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  before?.focus();
  if (!isCopied) throw new Error("this browser does not allow the page to copy");
}

/** A small chart of values from old to new. `null` is a gap. */
export function sparkline(values, wide, high) {
  const path = drawn("path", { d: linePath(values, wide, high - 2) });
  const attributes = { viewBox: `0 -1 ${wide} ${high}`, class: "line", "aria-hidden": "true" };
  return drawn("svg", attributes, path);
}

/**
 * The line through some values, in the syntax of SVG, which a canvas draws, too. The middle of its
 * height is the median, so that noise is small and a change is large.
 */
export function linePath(values, wide, high) {
  const known = values.filter((value) => value !== null).sort((a, b) => a - b);
  const top = Math.max(2 * known[known.length >> 1], 1.05 * known.at(-1)) || 1;
  const step = wide / Math.max(1, values.length - 1);
  let isGap = true;
  let path = "";
  values.forEach((value, index) => {
    if (value !== null) {
      const [x, y] = [index * step, high - (value / top) * high];
      path += `${isGap ? "M" : "L"}${x.toFixed(1)} ${y.toFixed(1)}`;
    }
    isGap = value === null;
  });
  return path;
}

/**
 * A part of the page that is made again with each answer of the bot. It keeps the focus and the
 * scrolled position, and it waits while a user presses a button in it or selects text.
 */
export class Card {
  #isHeld = false;
  /** The key of the element that had the focus when the content was replaced. */
  #focused = null;

  constructor(id) {
    this.holder = byId(id);
    this.holder.addEventListener("pointerdown", () => (this.#isHeld = true));
    for (const end of ["pointerup", "pointercancel"])
      addEventListener(end, () => setTimeout(() => (this.#isHeld = false)));
  }

  show(...parts) {
    const { holder } = this;
    const made = parts.flat().filter(Boolean);
    const old = [...holder.children];
    const isSame = (part, index) =>
      part === made[index] || part.outerHTML === made[index].outerHTML;
    holder.hidden = !made.length;
    if (old.length === made.length && old.every(isSame)) return;
    const selection = getSelection();
    const isRead = !selection.isCollapsed && holder.contains(selection.anchorNode);
    if (old.length && (this.#isHeld || isRead)) return;
    const active = holder.contains(document.activeElement) ? document.activeElement : null;
    this.#focused = active?.dataset.key ?? this.#focused;
    const scrolled = holder.querySelector(".scroll")?.scrollTop ?? 0;
    holder.replaceChildren(...made);
    const scroll = holder.querySelector(".scroll");
    if (scroll) scroll.scrollTop = scrolled;
    const keyed = [...holder.querySelectorAll("[data-key]")];
    const found = this.#focused && keyed.find((part) => part.dataset.key === this.#focused);
    if (!found) return;
    found.focus({ preventScroll: true });
    this.#focused = null;
  }

  /** Removes everything, also while a user reads it. */
  clear() {
    this.#focused = null;
    this.holder.replaceChildren();
    this.holder.hidden = true;
  }
}

/** A view that is one card. The class has the `id` of its element. */
export class CardView {
  constructor(page) {
    this.page = page;
    this.card = new Card(new.target.id);
  }

  clear() {
    this.card.clear();
  }
}

/**
 * Sets the title of the tab. It begins with a dot during an incident, and with a question mark if
 * the bot doesn't answer.
 * @param {string | undefined} subject
 * @param {any} known What the follower knows.
 */
export function setTitle(subject, known) {
  const { problem, verdict } = known.whileHidden ?? known;
  const sign = problem ? "? " : verdict?.severity ? "● " : "";
  document.title = `${sign}${subject ? `${subject} – ` : ""}canary-bot`;
}
