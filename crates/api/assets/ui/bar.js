// The bar at the top: which mesh, how old the data is, and why there is no new data.

import { byId, say, setTitle } from "./dom.js";
import { networkName } from "./networks.js";
import { clock, count, date, lasted, time } from "./words.js";

export class Bar {
  #page;

  constructor(page) {
    this.#page = page;
    const { address, follower } = page;
    byId("live").addEventListener("click", () => {
      address.show({ paused: !address.paused }, { replace: true });
      if (!address.paused) follower.askNow();
    });
  }

  clear() {
    byId("where").textContent = byId("age").textContent = "";
    byId("broken").hidden = true;
    document.title = "canary-bot";
  }

  render() {
    const { address, follower } = this.#page;
    const { problem, verdict, mesh, main, matrix } = follower.known;
    setTitle(verdict?.node, follower.known);
    const nodes = matrix ? count(matrix.n, "node") : "";
    const version = mesh ? `version ${mesh.version}` : "";
    const parts = [main?.mesh.mesh, networkName(follower.known), nodes, version];
    byId("where").textContent = parts.filter(Boolean).join(" · ");
    byId("live").textContent = address.paused ? "Paused" : "Live";
    byId("live").setAttribute("aria-pressed", String(!address.paused));
    const isIsolated = Boolean(verdict?.isolated);
    byId("broken").hidden = !problem && !isIsolated;
    document.body.classList.toggle("outdated", Boolean(problem));
    if (problem || isIsolated) say(byId("broken"), this.#trouble(problem, verdict));
    this.renderAge();
  }

  #trouble(problem, verdict) {
    if (!problem) {
      const on = verdict.network ? ` on the network ${verdict.network}` : "";
      return `This bot is cut off${on}: it receives nothing from others. Their data below is old.`;
    }
    const known = verdict ? ` Below is the state of ${clock(verdict.as_of)}.` : "";
    return `${problem.message} ${problem.remedy}${known}`;
  }

  renderAge() {
    const { address, follower } = this.#page;
    const { matrix } = follower.known;
    if (!matrix) return;
    const at = time(matrix.asOf, `${date(matrix.asOf)} ${clock(matrix.asOf)}`);
    say(byId("age"), address.paused ? "paused, " : "", at, `, ${lasted(follower.age)} ago`);
    byId("age").classList.toggle("old", follower.isLate);
  }
}
