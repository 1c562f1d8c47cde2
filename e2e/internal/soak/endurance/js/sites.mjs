// Starts a node and the long-lived client, for each place where the client runs.
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddress, Node, Program } from "../../../../../internal/testbed/launcher.mjs";
import { browser } from "../../../../../web/test/real/chromium.mjs";
import { serve } from "../../../../../web/test/real/serve.mjs";
import { deploy, root, secret, WebSocket } from "../../../../workerd/deployment.mjs";
import { buildPrograms, buildScript, scale } from "./build.mjs";
import { rights, tokenSecret } from "./token.mjs";

/** @typedef {import("node:test").TestContext} TestContext */
/**
 * @typedef {object} Site
 * @property {string} url of the node
 * @property {string} resident the address of the long-lived client
 * @property {(plan: import("./visitor.mjs").Visit) => Promise<void>} visit
 * @property {() => Promise<number>} [heap] for a client that cannot measure its own
 */

const folder = mkdtempSync(join(tmpdir(), "hyroute-endurance-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
buildPrograms(folder);
for (const script of ["visitor.mjs", "in-node.mjs", "in-page.mjs"]) await buildScript(script, join(folder, script));

const program = join(folder, "hyroute");
const wasm = readFileSync(join(folder, "hyroute.wasm"));
const module = await WebAssembly.compile(wasm);
const visitor = await import(join(folder, "visitor.mjs"));
const resident = "hyperty://localhost/resident";
const auth = { jwt: { secret: tokenSecret } };
// Compiled code would count as growth of the heap.
const v8Flags = ["--expose-gc", "--max-optimized-bytecode-size=0", "--no-sparkplug", "--no-maglev"];
const nodeFlags = ["--no-web", "--room-grace", "1s"];

/** @type {Site["visit"]} */
const visit = (plan) => visitor.visit(plan, module, WebSocket);

/** @param {TestContext} t @returns {Promise<string>} its URL */
async function startNode(t) {
  const config = join(mkdtempSync(join(folder, "node-")), "node.yaml");
  writeFileSync(config, JSON.stringify({ auth }));
  const flags = [...nodeFlags, "--listen", await freeAddress(), "--domain", "localhost", "--config", config];
  const node = new Node(flags, { program });
  t.after(() => node.kill());
  await node.start();
  return node.url;
}

/** @param {TestContext} t @param {string[]} storeFolder none or one @returns {Promise<Site>} */
async function inNode(t, ...storeFolder) {
  const url = await startNode(t);
  const command = [process.execPath, ...v8Flags, join(folder, "in-node.mjs"), url, `${root}web/`, ...storeFolder];
  const client = new Program(command, { ready: /^ready/m });
  t.after(() => client.kill());
  await client.start();
  return { url, resident, visit };
}

/** @param {TestContext} t @returns {Promise<Site>} */
async function inPage(t) {
  const url = await startNode(t);
  const server = await serve({
    "/": { type: "text/html", body: "<!doctype html><title>endurance</title>" },
    "/page.js": { type: "text/javascript", body: readFileSync(join(folder, "in-page.mjs")) },
    "/hyroute.wasm": { type: "application/wasm", body: wasm },
  });
  t.after(() => server.close());
  const chromium = await browser([`--js-flags=${v8Flags.join(" ")}`]);
  t.after(() => chromium.close());
  const [home, away] = [await chromium.newPage(), await chromium.newPage()];
  for (const page of [home, away]) await page.goto(server.url);
  await home.evaluate(async (url) => (await import("/page.js")).start(url), url);
  const inspector = await home.context().newCDPSession(home);
  return {
    url,
    resident,
    visit: (plan) => away.evaluate(async (plan) => (await import("/page.js")).visitFromPage(plan), plan),
    heap: async () => heapSize(await inspector.send("Runtime.getHeapUsage")),
  };
}

/** @param {TestContext} t @returns {Promise<Site>} */
async function inObject(t) {
  const modules = join(folder, "worker");
  mkdirSync(modules);
  copyFileSync(join(folder, "hyroute.wasm"), join(modules, "hyroute.wasm"));
  await buildScript("in-object.mjs", join(modules, "worker.js"));
  const workerConfig = {
    compatibility_date: "2026-11-17",
    durable_objects: { bindings: [{ name: "RESIDENT", class_name: "Resident" }] },
    migrations: [{ new_sqlite_classes: ["Resident"] }],
  };
  const users = [{ name: "objects", names: ["desk-*"], rights }];
  const config = (url) =>
    JSON.stringify({ auth, users, workers: [{ names: ["resident"], url, secret, user: "objects" }] });
  const inspector = await freeAddress();
  const workerdFlags = [`--inspector-addr=${inspector}`];
  const bundled = { config: workerConfig, modules, v8Flags };
  const { url, stop } = await deploy(bundled, { config, nodeFlags, workerdFlags, program });
  t.after(stop);
  return { url, resident, visit, heap: () => workerHeap(inspector) };
}

/** @param {string} inspector its address @returns {Promise<number>} */
async function workerHeap(inspector) {
  const socket = new WebSocket(`ws://${inspector}/main`);
  await once(socket, "open");
  socket.send(JSON.stringify({ id: 1, method: "Runtime.getHeapUsage" }));
  const [answer] = await once(socket, "message");
  socket.close();
  return heapSize(JSON.parse(answer).result);
}

/** @param {{ usedSize: number, backingStorageSize: number }} usage @returns {number} */
function heapSize({ usedSize, backingStorageSize }) {
  return usedSize + backingStorageSize;
}

/** @type {Record<string, (t: TestContext) => Promise<Site>>} */
export const sites = {
  "Node.js": (t) => inNode(t),
  "a page": inPage,
  "a Durable Object": inObject,
  // The short form leaves stored sessions to the Durable Object.
  ...(scale > 1 && { "Node.js with a store": (t) => inNode(t, join(folder, "store")) }),
};
