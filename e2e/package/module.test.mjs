// Runs the examples of docs/module.md with the tarball. The worker's is in e2e/workerd/worker.test.mjs.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { hyroute } from "../../internal/testbed/launcher.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort, startNode } from "../../web/test/real/message-node.mjs";
import { writeExamples } from "./guides.mjs";
import { esbuild, site } from "./site.mjs";
import { installTarball, root, run, start } from "./workspace.mjs";

const project = await installTarball("module");
const node = await startNode(await freePort());
after(() => node.stop());
writeExamples(project, ["module.md"], { 8080: node.port });
cpSync(join(project, "node_modules/hyroute/dist/hyroute.wasm"), join(project, "hyroute.wasm"));

test("the module runs in a page", async (t) => {
  start(t, project, [hyroute, "listen", "--name", "echo", "--echo", "--node", node.url]);
  const chromium = await browser();
  t.after(() => chromium.close());
  const page = await chromium.newPage();
  await page.goto(await site(t, await esbuild(project, "page.js")));
  await page.getByText("hello from a page").waitFor({ timeout: 90_000 });
});

test("the module runs in a Go test", async () => {
  const command = ["go", "test", "-trimpath", "-vet=off", "-v", join(project, "module_test.go")];
  assert.match(await run(root, command), /PASS: TestRequest/);
});

test("the module runs in a host of one's own", async () => {
  const printed = await run(project, [process.execPath, "host.mjs"]);
  assert.equal(printed, "hyperty://localhost/bob got hello\nmessage 1 was delivered");
});
