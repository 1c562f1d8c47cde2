import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

const faults = [
  (response) => response.writeHead(404).end(),
  (response) => response.writeHead(503).end(),
  (response) => response.destroy(),
  () => {},
  (response, { type, body }) => response.writeHead(200, { "content-type": type }).write(body.subarray(0, 1000)),
  (response, { type, body }) => {
    response.writeHead(200, { "content-type": type, "content-length": body.length });
    response.write(body.subarray(0, 1000), () => response.destroy());
  },
];

/** The scripts and the module in a folder, by their paths on a site. */
export function readFiles(folder) {
  const entry = (name) => {
    const type = name.endsWith(".wasm") ? "application/wasm" : "text/javascript";
    return [`/${name}`, { type, body: readFileSync(join(folder, name)) }];
  };
  return new Map(readdirSync(folder).flatMap((name) => (/\.(js|wasm)$/.test(name) ? [entry(name)] : [])));
}

const usedPorts = new Set();
const html = '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/app.js"></script>';
const app = readFiles(import.meta.dirname).set("/", { type: "text/html", body: html });

/**
 * Serves the test's page on an origin of its own. A request for one of the package's files fails with these odds, and
 * always between the page's request for /deploy and its next load.
 */
export async function startSite(library, random, odds) {
  let deployed = false;
  let struck = 0;
  const server = createServer(({ url }, response) => {
    if (url === "/" || url === "/deploy") deployed = url === "/deploy";
    const file = app.get(url) ?? library.get(url);
    if (!file) response.writeHead(404).end();
    else if (library.has(url) && (deployed || random.chance(odds))) {
      struck++;
      random.pick(faults)(response, file);
    } else response.writeHead(200, { "content-type": file.type, "cache-control": "no-store" }).end(file.body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  // The browser would still have the storage of an earlier seed on that origin.
  if (usedPorts.has(server.address().port)) {
    server.close();
    return startSite(library, random, odds);
  }
  usedPorts.add(server.address().port);
  return {
    url: `http://localhost:${server.address().port}/`,
    faults: () => struck,
    close: () => server.close().closeAllConnections(),
  };
}
