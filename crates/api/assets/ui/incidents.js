// The open incidents. Each button marks its pairs in the matrix, and shows the evidence.

import { CardView, element, link } from "./dom.js";
import { sentence } from "./words.js";

export class IncidentsView extends CardView {
  static id = "incidents";

  render() {
    const { incidents, matrix, at } = this.page.shown;
    const { address } = this.page;
    const chosen = address.incident;
    const isShown = ({ state, id }) => state === "open" || id === chosen;
    const shown = incidents.filter(isShown);
    const open = shown.filter(({ state }) => state === "open").length;
    if (!shown.length) return this.clear();
    const all = at ? "Incidents at that time" : "Open incidents";
    const title = element("h2", { text: open ? `${all} (${open})` : "Incident" });
    const parts = (incident) => [
      this.#button(incident, matrix),
      element("p", {}, link(address, address.ofIncident(incident), "Open the incident")),
    ];
    this.card.holder.classList.toggle("single", shown.length === 1);
    this.card.show(title, ...shown.map(parts));
  }

  #button(incident, matrix) {
    const { id, state, severity, confidence, evidence, summary, planned } = incident;
    const { address } = this.page;
    const isChosen = address.incident === id;
    const isOpen = state === "open";
    const level = sentence(severity) + (planned ? `, silenced: ${planned}` : "");
    const about = `${level}, confidence ${confidence}`;
    const facts = incident.closed_at ? evidence : [summary, ...evidence];
    const proof = facts.map((text) => element("li", { text: matrix?.sentence(text) ?? text }));
    return element(
      "button",
      {
        type: "button",
        class: `incident ${isOpen && !planned ? severity : ""}`,
        "aria-pressed": String(isChosen),
        "data-key": id,
        onclick: () => address.show({ incident: isChosen ? null : id }),
      },
      element("span", { class: "what", text: incident.headline ?? summary }),
      element("span", { class: "small", text: about }),
      isChosen ? element("ul", { class: "evidence" }, ...proof) : null,
    );
  }
}
