// The scripts that Node.js resolves.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const web = new URL("../../", import.meta.url);
const read = (path) => readFileSync(new URL(path, web), "utf8");
const run = (program) =>
  spawnSync(process.execPath, ["--input-type=module", "-e", program], { cwd: web, encoding: "utf8" });

test("an uncaught error prints a short line and real names", () => {
  const { status, stderr } = run(`import { connect } from "hyroute";
    await connect("ws://localhost:1/ws", { concurrency: 0 });`);
  assert.equal(status, 1);
  assert.ok(stderr.length < 3000, `${stderr.length} characters`);
  assert.match(stderr, /^HyrouteError: concurrency/m);
  assert.match(stderr, /at concurrencyOf /);
});

test("runtimes that start together share one instance of the module", () => {
  const { stdout } = run(`import { connect } from "hyroute";
    const { instantiate } = WebAssembly;
    let instances = 0;
    WebAssembly.instantiate = (module, imports) => {
      if (imports?.wasi_snapshot_preview1) instances++;
      return instantiate(module, imports);
    };
    const all = await Promise.all(Array.from({ length: 20 }, () => connect("ws://localhost:1/ws")));
    await Promise.all(all.map((me) => me.stats()));
    await Promise.all(all.map((me) => me.close()));
    console.log(instances);`);
  assert.equal(stdout.trim(), "1");
});

test("no entry point gives Node.js minified code, or a second copy of the client", () => {
  const entries = Object.values(JSON.parse(read("package.json")).exports);
  const scripts = entries.map((entry) => entry.node ?? entry.default).filter((path) => /\.c?js$/.test(path));
  assert.equal(scripts.length, 8);
  for (const path of scripts) {
    const code = read(path);
    assert.ok(code.length / code.split("\n").length < 80, path);
    for (const [, imported] of code.matchAll(/from "(\.\/[\w-]+\.js)"/g)) assert.match(imported, /-node\.js$/, path);
  }
});

test("the pages' script has no keys of node:crypto", () => {
  assert.ok(read("dist/hyroute-node.js").includes("diffieHellman"));
  assert.ok(!read("dist/hyroute.js").includes("diffieHellman"));
});
