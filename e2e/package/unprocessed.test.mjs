// A Go release that wasm/internal/strip does not know leaves the module as the linker wrote it. Every host must run that too.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { long, needsLinux } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { webkit } from "../../web/test/real/webkit.mjs";
import { esbuild, site } from "./site.mjs";
import { exchanged, freshRepository, installTarball, root, run, runtimes } from "./workspace.mjs";

describe("the unprocessed module", long, async () => {
  const project = await installTarball("app");
  const module = join(project, "node_modules/hyroute/dist/hyroute.wasm");
  await run(root, ["go", "run", "./wasm/build", "-raw", module]);
  const bundle = await esbuild(project, "main.js");
  const node = await startNode(await freePort());
  after(() => node.stop());

  for (const [name, command] of Object.entries(runtimes)) {
    test(`in ${name}`, async () => {
      assert.equal(await run(project, [...command, "cli.js", node.url]), exchanged);
    });
  }

  async function exchangesIn(t, page) {
    await page.goto(await site(t, bundle));
    const exchange = (url) => import("/main.js").then(() => globalThis.exchange(url));
    assert.equal(await page.evaluate(exchange, node.url), exchanged);
  }

  test("in Chromium", async (t) => {
    const chromium = await browser();
    t.after(() => chromium.close());
    await exchangesIn(t, await chromium.newPage());
  });

  test("in WebKit", needsLinux(), async (t) => {
    const page = await webkit();
    t.after(() => page.close());
    await exchangesIn(t, page);
  });

  test("passes the scenarios in wazero, Firefox and workerd", async () => {
    const repository = await freshRepository("source");
    cpSync(module, join(repository, "bin/hyroute.wasm"));
    const output = await run(repository, ["make", "--old-file=bin/hyroute.wasm", "scenarios"]);
    for (const host of ["wazero", "firefox", "workerd"]) assert.ok(output.includes(host), output);
  });
});
