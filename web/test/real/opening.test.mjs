// The round trips from `connect` until the first use, with the WebSocket upgrade as the first.
import assert from "node:assert/strict";
import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, load } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { Node, startCluster } from "../../../internal/testbed/launcher.mjs";
import { assertRoundTrips } from "./flights.mjs";

const module = await load();
// Too large for the default lane, and small enough for a first flight beside the login and the room.
const text = "hello".repeat(820);
const signingKey = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-opening-"));
const config = join(folder, "node.yaml");
writeFileSync(config, JSON.stringify({ auth: { jwt: { secret: signingKey } } }));
after(() => rmSync(folder, { recursive: true }));

function token() {
  const rights = [{ pattern: "#", send: true, consume: true, createAddress: true }];
  const parts = [{ alg: "HS256" }, { sub: "ann", exp: Math.ceil(Date.now() / 1000) + 3600, rights, names: ["*"] }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", signingKey).update(signed).digest("base64url")}`;
}

/** The names, clients and documents of one attempt at a row. */
class Scene {
  name = randomUUID();
  #attempt;
  #setup;
  #seed;

  /**
   * @param {import("./flights.mjs").Attempt} attempt @param {Setup} setup @param {import("hyroute").Runtime} near
   * @param {Uint8Array | undefined} seed Of the distant client's key.
   */
  constructor(attempt, setup, near, seed) {
    this.#seed = seed;
    this.#attempt = attempt;
    this.#setup = setup;
    this.near = near;
    this.count = attempt.count;
    this.cut = attempt.cut;
  }

  /** Connects through the proxy. */
  async far() {
    const name = this.#setup.named ? randomUUID() : undefined;
    const options = { module, direct: false, name, seed: this.#seed };
    const me = await connect(this.#attempt.url, { ...options, ...this.#setup.options });
    this.#attempt.after(() => me.close());
    return me;
  }

  /** @param {import("hyroute").Runtime} me */
  join(me) {
    return me.join(this.name, { secret: this.#setup.secret });
  }

  /** @param {import("hyroute").Runtime} me */
  open(me, store = true, name = this.name) {
    const provider = new HyrouteProvider(me, name, new Y.Doc(), { store, secret: this.#setup.secret });
    this.#attempt.after(provider.destroy);
    return provider;
  }

  /** Has the client beside the node write the document. */
  async write(store = true, name = this.name) {
    const provider = this.open(this.near, store, name);
    await provider.whenSynced;
    provider.doc.getText().insert(0, text);
    if (store) await provider.whenSaved;
    return provider;
  }

  /** @param {import("hyroute").Runtime} me */
  async sync(me, store = true, name = this.name) {
    const provider = this.open(me, store, name);
    await provider.whenSynced;
    assert.equal(provider.doc.getText().toString(), text);
  }
}

/** @type {[name: string, limit: number, run: (s: Scene) => Promise<void>][]} */
const rows = [
  ["login", 2, (s) => s.count(async () => (await s.far()).ready)],
  ["send to a queue", 2, (s) => s.count(async () => (await s.far()).queue(s.name).send(1))],
  ["first message of a queue", 2, consumeOne],
  ["subscribe to a topic", 2, (s) => s.count(async () => (await s.far()).topic(s.name).subscribe(() => {}))],
  ["join an empty room", 2, (s) => s.count(async () => s.join(await s.far()))],
  ["join a room with a member", 2, joinMember],
  ["join, and read a snapshot and an entry", 3, (s) => readLog(s, text)],
  ["join, and read a small log", 3, (s) => readLog(s, "summary")],
  ["the last entries, after a later join", 1, readLast],
  ["stored document, nobody there", 2, syncAlone],
  ["a further document", 1, syncFurther],
  ["stored document with a member: text shown", 2, showText],
  ["stored document with a member: synced", 3, (s) => syncWithMember(s, true)],
  ["document without store: synced", 3, (s) => syncWithMember(s, false)],
  ["a send that a cut has lost is confirmed", 2, (s) => resume(s, true)],
  ["a message arrives after a reconnect", 2, (s) => resume(s, false)],
];

/** @param {Scene} s */
async function consumeOne(s) {
  await s.near.queue(s.name).send("job");
  await s.count(async () => {
    const me = await s.far();
    await new Promise((resolve, reject) => me.queue(s.name).consume(resolve).catch(reject));
  });
}

/** @param {Scene} s */
async function joinMember(s) {
  await s.join(s.near);
  await s.count(async () => assert.equal((await s.join(await s.far())).others.length, 1));
}

/** @param {Scene} s @param {string} snapshot */
async function readLog(s, snapshot) {
  const written = await (await s.join(s.near)).openLog({ live: false });
  await written.append("first");
  let position;
  for await (const item of written.read({ follow: false })) position = item.position;
  await written.snapshot(position, snapshot);
  await written.append("second");
  await s.count(async () => {
    const log = await (await s.join(await s.far())).openLog();
    const types = [];
    for await (const { type } of log.read({ follow: false })) types.push(type);
    assert.deepEqual(types, ["snapshot", "entry", "current"]);
  });
}

/** @param {Scene} s */
async function readLast(s) {
  const written = await (await s.join(s.near)).openLog({ live: false });
  await Promise.all(["first", "second"].map((line) => written.append(line)));
  const room = await s.join(await s.far());
  await s.count(async () => {
    const log = await room.openLog({ last: 1 });
    const seen = [];
    for await (const { type, value } of log.read({ last: 1, follow: false })) seen.push(value ?? type);
    assert.deepEqual(seen, ["second", "current"]);
  });
}

/** @param {Scene} s */
async function syncAlone(s) {
  await (await s.write()).destroy();
  await s.count(async () => s.sync(await s.far()));
}

/** @param {Scene} s */
async function syncFurther(s) {
  const further = `${s.name}-too`;
  await (await s.write()).destroy();
  await (await s.write(true, further)).destroy();
  const me = await s.far();
  await s.sync(me);
  await s.count(() => s.sync(me, true, further));
}

/** @param {Scene} s */
async function showText(s) {
  await s.write();
  await s.count(async () => {
    const { doc } = s.open(await s.far());
    await new Promise((resolve) => doc.once("update", resolve));
    assert.equal(doc.getText().toString(), text);
  });
}

/** @param {Scene} s @param {boolean} store */
async function syncWithMember(s, store) {
  await s.write(store);
  await s.count(async () => s.sync(await s.far(), store));
}

/** @param {Scene} s @param {boolean} outbound */
async function resume(s, outbound) {
  const far = await s.far();
  const [from, to] = outbound ? [far, s.near] : [s.near, far];
  let arrived;
  const { address } = to.register(`${to.url}/${s.name}`, () => arrived?.());
  await from.send(address, "before");
  await s.count(async () => {
    const arrival = new Promise((resolve) => {
      arrived = resolve;
    });
    let sent;
    await s.cut(() => {
      sent = from.send(address, "after");
    });
    await (outbound ? sent : arrival);
  });
}

/** @param {string[]} flags */
async function startSingle(flags) {
  const node = await new Node(["--no-web", "--listen", "127.0.0.1:0", ...flags]).start();
  return { nodes: [node], close: () => node.kill() };
}

/** @param {Node} node */
async function hasItsThird(node) {
  const partitions = await node.metric("room_partitions");
  return partitions >= 20 && partitions < 30;
}

async function startMembers() {
  const cluster = await startCluster(["--no-web", "--config", config]);
  for (const node of cluster.nodes) {
    while (!(await hasItsThird(node))) await sleep(20);
  }
  return cluster;
}

/**
 * @typedef {{ name: string, start(): Promise<{ nodes: Node[], close(): Promise<void> }>, options?: object,
 *   secret?: string, named?: true, returns?: true }} Setup
 */
/** @type {Setup[]} */
const setups = [
  { name: "anonymous, on a first and a second visit", start: () => startSingle([]), returns: true },
  {
    name: "with a name, a token function and a secret",
    named: true,
    start: () => startSingle(["--config", config]),
    options: { token, encryption: "require" },
    secret: randomUUID(),
  },
  { name: "in a cluster", start: startMembers, options: { token: token() }, secret: randomUUID() },
];

for (const setup of setups) {
  describe(setup.name, () => {
    let site;
    let near;
    before(async () => {
      site = await setup.start();
      near = await connect(site.nodes[0].url, { module, direct: false, ...setup.options });
    });
    after(async () => {
      await near.close();
      await site.close();
    });
    for (const [name, limit, row] of rows) {
      test(`${name}: ${limit}`, async () => {
        let seed;
        const visit = (attempt) => row(new Scene(attempt, setup, near, seed));
        const firstVisit = (attempt) => {
          seed = setup.returns && randomBytes(32); // with the last attempt's key, this would be a second visit
          return visit(attempt);
        };
        const { url } = site.nodes.at(-1);
        await assertRoundTrips(url, limit, firstVisit);
        // Deliveries have a lane of their own, on which the node first probes a runtime that has restarted.
        if (setup.returns) await assertRoundTrips(url, row === consumeOne ? limit + 1 : limit, visit);
      });
    }
  });
}

test("calls that a refused login has failed do not follow a later one", async (t) => {
  const { nodes } = await startSingle(["--config", config]);
  const [node] = nodes;
  const near = await connect(node.url, { module, direct: false, token });
  const watched = await near.join("watched");
  const joined = [];
  watched.on("join", ({ state }) => joined.push(state));
  await near.queue("jobs").send("job");
  let calls = 0;
  const far = await connect(node.url, {
    module,
    direct: false,
    token: () => (++calls <= 2 ? `${token()}AAAA` : token()),
  });
  t.after(() => Promise.all([near.close(), far.close()]).then(() => node.kill()));
  const loggedIn = new Promise((resolve) => far.on("status", ({ status }) => status === "live" && resolve()));
  await Promise.all([
    assert.rejects(far.join("watched", { state: "refused" }), { code: "unauthorized" }),
    assert.rejects(far.queue("jobs").consume(assert.fail), { code: "unauthorized" }),
  ]);
  await loggedIn;
  const listed = new Promise((resolve) => watched.on("join", resolve));
  await far.join("watched", { state: "accepted" });
  await listed;
  assert.deepEqual(joined, ["accepted"]);
  const job = await new Promise((resolve, reject) => near.queue("jobs").consume(resolve).catch(reject));
  assert.equal(job.redelivered, false);
});
