// The guide's objects sit in a room with some pages, through a deploy of the worker and a restart of the node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, Program } from "../../internal/testbed/launcher.mjs";
import { startRouter } from "../../internal/testbed/router.mjs";
import { isLong } from "../../internal/testbed/tier.mjs";
import { bundle, configure, workerdProgram } from "../workerd/bundle.mjs";
import { hangTimeout, root, Stage } from "./stage.mjs";

const page = "docs/cloudflare.md";
const objectCount = isLong ? 200 : 20;
const pageCount = 3;
const askedAtOnce = 10;
// In each direction, in milliseconds. A dial then takes as long as one with TLS and a cold start.
const workerDelay = 300;
const secret = "a secret that only this test uses";
// All objects share one thread here, and each entry wakes all of them.
const stepTimeout = (isLong ? 5 : 2) * hangTimeout;

/**
 * Starts the page's node, and its worker with the class that contains a text.
 * @param {import("node:test").TestContext} t @param {string} text
 */
async function startSite(t, text) {
  const stage = await new Stage(t).open();
  const project = join(stage.folder, "worker");
  mkdirSync(project);
  writeFileSync(join(project, "worker.js"), stage.block(page, "js", text));
  writeFileSync(join(project, "wrangler.json"), stage.block(page, "json", "durable_objects"));
  const bundled = bundle(join(project, "wrangler.json"), join(stage.folder, "build"), join(root, "web/dist"));
  const port = await freePort();
  const edge = await startRouter(t, port);
  edge.uplink.delay = workerDelay;
  edge.downlink.delay = workerDelay;
  stage.write("node.yaml", stage.block(page, "yaml", "workers:").replace("localhost:8787", edge.address));
  await stage.startNode(["--config", "node.yaml"], { HYROUTE_SECRET: secret });
  const config = configure(bundled, stage.folder, { HYROUTE_SECRET: secret });
  const command = [workerdProgram, "serve", config, `--socket-addr=http=127.0.0.1:${port}`, "--control-fd=3"];
  const worker = new Program(command, { ready: /"listen"/, stdio: Array(4).fill("pipe"), waitTimeout: hangTimeout });
  stage.adopt(worker);
  await worker.start();
  return { stage, worker };
}

/** The pages in the objects' room. */
class Shop {
  names = Array.from({ length: objectCount }, (_, i) => `hyperty://localhost/counter-${i}`);
  /** @type {string[]} */
  departures = [];
  /** @type {import("hyroute").Room[]} */
  #rooms = [];
  #sent = { entries: 0, chat: 0 };
  /** @type {import("hyroute").Runtime} */
  #me;
  /** @type {import("hyroute").RoomLog} */
  #log;

  /** @param {Stage} stage */
  async open(stage) {
    for (let i = 0; i < pageCount; i++) {
      this.#me = await stage.connect(await stage.router({ delay: 50 }));
      const room = await this.#me.join("shop");
      room.on("leave", ({ address }) => this.departures.push(address));
      this.#rooms.push(room);
    }
    this.#log = await this.#rooms[0].openLog();
    await this.#inTurn((name) => this.#ask(name, "entries"));
    await this.#until(() => this.#rooms.every((room) => this.#objectsIn(room).length === objectCount));
  }

  async chat() {
    this.#sent.chat++;
    await this.#rooms[0].broadcast("hello");
  }

  async append() {
    this.#sent.entries++;
    await this.#log.append("sold");
  }

  /** Checks that all objects have stayed, and have counted all that was sent. */
  async check() {
    await this.#inTurn(async (name) => {
      for (const [kind, sent] of Object.entries(this.#sent)) {
        await this.#until(async () => (await this.#ask(name, kind)) >= sent || this.departures.length > 0);
      }
    });
    assert.deepEqual(this.departures, []);
    const entries = await Promise.all(this.names.map((name) => this.#ask(name, "entries")));
    assert.deepEqual(entries, Array(objectCount).fill(this.#sent.entries));
    await Promise.all(this.#rooms.map((room) => room.whenComplete()));
    assert.deepEqual(this.departures, []);
    for (const room of this.#rooms) assert.equal(this.#objectsIn(room).length, objectCount);
  }

  /**
   * A message to its name hurries an object's dial, so most must get none at first.
   * @param {(name: string) => unknown} ask
   */
  async #inTurn(ask) {
    for (let i = 0; i < objectCount; i += askedAtOnce) await Promise.all(this.names.slice(i, i + askedAtOnce).map(ask));
  }

  /** @param {import("hyroute").Room} room */
  #objectsIn(room) {
    return room.others.filter(({ address }) => this.names.includes(address));
  }

  /** @param {string} name @param {string} kind @returns {Promise<number>} */
  async #ask(name, kind) {
    const { value } = await this.#me.request(name, kind, { deadline: stepTimeout, timeout: stepTimeout });
    return value;
  }

  /** An object tells its counts only when it is asked. @param {() => boolean | Promise<boolean>} condition */
  async #until(condition) {
    for (const end = Date.now() + hangTimeout; Date.now() < end; await sleep(500)) {
      const holds = await condition();
      if (holds) return;
    }
    assert.fail(`it never came true: ${condition}`);
  }
}

test(`${page}: the first counter`, async (t) => {
  const { stage } = await startSite(t, "message.reply(count)");
  stage.write("client.mjs", stage.block(page, "js", "counter-a"));
  for (const expected of ["5\n", "10\n"]) {
    const client = await stage.start([process.execPath, "client.mjs"]);
    await once(client.child, "close");
    assert.equal(client.output, expected);
  }
});

test(`${page}: ${objectCount} listening objects`, async (t) => {
  const { stage, worker } = await startSite(t, "openLog");
  const shop = new Shop();
  const steps = {
    "the objects join": () => shop.open(stage),
    "the worker is deployed": async () => {
      await worker.kill();
      await worker.start();
    },
    "the node restarts": async () => {
      await stage.node.stop("SIGTERM");
      await stage.node.start();
    },
  };
  let passed = true;
  for (const [name, play] of Object.entries(steps)) {
    if (!passed) break;
    passed = false;
    await t.test(name, { timeout: stepTimeout }, async () => {
      await play();
      await shop.chat();
      await shop.append();
      await shop.check();
      passed = true;
    });
  }
});
