// The nodes and clients on which several matches are played.
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, freeAddress, Node } from "../../../internal/testbed/launcher.mjs";
import { links } from "./trace.mjs";

/** A load balancer for one link. While it is `cut` it refuses sockets, and while it is in a `stall` it is silent. */
class Balancer {
  #state = "mend";
  #sockets = new Set();

  constructor(addresses, turn) {
    this.server = createServer({ noDelay: true }, (near) => {
      if (this.#state === "cut") return near.destroy();
      turn++;
      const far = connect(Number(addresses[turn % addresses.length].split(":")[1]), "127.0.0.1").setNoDelay();
      this.#forward(near, far);
      this.#forward(far, near);
    }).listen(0, "127.0.0.1");
  }

  set(state) {
    this.#state = state;
    for (const socket of this.#sockets) socket[{ cut: "destroy", stall: "pause", mend: "resume" }[state]]();
  }

  #forward(from, to) {
    this.#sockets.add(from);
    from.on("data", (bytes) => to.write(bytes));
    from.on("error", () => to.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      to.end();
    });
    if (this.#state === "stall") from.pause();
  }
}

export class Site {
  #folder = mkdtempSync(join(tmpdir(), "hyroute-match-"));
  #key = randomUUID();
  #addresses = [];
  #nodes = [];
  #cluster;
  #balancers = [];
  #runtimes = [];
  #changes = Promise.resolve();

  async open(kind) {
    const config = join(this.#folder, "node.yaml");
    writeFileSync(config, JSON.stringify({ api: true, auth: { jwt: { secret: this.#key } } }));
    this.#addresses = await Promise.all(Array.from({ length: kind === "cluster" ? 3 : 1 }, freeAddress));
    const flags = (i) => ["--no-web", "--config", config, "--listen", this.#addresses[i]];
    if (kind === "cluster") {
      this.#cluster = await Cluster.create(flags);
      this.#nodes = this.#cluster.nodes;
    } else {
      const storage = kind === "memory" ? [] : ["--data", join(this.#folder, "data")];
      this.#nodes = [new Node([...flags(0), ...storage])];
    }
    await Promise.all(this.#nodes.map((node) => node.start()));
    for (let link = 0; link < links.all; link++) {
      this.#balancers.push(new Balancer(this.#addresses, link));
      await once(this.#balancers[link].server, "listening");
    }
    while (!(await this.call("GET", "rooms"))) await sleep(100);
  }

  async connect(link, version, right = { send: true, consume: true }) {
    const url = `ws://127.0.0.1:${this.#balancers[link].server.address().port}/ws`;
    const options = { module: version.module, token: this.#token(right), encryption: "off", warning: () => undefined };
    const runtime = await version.connect(url, options);
    this.#runtimes.push(runtime);
    await runtime.ready;
    return runtime;
  }

  /** Resolves with the answer of the HTTP API, or with nothing after a failure. */
  async call(method, path, body) {
    const headers = { authorization: `Bearer ${this.#token({ send: true, consume: true })}` };
    const signal = AbortSignal.timeout(10_000);
    return fetch(`http://${this.#addresses[0]}/api/v1/${path}`, { method, body, headers, signal })
      .then(async (response) => ({ ok: response.ok, answer: await response.json() }))
      .then(({ ok, answer }) => (ok ? answer : undefined))
      .catch(() => undefined);
  }

  apply(fault) {
    if ("link" in fault) this.#balancers[fault.link].set(fault.do);
    else this.#changes = this.#changes.then(() => this.#nodes[fault.node][fault.do]());
  }

  async close() {
    await this.#changes;
    await Promise.all(this.#runtimes.map((runtime) => runtime.close()));
    await Promise.all(this.#nodes.map((node) => node.kill()));
    await this.#cluster?.close();
    for (const balancer of this.#balancers) {
      balancer.set("cut");
      balancer.server.close();
    }
    rmSync(this.#folder, { recursive: true, maxRetries: 5 });
  }

  #token(right) {
    const exp = 3600 * (Math.ceil(Date.now() / 3_600_000) + 1);
    const parts = [{ alg: "HS256" }, { sub: "user", exp, rights: [{ pattern: "rooms.#", ...right }] }];
    const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${text}.${createHmac("sha256", this.#key).update(text).digest("base64url")}`;
  }
}
