import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { brotliDecompressSync } from "node:zlib";
import webpack from "webpack";
import { long } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { esbuild, site } from "./site.mjs";
import { exchanged, installTarball, root, run, start, tools } from "./workspace.mjs";

const project = await installTarball("app");
const chromium = await browser();
const node = await startNode(await freePort());
after(() => Promise.all([chromium.close(), node.stop()]));

async function open(t, url) {
  const page = await chromium.newPage();
  t.after(() => page.close());
  page.modules = [];
  page.warnings = [];
  page.on("request", (request) => request.url().endsWith(".wasm") && page.modules.push(request.url()));
  page.on("console", (line) => /not compressed/.test(line.text()) && page.warnings.push(line.text()));
  await page.goto(url);
  return page;
}

async function exchangesAt(t, url) {
  const page = await open(t, url);
  assert.equal(await page.evaluate((url) => globalThis.exchange(url), node.url), exchanged);
  return page;
}

for (const version of [7, 8]) {
  const vite = [process.execPath, join(tools, `vite${version}/bin/vite.js`)];
  const dev = async (t, cwd, ...flags) => {
    const prints = start(t, cwd, [...vite, "--force", "--host", "127.0.0.1", "--port", await freePort(), ...flags]);
    return (await prints(/Local:\s+(\S+)\s/))[1];
  };

  test(`Vite ${version} dev server`, async (t) => {
    assert.deepEqual((await exchangesAt(t, await dev(t, project))).warnings, []);
  });

  test(`Vite ${version} dev server with a base path and node_modules in a parent folder`, async (t) => {
    const nested = join(project, "nested");
    cpSync(join(root, "e2e/package/app"), nested, { recursive: true });
    await exchangesAt(t, await dev(t, nested, "--base", "/shop/"));
  });

  test(`Vite ${version} build, with the documented preload line, from a server that does not compress`, async (t) => {
    const app = join(project, "index.html");
    const html = readFileSync(app, "utf8");
    t.after(() => writeFileSync(app, html));
    const [preload] = /<link rel="preload" href="\/node_modules.*/.exec(readFileSync(join(root, "docs/install.md")));
    writeFileSync(app, html + preload);
    await run(project, [...vite, "build"]);
    const { modules, warnings } = await exchangesAt(t, await site(t, join(project, "dist")));
    assert.ok(readFileSync(join(project, "dist/index.html"), "utf8").includes(new URL(modules[0]).pathname));
    assert.equal(new Set(modules).size, 1);
    assert.equal(warnings.length, 1);
  });
}

test("the package has the module in brotli", () => {
  const module = join(project, "node_modules/hyroute/dist/hyroute.wasm");
  assert.ok(brotliDecompressSync(readFileSync(`${module}.br`)).equals(readFileSync(module)));
});

test("webpack", long, async (t) => {
  const path = join(project, "out-webpack");
  const config = { mode: "production", context: project, entry: "./main.js", output: { path }, performance: false };
  const stats = await promisify(webpack)(config);
  assert.ok(!stats.hasErrors() && !stats.hasWarnings(), String(stats));
  await exchangesAt(t, await site(t, path));
});

test("esbuild, with the module copied", async (t) => exchangesAt(t, await site(t, await esbuild(project, "main.js"))));

test("esbuild as a classic script, with the module imported", async (t) => {
  const out = await esbuild(project, "imported-module.js", ["--format=iife", "--loader:.wasm=file"]);
  rmSync(join(out, "hyroute.wasm"));
  await exchangesAt(t, await site(t, out));
});

test("keep survives reloads under React's StrictMode", async (t) => {
  const url = await site(t, await esbuild(project, "react.js", [], { NODE_PATH: tools }));
  const page = await open(t, `${url}?node=${node.url}`);
  const addresses = new Set();
  for (const pending of [[], [0], [0, 1]]) {
    await page.waitForFunction(() => globalThis.mounts.length === 2);
    const { address, restored } = await page.evaluate(async (value) => {
      const me = await globalThis.mounts[1];
      me.send(me.address.replace(/[^/]+$/, "absent"), value, { deadline: 600_000 }).catch(() => {});
      await me.stats();
      return { address: me.address, restored: me.restored.map(({ value }) => value) };
    }, pending.length);
    assert.deepEqual(restored, pending);
    addresses.add(address);
    await page.reload();
  }
  assert.equal(addresses.size, 1);
});

test("without a bundler, a page loads one script", async (t) => {
  const page = await open(t, `http://localhost:${node.port}/stay.js`);
  const scripts = [];
  page.on("request", (request) => request.url().endsWith(".js") && scripts.push(request.url().split("/").at(-1)));
  const reply = await page.evaluate(async (url) => {
    const { connect } = await import("/hyroute.js");
    const [a, b] = await Promise.all([connect(url), connect(url)]);
    b.on("message", (message) => message.reply("pong"));
    return (await a.request(b.address, { ping: 1 })).value;
  }, node.url);
  assert.equal(reply, "pong");
  assert.deepEqual(scripts, ["hyroute.js"]);
});
