// What is published holds all that it loads.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const web = new URL("../../", import.meta.url);
const read = (path: string) => readFileSync(new URL(path, web), "utf8");

test("each file that the package loads when it is needed is in it", () => {
  const [packed] = JSON.parse(execFileSync("npm", ["pack", "--dry-run", "--json"], { cwd: web, encoding: "utf8" }));
  const files: string[] = packed.files.map(({ path }: { path: string }) => path);
  const code = files.filter((name) => name.endsWith(".js")).map(read).join("\n");
  const loaded = [...code.matchAll(/"\.\/([\w-]+\.js)"/g)].map(([, name]) => `dist/${name!}`);
  assert.ok(loaded.length > 1);
  const documented = ["dist/hyroute.js", "dist/stay.js", "dist/hyroute.wasm"];
  assert.deepEqual([...loaded, ...documented].filter((name) => !files.includes(name)), []);
});

test("an install from git gets the same manifest as the tarball", () => {
  const published = (path: string) => ({ ...JSON.parse(read(path)), scripts: undefined, devDependencies: undefined });
  assert.deepEqual(published("../package.json"), published("package.json"));
});
