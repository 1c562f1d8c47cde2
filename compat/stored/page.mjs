// A page with two runtimes that use `keep`: their keys, and the states that they saved when the page was unloaded.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { extname, join } from "node:path";
import { browser } from "../../web/test/real/chromium.mjs";
import { serve } from "../../web/test/real/serve.mjs";
import { ageOf } from "./age.mjs";
import { current } from "./build.mjs";
import { expected } from "./pair.mjs";

/** @typedef {Pick<import("playwright-core").Page, "goto" | "reload" | "evaluate">} Page */

const types = { ".js": "text/javascript", ".mjs": "text/javascript", ".wasm": "application/wasm" };

/** Serves an empty page, a build's package, and the modules of this folder that run in pages. */
export function servePackage(build) {
  const files = { "/": { type: "text/html", body: "<!doctype html><title>fixture</title>" } };
  for (const name of readdirSync(build.dist).filter((name) => types[extname(name)])) {
    files[`/${name}`] = { type: types[extname(name)], body: readFileSync(join(build.dist, name)) };
  }
  for (const name of ["pair.mjs", "page-storage.mjs"]) {
    files[`/${name}`] = { type: types[".mjs"], body: readFileSync(new URL(name, import.meta.url)) };
  }
  return serve(files);
}

/** @param {Page} page @param {import("./build.mjs").Build} build @param {import("./fixture.mjs").Fixture} fixture */
export async function recordPage(page, build, { folder, facts }) {
  const [node, server] = await Promise.all([build.startNode(), servePackage(build)]);
  await page.goto(server.url);
  facts.addresses = await page.evaluate(async (url) => {
    (await import("/page-storage.mjs")).makeKeysExtractable();
    const { connect } = await import("/hyroute.js");
    const options = { keep: true, direct: false };
    globalThis.pair = [await connect(url, options), await connect(url, options)];
    await (await import("/pair.mjs")).leaveMessages(globalThis.pair);
    return globalThis.pair.map((me) => me.address);
  }, node.url);
  await node.kill();
  await page.evaluate(async () => (await import("/pair.mjs")).leaveJobs(globalThis.pair));
  await page.reload();
  facts.recordedAt = Date.now();
  writeFileSync(
    join(folder, "storage.json"),
    await page.evaluate(async () => (await import("/page-storage.mjs")).dump()),
  );
  server.close();
}

// Chromium and the package's server, for all tests of this process.
let shared;

export async function closeBrowser() {
  await Promise.all(((await shared) ?? []).map((each) => each.close()));
}

/** Opens a page whose origin has nothing but a recorded storage. @param {string} path @returns {Promise<Page>} */
export async function pageWith(t, path) {
  shared ??= Promise.all([browser(), servePackage(current)]);
  const [chromium, server] = await shared;
  const page = await chromium.newPage();
  t.after(() => page.close());
  await page.goto(server.url);
  await page.evaluate(async (text) => (await import("/page-storage.mjs")).load(text), readFileSync(path, "utf8"));
  return page;
}

/** @param {import("node:test").TestContext} t @param {import("./fixture.mjs").Fixture} fixture */
export async function openPage(t, fixture) {
  const [node, page] = await Promise.all([current.startNode(), pageWith(t, join(fixture.folder, "storage.json"))]);
  t.after(() => node.kill());
  const report = await page.evaluate(
    async ([url, age]) => {
      const systemNow = Date.now;
      Date.now = () => systemNow() - age;
      const [{ connect }, { resume }] = await Promise.all([import("/hyroute.js"), import("/pair.mjs")]);
      const options = { keep: true, direct: false };
      const pair = [await connect(url, options), await connect(url, options)];
      return resume(pair, () => connect(url, { name: "absent", direct: false }));
    },
    [node.url, ageOf(fixture)],
  );
  assert.deepEqual(report, expected(fixture.facts.addresses));
}
