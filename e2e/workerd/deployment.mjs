import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freeAddress, Node, Program } from "../../internal/testbed/launcher.mjs";
import { connect, load } from "../../web/dist/hyroute.js";
import { bundle, configure, workerdProgram } from "./bundle.mjs";

export const root = fileURLToPath(new URL("../..", import.meta.url));
export const WebSocket = createRequire(`${root}web/`)("ws");
export const secret = "a secret that only these tests use";

const module = await load();
const scratch = mkdtempSync(join(tmpdir(), "hyroute-workerd-"));
process.on("SIGTERM", () => process.exit(1));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }));

/** @param {string} configFile relative to the repository @param {string} [dist] another build of the package */
export const build = (configFile, dist) => bundle(join(root, configFile), mkdtempSync(join(scratch, "build-")), dist);

/**
 * @param {import("./bundle.mjs").Bundle} bundled
 * @param {{ date?: string, vars?: object, config?: (workerUrl: string) => string, nodeFlags?: string[],
 *   workerdFlags?: string[], nodeCount?: number, durable?: boolean, program?: string }} options
 */
export async function deploy(
  bundled,
  { date, vars, config = defaultConfig, nodeFlags = [], workerdFlags = [], nodeCount = 1, durable, program } = {},
) {
  const folder = mkdtempSync(join(scratch, "run-"));
  const addresses = await freeAddresses(nodeCount);
  const [workerAddress, ...members] = await freeAddresses(1 + nodeCount);
  const urls = addresses.map((address) => `ws://${address}/ws`);
  const workerUrl = `http://${workerAddress}`;
  const yaml = join(folder, "node.yaml");
  writeFileSync(yaml, config(workerUrl));
  const capnp = configure(bundled, folder, { HYROUTE_URL: urls.join(), HYROUTE_SECRET: secret, ...vars }, date);
  const nodes = addresses.map((address, i) => {
    const serve = ["--listen", address, "--domain", "localhost", "--config", yaml, ...nodeFlags];
    const member = ["--cluster-listen", members[i], "--cluster-member", `node${i}`];
    if (durable || nodeCount > 1) serve.push("--data", join(folder, `node${i}`));
    if (nodeCount > 1) serve.push("--cluster", members.join(), ...member);
    const env = { HYROUTE_SECRET: secret, HYROUTE_CLUSTER_SECRET: nodeCount > 1 ? secret : undefined };
    return new Node(serve, { program, env: { ...process.env, ...env } });
  });
  const flags = [`--socket-addr=http=${workerAddress}`, "--control-fd=3", "--verbose", ...workerdFlags];
  const workerd = new Program([workerdProgram, "serve", capnp, ...flags], {
    ready: /"listen"/,
    stdio: Array(4).fill("pipe"),
  });
  const clients = [];
  const stop = async () => {
    await Promise.all(clients.map((client) => client.close()));
    await Promise.all([...nodes, workerd].map((program) => program.kill()));
  };
  await Promise.all([...nodes, workerd].map((program) => program.start())).catch((error) =>
    stop().then(() => Promise.reject(error)),
  );
  const addClient = async (options, url = urls[0]) => {
    const client = await connect(url, { module, readyTimeout: 120_000, ...options });
    clients.push(client);
    await client.ready;
    return client;
  };
  return { url: urls[0], urls, workerUrl, folder, node: nodes[0], nodes, workerd, stop, client: addClient };
}

/** @param {string} workerUrl */
export function defaultConfig(workerUrl) {
  return `workers:\n  - names: [object-*]\n    url: ${workerUrl}\n    secret: ${secret}\n`;
}

/** @param {number} length */
function freeAddresses(length) {
  return Promise.all(Array.from({ length }, freeAddress));
}
