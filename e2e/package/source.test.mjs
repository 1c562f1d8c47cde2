// Installs from a repository in which nothing is built, in a path with a space.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { long } from "../../internal/testbed/tier.mjs";
import { freePort } from "../../web/test/real/message-node.mjs";
import { assertClientNotices, assertCommandNotices } from "./licenses.mjs";
import { exchanged, folder, freshRepository, install, installTarball, root, run, start } from "./workspace.mjs";

const repository = await freshRepository("source");
const fromTarball = await installTarball("from tarball");

/** Runs `hyroute serve` in an empty folder and exchanges messages through it from the project. */
async function exchangeThrough(t, hyroute, project) {
  const address = `127.0.0.1:${await freePort()}`;
  const prints = start(t, folder("empty"), [hyroute, "serve", "--listen", address]);
  await prints(/ws:\/\//);
  assert.equal(await run(project, [process.execPath, "cli.js", `ws://${address}/ws`]), exchanged);
  return { prints, address };
}

test("npm install from a git URL", long, async (t) => {
  const project = await install("from git", "--omit=dev", `git+${pathToFileURL(repository)}`);
  const files = (project) => readdirSync(join(project, "node_modules/hyroute/dist"), { recursive: true }).sort();
  assert.deepEqual(files(project), files(fromTarball));
  assertClientNotices(project);
  await exchangeThrough(t, join(root, "bin/hyroute"), project);
});

test("go install gives a node that says it has no demo page", async (t) => {
  // -trimpath lets this build share the checkout's build cache, and -w shortens linking.
  await run(repository, ["go", "install", "-trimpath", "-ldflags=-w", "./cmd/hyroute"], { GOBIN: folder("bin") });
  const { prints } = await exchangeThrough(t, join(folder("bin"), "hyroute"), fromTarball);
  await prints(/demo page/i);
});

for (const [name, env] of Object.entries({ "the installed Go": {}, "Go 1.27": { GOTOOLCHAIN: "go1.27.3" } })) {
  test(`make dist with ${name}`, long, async (t) => {
    await run(repository, ["make", "clean"]);
    await run(repository, ["make", "dist"], env);
    const dist = join(repository, "dist");
    const tarball = readdirSync(dist).find((file) => file.endsWith(".tgz"));
    const server = readdirSync(join(dist, "server")).filter((file) => file.endsWith(".tgz"));
    const project = await install(name, join(dist, tarball), ...server.map((file) => join(dist, "server", file)));
    const { address } = await exchangeThrough(t, join(project, "node_modules/.bin/hyroute"), project);
    assert.match(await (await fetch(`http://${address}/`)).text(), /<title>hyroute/);
    const notices = readdirSync(dist).find((file) => file.startsWith("THIRD-PARTY-LICENSES-"));
    await assertCommandNotices(join(dist, notices), join(dist, "hyroute"));
  });
}
