import { createHmac, randomUUID } from "node:crypto";
import { cpSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Cluster, freeAddress, Node } from "../../../internal/testbed/launcher.mjs";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { current } from "./versions.mjs";

/** In bytes: of the logs of the rooms `small.*`, and the storage of each user but `owner`. */
export const limits = { log: 64 << 10, quota: 32 << 10 };

const crashesPerAct = 3;
const command = fileURLToPath(new URL("../../../bin/hyroute", import.meta.url));

/** With `CRASH_STAGES`, the command offloads logs at once, and kills itself at the stage that a file names. */
export const stages = process.env.CRASH_STAGES?.split(" ") ?? [];
/** How often a node was killed at each stage. @type {Record<string, number>} */
export const kills = Object.fromEntries(stages.map((stage) => [stage, 0]));
export const faults = { failovers: 0 };

/** @typedef {Awaited<ReturnType<typeof startRouter>>} Router */

export class Site {
  /** How often a backup was restored. */
  restores = 0;
  #folder = mkdtempSync(join(tmpdir(), "hyroute-documents-"));
  #key = randomUUID();
  /** Of each node. @type {string[]} */
  #ports = [];
  /** Only a single node is backed up, or dies while it moves logs. @type {Node | undefined} */
  #node;
  /** @type {Cluster | undefined} */
  #cluster;
  /** Each router, with the function that stops it. @type {Map<Router, () => void>} */
  #routers = new Map();
  /** @type {Map<import("hyroute").Runtime, import("./versions.mjs").Version>} */
  #runtimes = new Map();

  /** @param {{ messagesPerSecond?: number, cluster?: boolean }} options The rate is the limit of each connection. */
  static async open({ messagesPerSecond, cluster } = {}) {
    const site = new Site();
    const rate = messagesPerSecond && { perConnection: { messagesPerSecond } };
    const config = {
      auth: { jwt: { secret: site.#key } },
      limits: { perUser: { storage: limits.quota }, ...rate },
      users: [{ name: "owner", storage: "64GiB" }],
      roomLogs: [{ match: "small.#", maxBytes: limits.log }],
    };
    writeFileSync(join(site.#folder, "node.yaml"), JSON.stringify(config));
    const flags = ["--config", join(site.#folder, "node.yaml"), "--no-web"];
    // The program that kills itself has no metrics, which tell the owner of the logs.
    if (cluster) site.#cluster = await Cluster.create(flags, stages.length > 0 ? { program: command } : {});
    else site.#node = new Node(["--listen", await freeAddress(), "--data", join(site.#folder, "data"), ...flags]);
    await site.start();
    site.#ports = (site.#cluster?.nodes ?? [site.#node]).map(({ url }) => new URL(url).port);
    return site;
  }

  async start() {
    await (this.#cluster ?? this.#node).start();
    await this.#cluster?.awaitCopies();
  }

  /** In a cluster, it kills the owner of the logs, and waits until another node has taken over. */
  async kill() {
    if (!this.#cluster) return this.#node.kill();
    await this.#cluster.kill(await this.#cluster.owner());
    await this.#cluster.owner();
    faults.failovers++;
  }

  /**
   * Until some work is done, has the node die a few times while it moves logs, and starts it again.
   * @param {Promise<unknown>} work
   */
  async crashDuring(work) {
    const file = join(this.#folder, "crash");
    for (let i = 0; i < crashesPerAct && stages.length > 0; i++) {
      const [stage] = stages.toSorted((a, b) => kills[a] - kills[b]);
      const died = this.#node.ended;
      writeFileSync(file, stage);
      await Promise.race([died, work]);
      if (this.#disarm(file)) break;
      await died;
      kills[stage]++;
      await this.start();
    }
    await work;
  }

  /** Returns false if the node has taken the file, which it does only to die. @param {string} file */
  #disarm(file) {
    try {
      renameSync(file, `${file}.unused`);
      return true;
    } catch {
      return false;
    }
  }

  /** Copies the data as a snapshot of the disk would. */
  backUp() {
    this.#node.child.kill("SIGSTOP");
    const filter = (path) => !path.endsWith("reserve");
    cpSync(join(this.#folder, "data"), join(this.#folder, "backup"), { recursive: true, filter });
    this.#node.child.kill("SIGCONT");
  }

  async restore() {
    await this.kill();
    this.restores++;
    rmSync(join(this.#folder, "data"), { recursive: true });
    renameSync(join(this.#folder, "backup"), join(this.#folder, "data"));
    await this.start();
  }

  /** Starts a router to the node. @param {{ uplink?: object, downlink?: object }} shapes Fields of its links. */
  async route({ uplink, downlink }) {
    const stops = [];
    const port = this.#ports[this.#routers.size % this.#ports.length];
    const router = await startRouter({ name: "the model of documents", after: (stop) => stops.push(stop) }, port);
    this.#routers.set(router, stops[0]);
    Object.assign(router.uplink, uplink);
    Object.assign(router.downlink, downlink);
    return router;
  }

  /**
   * @param {string} user A `viewer` may only observe.
   * @param {{ uplink?: number, router?: Router, manage?: boolean, encrypted?: boolean,
   *   version?: import("./versions.mjs").Version, refusals?: number }} options `uplink` makes a router, and is in bytes
   *   per millisecond. The first `refusals` tokens are forged.
   */
  async connect(user, { uplink, router, manage = true, encrypted = false, version = current, refusals = 0 } = {}) {
    const right = user === "viewer" ? { observe: true } : { send: true, consume: true, manage };
    const claims = { sub: user, exp: Math.ceil(Date.now() / 1000) + 7200, rights: [{ pattern: "rooms.#", ...right }] };
    const parts = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
    const token = `${parts.join(".")}.${createHmac("sha256", this.#key).update(parts.join(".")).digest("base64url")}`;
    const forged = `${parts.join(".")}.${createHmac("sha256", "forged").update(parts.join(".")).digest("base64url")}`;
    let calls = 0;
    const nextToken = () => (++calls <= refusals ? forged : token);
    if (uplink) router = await this.route({ uplink: { rate: 1000 * uplink } });
    const addresses = router ? [router.address] : this.#ports.map((port) => `127.0.0.1:${port}`);
    const runtime = await version.connect(addresses.map((address) => `ws://${address}/ws`).join(), {
      module: version.module,
      token: refusals > 0 ? nextToken : token,
      encryption: encrypted ? "prefer" : "off",
      warning: () => undefined,
    });
    this.#runtimes.set(runtime, version);
    return runtime;
  }

  /** Closes a runtime before the site. @param {import("hyroute").Runtime} runtime @param {Router} router */
  async disconnect(runtime, router) {
    this.#runtimes.delete(runtime);
    await runtime.close();
    this.#routers.get(router)();
    this.#routers.delete(router);
  }

  /** @param {import("hyroute").Runtime} runtime */
  versionOf(runtime) {
    return this.#runtimes.get(runtime);
  }

  /** Keeps the runtimes that have a router away from the node for some milliseconds. @param {number} time */
  async cutOff(time) {
    for (const router of this.#routers.keys()) {
      router.up = false;
      router.cut();
    }
    await sleep(time);
    for (const router of this.#routers.keys()) router.up = true;
  }

  async close() {
    await (this.#cluster?.close() ?? this.kill());
    await Promise.all([...this.#runtimes.keys()].map((runtime) => runtime.close()));
    for (const stop of this.#routers.values()) stop();
    rmSync(this.#folder, { recursive: true, maxRetries: 5 });
  }
}
