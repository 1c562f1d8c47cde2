// Kills a backend that has a store at random moments, while many peers exchange numbered messages with it. Each seed is
// one kill. The backends are store-kills-child.mjs and e2e/workerd/killed.js.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { generator } from "../page-faults/random.js";
import { checkHandled, checkReceived } from "./store-kills-rules.mjs";

/**
 * @typedef {import("../../dist/types/index.js").Runtime} Runtime
 * @typedef {import("./store-kills-rules.mjs").Entry} Entry
 * @typedef {ReturnType<typeof generator>} Random
 * @typedef {object} Backend
 * @property {string} address
 * @property {boolean} repeats whether the handler that a kill interrupts may leave a trace
 * @property {() => Promise<unknown>} kill
 * @property {() => Promise<unknown>} start resolves before the store is open
 * @property {() => Promise<Entry[]>} log what all its runs have recorded
 * @property {(options?: object) => Promise<Runtime>} connect makes a peer
 * @property {(me: Runtime, random: Random) => Promise<unknown>} [accompany] further traffic of a peer
 * @property {(peers: Runtime[]) => Promise<unknown>} [check] further checks, while there is no load
 */

const usualKills = 4;
const killsInRound = 10;
const peerCount = 32;
const inFlight = 8;
// A state below 8 kB is always written whole.
const leastStateBytes = 16_000;
const patient = { deadline: 3_600_000 };
const stallTime = 20_000 * (process.env.HYROUTE_TEST_TIMEOUT_FACTOR ?? 3);

/** A runtime that records what the backend sends it. */
class Peer {
  /** @type {Entry[]} */
  received = [];
  sent = 0;
  /** The exchanges that have begun and not ended. */
  open = 0;
  /** @type {Map<number, () => void>} */
  #awaited = new Map();

  /** @param {number} id @param {Runtime} me @param {(error: Error) => void} fail */
  constructor(id, me, fail) {
    Object.assign(this, { id, me });
    for (const event of ["reset", "gap"]) me.on(event, () => fail(new Error(`peer ${id} got the event ${event}`)));
    me.on("message", ({ value }) => {
      this.received.push(value.entry);
      this.#awaited.get(value.entry.n)?.();
    });
  }

