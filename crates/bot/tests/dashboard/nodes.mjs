// Shows the page a matrix that the test makes up.

import { home, signedIn } from "./browser.mjs";

/** The packed value of a latency in seconds. */
const code = (seconds) => 1 + Math.round((Math.log(seconds / 1e-9) * 16383) / 27.631021);

/**
 * The packed form of a matrix. `latency(row, column)` is in seconds. `slower` has pairs that are
 * usually as fast as a millisecond, `spikes` pairs with one slow probe, and `failed` timeouts.
 */
function packed({ names, latency = () => 0.001, ...lists }) {
  const { slower = [], spikes = [], failed = [], dead = [] } = lists;
  const n = names.length;
  const state = (name) => (dead.includes(name) ? "dead" : "alive");
  const nodes = names.map((name) => ({ name, state: state(name), visible: true, labels: {} }));
  const head = Buffer.from(
    JSON.stringify({ as_of: new Date().toISOString(), metric: "total", unit: "seconds", nodes }),
  );
  const row = (_, index) => {
    const bytes = Buffer.alloc(4 + 3 * n);
    for (let column = 0; column < n; column++) {
      const isSelf = column === index;
      const fails = failed.some(([source, target]) => source === index && target === column);
      bytes[4 + column] = isSelf ? 0x40 : fails ? 5 : 1;
      bytes.writeUInt16LE(isSelf ? 0 : code(latency(index, column)), 4 + n + 2 * column);
    }
    return bytes;
  };
  const entry = (usual) => ([source, target]) => {
    const bytes = Buffer.alloc(10);
    bytes.writeUInt32LE(source);
    bytes.writeUInt32LE(target, 4);
    bytes.writeUInt16LE(usual, 8);
    return bytes;
  };
  const length = Buffer.alloc(4);
  length.writeUInt32LE(head.length);
  const entries = [...slower.map(entry(code(0.001))), ...spikes.map(entry(0))];
  const parts = [Buffer.from("CBM1"), length, head, ...names.map(row), ...entries];
  return Buffer.concat(parts);
}

/**
 * A page that gets the matrix that `made` returns: its nodes, or an object with them. The page
 * collects in `drawn` every text on a canvas.
 */
export const withNodes = (made) =>
  signedIn(home.url, async (page) => {
    await page.addInitScript(() => {
      window.drawn = new Set();
      const { fillText } = CanvasRenderingContext2D.prototype;
      CanvasRenderingContext2D.prototype.fillText = function (text, ...rest) {
        window.drawn.add(text);
        return fillText.call(this, text, ...rest);
      };
    });
    await page.route("**/api/v2/matrix?*", (route) => {
      const given = made();
      const body = packed(Array.isArray(given) ? { names: given } : given);
      return route.fulfill({ contentType: "application/octet-stream", body });
    });
  });
