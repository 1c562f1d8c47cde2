// Installs hyroute-server in each way that docs/install.md gives, and runs the programs of docs/testing.md.
import assert from "node:assert/strict";
import { readFileSync, symlinkSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { hyroute, Program } from "../../internal/testbed/launcher.mjs";
import { long } from "../../internal/testbed/tier.mjs";
import { launchOptions } from "../../web/test/real/chromium.mjs";
import { serve } from "../../web/test/real/serve.mjs";
import { writeExamples } from "./guides.mjs";
import { assertCommandNotices } from "./licenses.mjs";
import { startRegistry } from "./registry.mjs";
import { folder, install, pack, packServer, root, run, runtimes, tools, writeFiles } from "./workspace.mjs";

const binaryPackage = `hyroute-server-${process.platform}-${process.arch}`;
// No test may download the other platform's package, so any file can stand for its binary.
const tarballs = await packServer([`windows/arm64=${join(root, "LICENSE")}`]);
const binary = tarballs.find((path) => path.includes(binaryPackage));
const server = tarballs.find((path) => /hyroute-server-\d/.test(path));
const noRegistry = join(dirname(server), "no-registry", basename(server));
const installedBinary = { HYROUTE: "" };

const installers = {
  npm: ["npm", "install", "--no-audit", "--no-fund", "--no-update-notifier", "--cache=cache"],
  pnpm: [join(tools, ".bin/pnpm"), "add", "--config.update-notifier=false", "--store-dir=store", "--cache-dir=cache"],
};

/** Installs packages in an empty folder, and runs the command. Returns the requests to the registry. */
async function installAndRun(t, installer, packages) {
  const registry = await startRegistry(t, tarballs);
  const project = folder(t.name);
  writeFiles(project, { "package.json": "{}" });
  await run(project, [...installer, "--ignore-scripts", `--registry=${registry.url}`, ...packages]);
  assert.match(await run(project, ["node_modules/.bin/hyroute", "serve", "--check"], installedBinary), /is valid/);
  return registry.requests;
}

/** @type {(requests: string[]) => string[]} The names of the packages that were downloaded. */
const downloads = (requests) => requests.filter((path) => path.endsWith(".tgz")).map((path) => path.split("/")[1]);

for (const [name, installer] of Object.entries(installers)) {
  const options = name === "npm" ? {} : long;

  test(`${name} gets only this platform's binary from a registry`, options, async (t) => {
    const requests = await installAndRun(t, installer, ["hyroute-server"]);
    assert.deepEqual(downloads(requests).sort(), ["hyroute-server", binaryPackage]);
  });

  test(`${name} installs a release's files without asking a registry`, options, async (t) => {
    const binaries = tarballs.filter((path) => path !== server);
    assert.deepEqual(await installAndRun(t, installer, ["--save-optional", ...binaries, noRegistry]), []);
  });
}

test("npm prefers the files of make dist to packages of the same names in a registry", long, async (t) => {
  const requests = await installAndRun(t, installers.npm, await packServer());
  assert.deepEqual(downloads(requests), []);
});

test("npm ci takes the files of make dist on another platform", async () => {
  const project = await install("other-platform", ...(await packServer()));
  writeFiles(project, { "platform.cjs": 'Object.defineProperty(process, "platform", { value: "freebsd" });' });
  const output = await run(project, ["npm", "ci", "--offline"], { NODE_OPTIONS: "--require ./platform.cjs" });
  assert.match(output, /added 2 packages/);
});

test("each binary's package has the licence notices of its platform", async () => {
  const project = await install("licenses", binary, noRegistry);
  await assertCommandNotices(join(project, "node_modules", binaryPackage, "THIRD-PARTY-LICENSES"), hyroute);
  assert.match(readFileSync(join(project, "node_modules/hyroute-server/LICENSE"), "utf8"), /Apache License/);
  const windows = tarballs.find((path) => path.includes("win32"));
  const notices = await run(project, ["tar", "-xOf", windows, "package/THIRD-PARTY-LICENSES"]);
  assert.ok(notices.includes("/mousetrap "), "cobra links this module only on Windows");
});

test("npx, and the programs of docs/testing.md", async (t) => {
  const project = await install("testing", "--ignore-scripts", await pack(), binary, noRegistry);
  for (const name of ["vitest", "@playwright"]) symlinkSync(join(tools, name), join(project, "node_modules", name));
  const [, chat] = /^```html\n(.*?)^```/ms.exec(readFileSync(join(root, "docs/getting-started.md"), "utf8"));
  const files = { "/": { type: "text/html", body: chat } };
  for (const [name, type] of Object.entries({ "hyroute.js": "text/javascript", "hyroute.wasm": "application/wasm" })) {
    const path = `/node_modules/hyroute/dist/${name}`;
    files[path] = { type, body: readFileSync(join(project, path)) };
  }
  const site = await serve(files);
  t.after(() => site.close());
  writeExamples(project, ["testing.md"], { 3000: new URL(site.url).port });
  const timeout = 120_000;

  await t.test("startNode works in Bun, and does not keep it alive", { timeout }, async () => {
    const script = 'console.log((await require("hyroute-server").startNode()).url)';
    assert.match(await run(project, [...runtimes.Bun, "--no-install", "-e", script], installedBinary), /^ws:/);
  });

  await t.test("SIGTERM to npx ends the node", { timeout }, async () => {
    const command = ["npx", "--no-install", "hyroute", "serve", "--listen=127.0.0.1:0"];
    const npx = await new Program(command, { cwd: project }).start();
    const [, address] = await npx.prints(/ws:\/\/(\S+)\/ws/);
    await npx.stop("SIGTERM"); // this also waits until the node has closed its output
    await assert.rejects(fetch(`http://${address}/readyz`));
  });

  await t.test("Vitest", async () => {
    const command = [join(tools, ".bin/vitest"), "run", `--testTimeout=${timeout}`, "login.test.js"];
    assert.match(await run(project, command, installedBinary), /1 passed/);
  });

  await t.test("node:test", async () => {
    assert.match(await run(project, [process.execPath, "--test", "outage.test.mjs"], installedBinary), /pass 1/);
  });

  await t.test("Playwright", async () => {
    const config = { timeout, expect: { timeout }, use: { launchOptions: launchOptions([], []) } };
    writeFiles(project, { "playwright.config.js": `export default ${JSON.stringify(config)};` });
    const command = [join(tools, ".bin/playwright"), "test", "chat.spec.js"];
    assert.match(await run(project, command, installedBinary), /1 passed/);
  });

  await t.test("Go", async () => {
    const command = ["go", "test", "-trimpath", "-vet=off", "-v", join(project, "jobs_test.go")];
    assert.match(await run(root, command), /PASS: TestSubmit/);
  });
});
