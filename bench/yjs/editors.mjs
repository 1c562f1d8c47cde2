// Runs editor.js in Chromium tabs, or many times in this process.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "../../web/node_modules/esbuild/lib/main.js";
import { WebSocket } from "../../web/node_modules/ws/wrapper.mjs";
import { serve } from "../../web/test/real/serve.mjs";
import { startBrowser } from "./browser.mjs";

/** @typedef {{ call(method: string, argument?: unknown): Promise<any>, close(): Promise<unknown> }} Editor */
/**
 * @typedef {object} Editors
 * @property {(dist: string) => Promise<Editor>} create takes the build of hyroute's client
 * @property {() => Promise<() => number>} clock reads the processor time of the editors so far, in milliseconds
 * @property {() => Promise<unknown>} close
 */

const local = (path) => fileURLToPath(new URL(path, import.meta.url));
const msPerTick = 10;
const yjs = local("node_modules/yjs/dist/yjs.mjs");

/** Calls `make` once for each build. @type {<T>(make: (dist: string) => T) => (dist: string) => T} */
function forEachBuild(make) {
  const made = new Map();
  return (dist) => made.get(dist) ?? made.set(dist, make(dist)).get(dist);
}

/** @param {string} dist @param {string} script @param {import("esbuild").BuildOptions} options */
export function bundle(dist, script, options) {
  const alias = {
    "hyroute/yjs": join(dist, "yjs.js"),
    "hyroute/yjs/preload": join(dist, "yjs-preload.js"),
    yjs,
    "y-protocols/awareness": local("node_modules/y-protocols/awareness.js"),
    ...options.alias,
  };
  const entryPoints = [local(script)];
  return build({ entryPoints, bundle: true, format: "esm", logLevel: "error", ...options, alias });
}

/** Serves the editor as an application would: as one script and the module, both cached. @param {string} dist */
async function serveEditor(dist) {
  const alias = { hyroute: join(dist, "hyroute.js") };
  const { outputFiles } = await bundle(dist, "editor.js", { alias, write: false });
  const headers = { "cache-control": "max-age=3600" };
  const script = 'import { Editor } from "./editor.js"; globalThis.editor = new Editor();';
  return serve({
    "/": { type: "text/html", body: `<link rel="icon" href="data:,"><script type="module">${script}</script>` },
    "/editor.js": { type: "text/javascript", body: outputFiles[0].text, headers },
    "/hyroute.wasm": { type: "application/wasm", body: readFileSync(join(dist, "hyroute.wasm")), headers },
  });
}

/** Includes the threads that have ended, as compilers do. @param {number} pid */
function processTime(pid) {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
    return (Number(fields[11]) + Number(fields[12])) * msPerTick;
  } catch {
    return undefined; // a helper process has ended
  }
}

/** Starts a browser, with a tab for each editor. @returns {Promise<Editors>} */
export async function inTabs() {
  const browser = startBrowser();
  const sites = [];
  const siteOf = forEachBuild(async (dist) => {
    const site = await serveEditor(dist);
    sites.push(site);
    return site;
  });
  return {
    async create(dist) {
      const tab = await browser.open((await siteOf(dist)).url);
      const call = (method, argument) => tab.evaluate(`editor.${method}(${JSON.stringify(argument) ?? ""})`);
      return { call, close: () => call("close").then(tab.close) };
    },
    // All of the browser's processes count, because the network service does part of a tab's work.
    async clock() {
      const { processInfo } = await browser.send("SystemInfo.getProcessInfo");
      const times = [];
      return () => {
        for (const [i, { id }] of processInfo.entries()) times[i] = processTime(id) ?? times[i] ?? 0;
        return times.reduce((sum, time) => sum + time);
      };
    },
    async close() {
      await browser.close();
      for (const site of sites) site.close();
    },
  };
}

/**
 * Imports a script that uses a build's client for Node.js.
 * @param {string} dist @param {string} folder @param {string} script
 */
export async function importWithClient(dist, folder, script) {
  const [client, outfile] = [join(dist, "hyroute-node.js"), join(folder, `${randomUUID()}.mjs`)];
  await bundle(dist, script, { alias: { hyroute: client }, external: [client, yjs], platform: "node", outfile });
  globalThis.WebSocket ??= WebSocket; // for Hocuspocus on Node.js 20
  return import(pathToFileURL(outfile));
}

/** Node.js has no WebRTC, so the server makes all copies. @type {(folder: string) => Editors} */
export function inThisProcess(folder) {
  const scriptOf = forEachBuild((dist) => importWithClient(dist, folder, "editor.js"));
  return {
    async create(dist) {
      const { Editor } = await scriptOf(dist);
      const editor = new Editor();
      return { call: async (method, argument) => editor[method](argument), close: () => editor.close() };
    },
    clock: async () => () => (process.cpuUsage().user + process.cpuUsage().system) / 1000,
    close: async () => undefined,
  };
}
