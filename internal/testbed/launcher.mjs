// Runs nodes and other programs as child processes of JavaScript tests and benchmarks.
import { spawn } from "node:child_process";
import { randomInt, randomUUID } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";

/** @typedef {import("node:child_process").SpawnOptions & { ready?: RegExp, waitTimeout?: number }} Options */

export const hyroute = process.env.HYROUTE ?? fileURLToPath(new URL("../../bin/hyroute", import.meta.url));

/** @type {Set<import("node:child_process").ChildProcess>} */
const children = new Set();
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

/** A child process and its output. It can be started again after it has ended. */
export class Program {
  output = "";

  /**
   * @param {string[]} command
   * @param {Options} options `ready` is what it prints once it has started. `waitTimeout` limits each wait, in ms.
   */
  constructor(command, { ready = /^/, waitTimeout, ...options } = {}) {
    Object.assign(this, { command, ready, waitTimeout, options });
  }

  async start() {
    const child = spawn(this.command[0], this.command.slice(1), this.options);
    children.add(child.on("exit", () => children.delete(child)));
    Object.assign(this, { child, output: "", ended: once(child, "close") });
    for (const stream of child.stdio.slice(1)) {
      stream.on("data", (text) => {
        this.output += text;
        child.emit("output");
      });
    }
    await this.prints(this.ready);
    return this;
  }

  /** Waits for a match in the output since the last start. @param {RegExp} pattern */
  async prints(pattern) {
    const signal = this.waitTimeout && AbortSignal.timeout(this.waitTimeout);
    for (;;) {
      const match = pattern.exec(stripVTControlCharacters(this.output));
      if (match) return match;
      const more = once(this.child, "output", { signal }).catch(() => false);
      if (!(await Promise.race([more, this.ended.then(() => false)]))) {
        throw new Error(`${this.command.join(" ")} did not print ${pattern}:\n${this.output}`);
      }
    }
  }

  /** @param {NodeJS.Signals} [signal] */
  async stop(signal) {
    this.child?.kill(signal);
    await this.ended;
  }

  kill() {
    return this.stop("SIGKILL");
  }
}

/** A `hyroute serve` process. It stores nothing unless its flags name a storage. */
export class Node extends Program {
  /** @param {string[]} flags @param {Options & { program?: string }} options */
  constructor(flags, { program = hyroute, env = process.env, ...options } = {}) {
    // Unlike the flag, the variable yields to --data, and releases ignore it.
    const inMemory = { ...env, HYROUTE_MEMORY: "true" };
    super([program, "serve", ...flags], { ready: /^The Message Node .*\n/m, env: inMemory, ...options });
  }

  /** The last word of a start-up line. @param {"The Message Node" | "STOMP" | "MQTT" | "AMQP" | "STUN"} name */
  address(name) {
    return new RegExp(`^${name} .*is at (\\S+)`, "m").exec(this.output)?.[1];
  }

  get url() {
    return this.address("The Message Node");
  }

  get running() {
    return this.child?.exitCode === null && this.child.signalCode === null;
  }

  /** Whether `/readyz` succeeds. A member of a cluster prints its start-up lines before that. */
  async isReady() {
    const response = await get(new URL("/readyz", this.url.replace(/^ws/, "http")));
    return response.ok;
  }

  /**
   * A metric without labels, or NaN. The node needs `--metrics`.
   * @param {string} name without the prefix `hyroute_`
   */
  async metric(name) {
    const [, url] = await this.prints(/^Metrics are at (\S+)\n/m);
    const { body } = await get(new URL(url));
    return Number(new RegExp(`^hyroute_${name} (.*)`, "m").exec(body)?.[1]);
  }
}

/**
 * Reads a route of a test's own node. `fetch` would refuse the self-signed certificate of a node with TLS.
 * @param {URL} url
 * @returns {Promise<{ok: boolean, body: string}>}
 */
async function get(url) {
  const client = url.protocol === "https:" ? https : http;
  const request = client.get(url, { agent: false, rejectUnauthorized: false });
  const [response] = await once(request, "response");
  return { ok: response.statusCode === 200, body: await text(response) };
}

/** @param {() => unknown} condition */
async function poll(condition) {
  while (!(await condition())) await sleep(20);
}

/** Three nodes with storage and metrics. They keep their addresses and data through restarts. */
export class Cluster {
  /** @type {Node[]} */
  nodes = [];
  #folder = mkdtempSync(join(tmpdir(), "hyroute-cluster-"));

  /**
   * Prepares the members, without starting them.
   * @param {string[] | ((index: number) => string[])} flags These override the cluster's own.
   * @param {Options & { program?: string }} [options] Of each member.
   */
  static async create(flags, options) {
    const cluster = new Cluster();
    const routes = [await freeAddress(), await freeAddress(), await freeAddress()];
    const shared = ["--cluster", routes.join(), "--cluster-secret", randomUUID(), "--metrics", "127.0.0.1:0"];
    for (const [i, route] of routes.entries()) {
      const own = ["--cluster-listen", route, "--listen", await freeAddress(), "--data", join(cluster.#folder, `${i}`)];
      cluster.nodes.push(new Node([...shared, ...own, ...(Array.isArray(flags) ? flags : flags(i))], options));
    }
    return cluster;
  }

  /** Starts the members that do not run, and waits until all are ready. */
  async start() {
    await Promise.all(this.nodes.filter((node) => !node.running).map((node) => node.start()));
    for (const node of this.nodes) await poll(() => node.isReady());
  }

  /** Waits for a running member that owns the queues. @returns {Promise<Node>} */
  async owner() {
    for (;;) {
      for (const node of this.nodes.filter(({ running }) => running)) {
        if (await node.metric("queue_owner")) return node;
      }
      await sleep(20);
    }
  }

  /** Ends a running member as a crash would. `start` brings it back. @param {Node} node */
  async kill(node) {
    if (!node.running) throw new Error("cannot kill a node that does not run");
    await node.kill();
  }

  /** Waits until the cluster can lose any member. All must run. */
  async awaitCopies() {
    for (const node of this.nodes) {
      await poll(async () => {
        const names = ["storage_copy_complete", "replicas_current", "replicas"];
        const [complete, current, all] = await Promise.all(names.map((name) => node.metric(name)));
        return complete === 1 && current >= all;
      });
    }
  }

  /** Kills all members, and removes their data. */
  async close() {
    await Promise.all(this.nodes.map((node) => node.kill()));
    rmSync(this.#folder, { recursive: true, maxRetries: 5 });
  }
}

/** @param {string[]} flags */
export async function startCluster(flags) {
  const cluster = await Cluster.create(flags);
  await cluster.start();
  return cluster;
}

/**
 * Reserves a TCP port below the system's own range, where no connection takes it while its server is down.
 * The UDP port of the same number keeps other tests off it until this process ends.
 * @returns {Promise<number>}
 */
export async function freePort() {
  const port = randomInt(20_000, 32_000);
  const sockets = [createSocket("udp4").bind(port, "127.0.0.1").unref(), createServer().listen(port, "127.0.0.1")];
  const bound = await Promise.allSettled(sockets.map((socket) => once(socket, "listening")));
  await once(sockets[1].close(), "close");
  return bound.every(({ status }) => status === "fulfilled") ? port : freePort();
}

export const freeAddress = async () => `127.0.0.1:${await freePort()}`;
