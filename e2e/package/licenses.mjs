// Checks the licence notices of what is shipped.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root, run } from "./workspace.mjs";

/** @type {(file: string, libraries: string[]) => void} Also expects the project's own licence beside the file. */
function assertNamed(file, libraries) {
  const notices = readFileSync(file, "utf8");
  for (const library of libraries) assert.ok(notices.includes(`==== ${library}`), `${file} lacks ${library}`);
  assert.equal(readFileSync(join(dirname(file), "LICENSE"), "utf8"), readFileSync(join(root, "LICENSE"), "utf8"));
}

/** @type {(project: string) => void} Checks the package `hyroute` in a project. */
export function assertClientNotices(project) {
  const file = join(project, "node_modules/hyroute/dist/THIRD-PARTY-LICENSES");
  assertNamed(file, ["Go go1.", "cborg ", "@noble/hashes ", "ws "]);
}

/** @type {(file: string, binary: string) => Promise<void>} Checks a file against the modules that a binary lists. */
export async function assertCommandNotices(file, binary) {
  const build = await run(root, ["go", "version", "-m", binary]);
  const modules = [...build.matchAll(/^\tdep\t(\S+)\t(\S+)/gm)].map(([, path, version]) => `${path} ${version}:`);
  assert.notEqual(modules.length, 0);
  assertNamed(file, [...modules, "Go go1.", "cborg ", "uplot "]);
}
