// An npm registry on loopback, which serves given tarballs and records what it is asked.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { run, workspace } from "./workspace.mjs";

/**
 * Runs until the test ends. A tarball's path is /NAME/-/NAME-VERSION.tgz.
 * @param {import("node:test").TestContext} t
 * @param {string[]} tarballs
 */
export async function startRegistry(t, tarballs) {
  /** @type {Map<string, string | Buffer>} */
  const files = new Map();
  /** @type {string[]} */
  const requests = [];
  const server = createServer((request, response) => {
    requests.push(request.url);
    response.writeHead(files.has(request.url) ? 200 : 404).end(files.get(request.url));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `http://127.0.0.1:${server.address().port}`;

  for (const tarball of tarballs) {
    const manifest = JSON.parse(await run(workspace, ["tar", "-xzOf", tarball, "package/package.json"]));
    const { name, version } = manifest;
    const path = `/${name}/-/${name}-${version}.tgz`;
    const content = readFileSync(tarball);
    const integrity = `sha512-${createHash("sha512").update(content).digest("base64")}`;
    const versions = { [version]: { ...manifest, dist: { tarball: url + path, integrity } } };
    files.set(`/${name}`, JSON.stringify({ name, versions, "dist-tags": { latest: version } }));
    files.set(path, content);
  }
  return { url, requests };
}
