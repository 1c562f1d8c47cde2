// A fixture is a folder that a release has written, and `facts.json` with what its test must know. It is kept as
// compat/testdata/VERSION/KIND.tar.br.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

/**
 * @typedef {object} Fixture
 * @property {import("./build.mjs").Version} version The release that wrote it.
 * @property {string} folder A copy that the test may change.
 * @property {Record<string, any>} facts `recordedAt` is when the recording ended, in Unix milliseconds.
 */

const scratch = mkdtempSync(join(tmpdir(), "hyroute-fixtures-"));
process.on("SIGTERM", () => process.exit(1));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }));

/** Makes a folder that lasts until this process ends. */
export const newFolder = () => mkdtempSync(join(scratch, "folder-"));

/** @type {(version: string, kind: string) => string} */
const pathOf = (version, kind) => fileURLToPath(new URL(`../testdata/${version}/${kind}.tar.br`, import.meta.url));

/** @param {string} kind @param {Fixture} fixture */
export function pack(kind, { version, folder, facts }) {
  writeFileSync(join(folder, "facts.json"), JSON.stringify({ recordedAt: Date.now(), ...facts }, null, 2));
  const flags = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--exclude=reserve"];
  const tar = execFileSync("tar", ["-c", ...flags, "-C", folder, "."], { maxBuffer: 1 << 28 });
  const path = pathOf(version.name, kind);
  mkdirSync(dirname(path), { recursive: true });
  // The window spans the three copies of a cluster.
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
  writeFileSync(path, brotliCompressSync(tar, { params }));
}

/** @param {string} kind @param {import("./build.mjs").Version} version @returns {Fixture} */
export function unpack(kind, version, folder = newFolder()) {
  const input = brotliDecompressSync(readFileSync(pathOf(version.name, kind)));
  // Files are dated now, since partial files expire by their time of change.
  execFileSync("tar", ["-xmf", "-", "-C", folder], { input });
  return { version, folder, facts: JSON.parse(readFileSync(join(folder, "facts.json"), "utf8")) };
}
