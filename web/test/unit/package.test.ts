import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const web = new URL("../../", import.meta.url);
const read = (path: string) => readFileSync(new URL(path, web), "utf8");

test("an install from git gets the same manifest as the tarball", () => {
  const published = (path: string) => ({ ...JSON.parse(read(path)), scripts: undefined, devDependencies: undefined });
  assert.deepEqual(published("../package.json"), published("package.json"));
});
