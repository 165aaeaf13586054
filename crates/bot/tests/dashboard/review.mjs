// Checks how a view looks at desktop and phone width, in light and dark, and saves screenshots.

import assert from "node:assert/strict";
import { accessible, pictures } from "./browser.mjs";

export const PHONE = { width: 390, height: 844 };
const DESKTOP = { width: 1280, height: 900 };
const LOOKS = {
  dark: [DESKTOP, "dark"],
  "dark-phone": [PHONE, "dark"],
  phone: [PHONE, "light"],
  light: [DESKTOP, "light"],
};

/** Runs in the browser, and finds elements that overflow the window or hide part of their text. */
function cutOff() {
  const intended = ".hidden, .skip, .grid, .scroll";
  const all = [...document.querySelectorAll("body *")];
  const visible = all.filter((part) => part.offsetWidth && !part.closest(intended));
  const cut = visible.filter((part) => {
    const hidesText = part.innerText && part.clientWidth && part.scrollWidth > part.clientWidth + 1;
    return hidesText || part.getBoundingClientRect().right > innerWidth + 1;
  });
  return cut.map((part) => part.outerHTML.slice(0, 120));
}

export async function review(page, name) {
  for (const [look, [size, colorScheme]] of Object.entries(LOOKS)) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    await accessible(page, `${name}, ${look}`);
    await page.screenshot({ path: `${pictures}/${name}-${look}.png`, fullPage: true });
    assert.deepEqual(await page.evaluate(cutOff), [], `${name}, ${look}`);
  }
  assert.equal(await page.locator("img").count(), 0, "names stay text");
}
