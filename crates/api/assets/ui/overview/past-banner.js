// Says that the overview shows an earlier time, and moves to other times.

import { Time } from "../shared/basics.js";
import { lasted } from "../shared/format.js";
import { html, usePage } from "../shared/html.js";

const MINUTE = 60_000;

export function PastBanner() {
  const { address, earlier, follower } = usePage();
  if (address.at === null) return null;
  const shownAt = Date.parse(address.at) || Date.parse(earlier.known?.at ?? "");

  /** @param {number} by */
  function step(by) {
    if (shownAt + by >= follower.now) address.showNow();
    else if (shownAt) address.show({ at: new Date(shownAt + by).toISOString() });
  }

  /** @type {unknown} */
  let text = `Loading the mesh at ${address.at}…`;
  if (!earlier.isLoading && earlier.known?.at) {
    const ago = lasted((follower.now - Date.parse(earlier.known.at)) / 1000);
    text = html`The mesh as it was at <${Time} at=${earlier.known.at} />, ${ago} ago`;
  } else if (!earlier.isLoading) {
    const why = earlier.problem?.message;
    text = `Can't show the mesh at ${address.at}. ${why} This is the live view.`;
  }
  return html`<div id="earlier" class="earlier">
    <p id="earlier-text" role="status">${text}</p>
    <div class="buttons">
      <button type="button" aria-label="A minute earlier" onClick=${() => step(-MINUTE)}>◀</button>
      <button type="button" aria-label="A minute later" onClick=${() => step(MINUTE)}>▶</button>
      <button id="earlier-end" type="button" class="primary" onClick=${() => address.showNow()}>
        Back to now
      </button>
    </div>
  </div>`;
}
