// Long names in little room: what all of them share is left out, so that the difference is seen.

/** Names of so many letters are shown whole. */
const WHOLE = 16;

/** A name in parts, each with the sign that ends it. */
const parts = (name) => name.match(/[^-._:]*[-._:]|[^-._:]+$/g);

/** How many parts all have in common, from their beginning; every name keeps one. */
function shared(all) {
  const most = Math.min(...all.map((parts) => parts.length - 1));
  let count = 0;
  while (count < most && all.every((parts) => parts[count] === all[0][count])) count++;
  return count;
}

/** Short forms by name, and what was left out before and after them. */
export function shorten(names) {
  const long = [...new Set(names)].filter((name) => name.length > WHOLE);
  if (long.length < 2) return { short: new Map(), before: "", after: "" };
  const all = long.map(parts);
  const head = shared(all);
  const before = all[0].slice(0, head).join("");
  const tail = shared(all.map((parts) => parts.slice(head).reverse()));
  // The sign before the tail goes with it, unless the names differ in it.
  const signs = new Set(all.map((parts) => parts.at(-tail - 1).at(-1)));
  const after = tail
    ? `${signs.size === 1 ? [...signs][0] : ""}${all[0].slice(-tail).join("")}`
    : "";
  const middle = (name) => name.slice(before.length, name.length - after.length);
  const short = new Map(
    long.map((name) => [name, `${before && "…"}${middle(name)}${after && "…"}`]),
  );
  return { short, before, after };
}

/** A text that fits, if needed without its middle, because names differ at their ends. */
export function fit(text, room, width) {
  if (width(text) <= room) return text;
  const letters = [...text];
  for (let kept = letters.length - 1; kept > 1; kept--) {
    const start = letters.slice(0, Math.ceil(kept / 2)).join("");
    const end = letters.slice(letters.length - Math.floor(kept / 2)).join("");
    const cut = `${start}…${end}`;
    if (width(cut) <= room) return cut;
  }
  return "";
}
