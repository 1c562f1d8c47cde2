import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Cluster, Node } from "../internal/testbed/launcher.mjs";

const mode = process.env.INTEROP_MODE || "memory";
if (!["memory", "durable", "clustered"].includes(mode)) {
  throw new Error(`MODE must be memory, durable or clustered, got ${mode}`);
}

/** Starts a node and passes its log on. @param {Node} node */
function launch(node) {
  const started = node.start();
  createInterface({ input: node.child.stderr }).on("line", (line) => console.error(line));
  return started;
}

/**
 * Starts three members. The first gets the listeners and does not own the queues, so all its clients pass through.
 * @param {string[]} flags
 */
async function launchCluster(flags) {
  const shared = [...flags, "--cluster-timeout", "30s", "--log-level", "error"];
  const elsewhere = ["--listen", "127.0.0.1:0", "--amqp", ""]; // a test may have fixed these
  const cluster = await Cluster.create((i) => (i > 0 ? [...shared, ...elsewhere] : shared));
  const [first] = cluster.nodes;
  try {
    await Promise.all(cluster.nodes.map(launch));
    if ((await cluster.owner()) === first) {
      await first.stop();
      await cluster.owner();
      await launch(first);
    }
  } catch (error) {
    await cluster.close(); // members that run would keep the test's process from ending
    throw error;
  }
  return cluster;
}

/**
 * Starts a node with empty storage.
 * @param {string[]} flags
 * @returns {Promise<{node: Node, stop: (signal?: NodeJS.Signals) => Promise<void>}>}
 */
export async function serve(flags) {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-data-"));
  const storage = mode === "durable" ? ["--data", folder] : [];
  const cluster = mode === "clustered" ? await launchCluster(flags) : undefined;
  const node = cluster?.nodes[0] ?? (await launch(new Node([...flags, ...storage])));
  return {
    node,
    async stop(signal) {
      await node.stop(signal);
      await cluster?.close();
      rmSync(folder, { recursive: true });
    },
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { node, stop } = await serve(process.argv.slice(2));
  console.log(node.output);
  await Promise.race([once(process.stdin.resume(), "end"), node.ended]);
  await stop("SIGKILL");
  process.stdin.destroy();
}
