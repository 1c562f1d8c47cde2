import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freeAddress, freePort, Node, Program, startCluster } from "../../internal/testbed/launcher.mjs";

/**
 * @typedef {object} Server
 * @property {string[]} urls one for each node
 * @property {() => number} cpu its processor time so far, in milliseconds
 * @property {() => number} [diskBytes]
 * @property {() => Promise<unknown>} stop
 */

const nodeFlags = ["--no-web", "--api", "--origins", "127.0.0.1:*,localhost:*"];
const local = (path) => fileURLToPath(new URL(path, import.meta.url));
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** In milliseconds. @param {Program} program */
function cpuOf({ child }) {
  const tasks = `/proc/${child.pid}/task`;
  const nanoseconds = (task) => Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, "utf8"), 10);
  return sum(readdirSync(tasks).map(nanoseconds)) / 1e6;
}

/** @type {(program: Program, folder: string, url: string) => Promise<Server>} */
async function start(program, folder, url) {
  await program.start();
  // A node's reserve has a fixed size and no data. It is given up when the disk is full.
  const names = () => readdirSync(folder, { recursive: true }).filter((name) => name !== "reserve");
  const files = () => names().map((name) => statSync(join(folder, name)));
  return {
    urls: [url],
    cpu: () => cpuOf(program),
    diskBytes: () => sum(files().map((file) => (file.isFile() ? file.size : 0))),
    stop: () => program.stop(),
  };
}

/** @type {(folder: string) => Promise<Server>} */
export async function startHocuspocus(folder) {
  const port = await freePort();
  const command = [process.execPath, local("hocuspocus.mjs"), String(port), join(folder, "documents.sqlite")];
  return start(new Program(command, { ready: /listening/ }), folder, `ws://localhost:${port}`);
}

/** @type {(folder: string, program?: string) => Promise<Server & { logBytes(): Promise<number> }>} */
export async function startHyroute(folder, program) {
  const [port, metrics] = [await freePort(), await freeAddress()];
  const flags = [...nodeFlags, "--data", folder, "--listen", `127.0.0.1:${port}`, "--metrics", metrics];
  const server = await start(new Node(flags, { program }), folder, `ws://localhost:${port}/ws`);
  async function logBytes() {
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    return Number(/^hyroute_room_log_bytes (.*)$/m.exec(text)[1]);
  }
  return { ...server, logBytes };
}

/** Three nodes that store. @returns {Promise<Server>} */
export async function startHyrouteCluster() {
  const cluster = await startCluster(nodeFlags);
  await cluster.awaitCopies();
  const { nodes } = cluster;
  return { urls: nodes.map(({ url }) => url), cpu: () => sum(nodes.map(cpuOf)), stop: () => cluster.close() };
}