  /** Sends the next number, and waits until it comes back. @param {string} to @param {object} order */
  async exchange(to, order) {
    const n = ++this.sent;
    const value = { ...order, peer: this.id, n };
    if (order.isRequest) {
      const response = await this.me.request(to, value, { ...patient, timeout: patient.deadline });
      assert.equal(response.value.entry.n, n);
      return;
    }
    const echoed = new Promise((resolve) => this.#awaited.set(n, resolve));
    await Promise.all([this.me.send(to, value, patient), echoed]);
    this.#awaited.delete(n);
  }
}

/** The peers and their traffic. Now and then one leaves, and a new one comes. */
class Load {
  /** @type {Peer[]} Those that have left too. */
  all = [];
  /** @type {Peer[]} */
  present = [];
  exchanges = 0;
  #backend;
  #random = generator(`load ${seeds(usualKills)[0]}`);
  #fail;
  #failed = new Promise((_, reject) => {
    this.#fail = reject;
  });

  /** @param {Backend} backend */
  constructor(backend) {
    this.#backend = backend;
  }

  /** Waits for `condition`, and fails at a peer's error or if no exchange ends for long. */
  async until(condition) {
    let [exchanges, since] = [this.exchanges, Date.now()];
    while (!condition()) {
      await Promise.race([sleep(1), this.#failed]);
      if (exchanges !== this.exchanges) [exchanges, since] = [this.exchanges, Date.now()];
      if (Date.now() - since < stallTime) continue;
      const waiting = this.present.filter(({ open }) => open > 0).map(({ id }) => id);
      assert.fail(`stalled at ${condition}; the peers [${waiting}] wait for the backend`);
    }
  }

  /** @param {Promise<unknown>} work */
  async finish(work) {
    let isDone = false;
    work.then(() => {
      isDone = true;
    }, this.#fail);
    await this.until(() => isDone);
  }

  /** @param {string[]} absentNames the backend passes the first message on to one of these */
  async addPeer(absentNames) {
    const me = await this.#backend.connect();
    const peer = new Peer(this.all.length, me, this.#fail);
    this.all.push(peer);
    await this.#backend.accompany?.(me, this.#random);
    await peer.exchange(this.#backend.address, { passTo: this.#random.pick(absentNames) });
    this.present.push(peer);
  }

  /** Starts the traffic, and returns a function that ends it. @param {string[]} absentNames */
  start(absentNames) {
    let isRunning = true;
    const loop = async () => {
      while (isRunning) await this.#step(absentNames);
    };
    const loops = Promise.all(Array.from({ length: inFlight }, loop)).catch(this.#fail);
    return () => {
      isRunning = false;
      return loops;
    };
  }

  /** Connects an absent peer, which must get all that waits for it. @param {string} name @param {Entry[]} log */
  async collect(name, log) {
    const expected = log.filter(({ passTo }) => passTo === name);
    const last = expected.at(-1);
    const peer = new Peer(-1, await this.#backend.connect({ name }), this.#fail);
    const isLast = (entry) => entry.peer === last.peer && entry.n === last.n && entry.run === last.run;
    await this.until(() => !last || peer.received.some(isLast));
    await peer.me.close();
    checkReceived(name, peer.received, expected);
  }

  /** @param {string[]} absentNames */
  async #step(absentNames) {
    const peer = this.#random.pick(this.present);
    if (this.#random.chance(0.01) && peer.open === 0) {
      this.present.splice(this.present.indexOf(peer), 1);
      await peer.me.close();
      return this.addPeer(absentNames);
    }
    const order = () => ({
      isRequest: this.#random.chance(0.3),
      passTo: this.#random.chance(0.03) ? this.#random.pick(absentNames) : undefined,
      // The largest messages get records of their own.
      padding: "x".repeat(this.#random.chance(0.02) ? this.#random.pick([10_000, 30_000, 70_000]) : 200),
    });
    const burst = Array.from({ length: this.#random.chance(0.1) ? 5 : 1 }, order);
    peer.open++;
    if (this.#random.chance(0.2)) await this.#backend.accompany?.(peer.me, this.#random);
    await Promise.all(burst.map((order) => peer.exchange(this.#backend.address, order)));
    peer.open--;
    this.exchanges += burst.length;
  }
}

/** Most kills come after some traffic, and the others while the backend starts. */
async function killOnce(backend, load, seed) {
  const random = generator(`kill ${seed}`);
  const below = (length) => random.pick([...Array(length).keys()]);
  if (random.chance(0.2)) {
    await sleep(below(500));
  } else {
    const target = load.exchanges + below(150);
    await load.until(() => load.exchanges > target);
    await sleep(below(10));
  }
  await backend.kill();
  await backend.start();
}

/** @param {Backend} backend @param {Load} load @param {number[]} round its seeds */
async function playRound(backend, load, round) {
  const absentName = `absent-${round[0]}`;
  const stop = load.start([absentName, "absent-throughout"]);
  try {
    for (const seed of round) await killOnce(backend, load, seed);
    const target = load.exchanges + 2 * peerCount;
    await load.until(() => load.exchanges > target);
  } finally {
    stop();
  }
  await load.finish(stop());
  const log = await backend.log();
  checkHandled(log, load.all, backend.repeats);
  for (const { id, received } of load.all) {
    const expected = log.filter(({ peer, isRequest }) => peer === id && !isRequest);
    checkReceived(`peer ${id}`, received, expected);
  }
  await load.collect(absentName, log);
  await backend.check?.(load.present.map(({ me }) => me));
}

/** @param {import("node:test").TestContext} t @param {Backend} backend has started */
export async function playKills(t, backend) {
  const load = new Load(backend);
  await load.finish(Promise.all(Array.from({ length: peerCount }, () => load.addPeer(["absent-throughout"]))));
  const kills = seeds(usualKills);
  for (let first = 0; first < kills.length; first += killsInRound) {
    const round = kills.slice(first, first + killsInRound);
    await playRound(backend, load, round).catch((error) => {
      t.diagnostic(`failed in the seeds ${round[0]} to ${round.at(-1)}`);
      throw error;
    });
  }
  const log = await backend.log();
  await load.collect("absent-throughout", log);

  const restarts = log.filter(({ kind }) => kind === "start").slice(1);
  const withChanges = restarts.filter(({ hasChanges }) => hasChanges).length;
  t.diagnostic(`${kills.length} kills, ${load.exchanges} exchanges, ${load.all.length} peers`);
  t.diagnostic(`${withChanges} of ${restarts.length} restarts found records of changes`);
  assert.ok(
    restarts.some(({ stateBytes }) => stateBytes > leastStateBytes),
    "no restart found a large state",
  );
  assert.ok(withChanges > 0, "no restart found records of changes");
}
