// The services outside the cluster: `node outside.mjs ADDRESS FOLDER SECONDS`. A receiver appends
// each alert to FOLDER/alerts. A registry serves the image in FOLDER, and a pull takes so many seconds.
import { createHash } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const [address, folder, seconds] = process.argv.slice(2);
const digest = (bytes) => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
const type = (name) => `application/vnd.oci.image.${name}`;
const describe = (name, bytes) => ({ mediaType: type(name), digest: digest(bytes), size: bytes.length });

// The nodes have the layer already. With a further line, the configuration is new to them.
const config = Buffer.from(`${readFileSync(`${folder}/config.json`)}\n`);
const layer = readFileSync(`${folder}/layer.tar`);
const manifest = JSON.stringify({
  schemaVersion: 2,
  mediaType: type("manifest.v1+json"),
  config: describe("config.v1+json", config),
  layers: [describe("layer.v1.tar", layer)],
});

createServer(async (request, response) => {
  if (request.method === "POST") {
    appendFileSync(`${folder}/alerts`, `${await text(request)}\n`);
    response.end();
  } else if (request.url.includes(digest(config))) {
    setTimeout(() => response.end(config), seconds * 1000);
  } else if (request.url.includes(digest(layer))) {
    response.end(layer);
  } else {
    response.setHeader("Content-Type", type("manifest.v1+json"));
    response.setHeader("Content-Length", manifest.length);
    response.setHeader("Docker-Content-Digest", digest(manifest));
    response.end(manifest);
  }
}).listen(5000, address);
