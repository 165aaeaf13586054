// Links to the dashboards of other bots, which may see another side of a broken mesh.

import { html } from "../shared/html.js";

/** @import { MeshNode, Page } from "../types.js" */

const DEFAULT_API_PORT = 8080;

/**
 * The host part of an address such as `10.0.0.1:8081` or `[::1]:8081`.
 * @param {MeshNode} node
 */
const hostOf = ({ target }) => target.slice(0, target.lastIndexOf(":"));

/**
 * The URL of the current view on another node. `null` if that node is down or on the same host.
 * @param {Page} page
 * @param {MeshNode} node
 */
export function dashboardOf({ follower, address }, node) {
  const self = follower.known.others.find((other) => other.is_self);
  const isOnSameHost = self && hostOf(self) === hostOf(node);
  if (node.is_self || node.state !== "alive" || isOnSameHost) return null;
  // All bots are assumed to use the same port. Behind a proxy, ours is the proxy's.
  const isDirect = self && hostOf(self) === location.hostname;
  const scheme = isDirect ? location.protocol : "http:";
  const port = isDirect ? location.port : DEFAULT_API_PORT;
  return `${scheme}//${hostOf(node)}:${port}/${address.query()}`;
}

/** @param {Page} page */
export function otherBots(page) {
  return page.follower.known.others.flatMap((node) => {
    const href = dashboardOf(page, node);
    if (!href) return [];
    return html`<a href=${href} target="_blank" rel="noopener noreferrer">${node.name}</a>`;
  });
}
