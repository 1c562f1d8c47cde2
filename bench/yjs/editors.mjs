// Runs editor.js in Chromium tabs, or many times in this process.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "../../web/node_modules/esbuild/lib/main.js";
import { WebSocket } from "../../web/node_modules/ws/wrapper.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { serve } from "../../web/test/real/serve.mjs";

/** @typedef {{ call(method: string, argument?: unknown): Promise<any>, close(): Promise<unknown> }} Editor */
/**
 * @typedef {object} Editors
 * @property {() => Promise<Editor>} create
 * @property {() => Promise<() => number>} clock reads the processor time of the editors so far, in milliseconds
 * @property {() => Promise<unknown>} close
 */

const local = (path) => fileURLToPath(new URL(path, import.meta.url));
const msPerTick = 10;

/** @param {string} dist @param {string} script @param {import("esbuild").BuildOptions} options */
export function bundle(dist, script, options) {
  const alias = {
    "hyroute/yjs": join(dist, "yjs.js"),
    yjs: local("node_modules/yjs/dist/yjs.mjs"),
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

/** Starts a browser, with a tab for each editor. @type {(dist: string) => Promise<Editors>} */
export async function inTabs(dist) {
  const [site, chromium] = await Promise.all([serveEditor(dist), browser()]);
  const [context, devtools] = await Promise.all([chromium.newContext(), chromium.newBrowserCDPSession()]);
  return {
    async create() {
      const page = await context.newPage();
      page.on("console", (line) => line.type() === "error" && console.error(line.text()));
      await page.goto(site.url);
      const call = (method, argument) => page.evaluate(([name, value]) => editor[name](value), [method, argument]);
      return { call, close: () => call("close").then(() => page.close()) };
    },
    // All of the browser's processes count, because the network service does part of a tab's work.
    async clock() {
      const { processInfo } = await devtools.send("SystemInfo.getProcessInfo");
      const times = [];
      return () => {
        for (const [i, { id }] of processInfo.entries()) times[i] = processTime(id) ?? times[i] ?? 0;
        return times.reduce((sum, time) => sum + time);
      };
    },
    close: () => chromium.close().then(site.close),
  };
}

/**
 * Imports a script that uses a build's client for Node.js.
 * @param {string} dist @param {string} folder @param {string} script
 */
export async function importWithClient(dist, folder, script) {
  const [client, outfile] = [join(dist, "hyroute-node.js"), join(folder, `${script}.mjs`)];
  await bundle(dist, script, { alias: { hyroute: client }, external: [client], platform: "node", outfile });
  globalThis.WebSocket ??= WebSocket; // for Hocuspocus on Node.js 20
  return import(pathToFileURL(outfile));
}

/** Node.js has no WebRTC, so the server makes all copies. @type {(dist: string, folder: string) => Promise<Editors>} */
export async function inThisProcess(dist, folder) {
  const { Editor } = await importWithClient(dist, folder, "editor.js");
  return {
    async create() {
      const editor = new Editor();
      return { call: async (method, argument) => editor[method](argument), close: () => editor.close() };
    },
    clock: async () => () => (process.cpuUsage().user + process.cpuUsage().system) / 1000,
    close: async () => undefined,
  };
}
