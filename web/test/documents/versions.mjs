// The packages whose providers meet in the model.
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { connect, load } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";

/**
 * @typedef {object} Version
 * @property {string} name A release's number, or "current".
 * @property {typeof connect} connect
 * @property {WebAssembly.Module} module
 * @property {typeof HyrouteProvider} Provider
 */

/** @type {Version} */
export const current = { name: "current", connect, module: await load(), Provider: HyrouteProvider };

/**
 * Loads a release that compat/release has built. It runs from a copy, so that it shares this checkout's Yjs.
 * @param {string} root
 * @returns {Promise<Version>}
 */
export async function loadRelease(root) {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-release-"));
  process.on("exit", () => rmSync(folder, { recursive: true }));
  cpSync(join(root, "web/dist"), folder, { recursive: true, filter: (path) => !/\.br$|types$/.test(path) });
  writeFileSync(join(folder, "package.json"), '{"type": "module"}');
  symlinkSync(fileURLToPath(new URL("../../node_modules", import.meta.url)), join(folder, "node_modules"));
  const manifest = JSON.parse(readFileSync(join(root, "web/package.json"), "utf8"));
  const open = (entry) => import(pathToFileURL(join(folder, manifest.exports[entry].node.replace("./dist/", ""))));
  const [main, yjs] = await Promise.all([open("."), open("./yjs")]);
  return { name: manifest.version, connect: main.connect, module: await main.load(), Provider: yjs.HyrouteProvider };
}
