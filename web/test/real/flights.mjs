// Counts round trips without a clock. A proxy passes bytes in only one direction at a time, so a client that is done
// after so many turns needs no more round trips than that on any link.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

// In ms: how long a direction must be silent before the other has its turn. A busy machine splits a flight if that is
// too short, which can only raise the count.
const pauses = [15, 40, 100, 250, 250, 600, 600];

/** Waits until this process, which runs the client, has been idle for so many ms. @param {number} pause */
async function awaitIdleLoop(pause) {
  const start = performance.eventLoopUtilization();
  while (performance.eventLoopUtilization(start).idle < pause) await sleep(pause / 4);
}

/** Waits for a pause, and for the node to get the processor. @param {URL} health @param {number} pause */
async function awaitNode(health, pause) {
  await fetch(health, { method: "HEAD" }).catch(() => undefined);
  await awaitIdleLoop(pause);
}

/** One direction of the proxy. */
class Gate {
  /** @type {(() => void)[]} */
  held = [];
  #open = false;
  #passed = 0;

  /** @param {() => void} write */
  pass(write) {
    this.#passed++;
    if (this.#open) write();
    else this.held.push(write);
  }

  /** Opens until nothing has come during a pause. @param {() => Promise<void>} pause */
  async takeTurn(pause) {
    this.#open = true;
    for (const write of this.held.splice(0)) write();
    for (let before = -1; before !== this.#passed;) {
      before = this.#passed;
      await pause();
    }
    this.#open = false;
  }
}

class FlightProxy {
  /** How many flights have gone to the node. */
  flights = 0;
  url = "";
  #pause;
  #up = new Gate();
  #down = new Gate();
  #server = createServer({ noDelay: true });
  /** @type {import("node:net").Socket[]} */
  #sockets = [];

  /** @param {number} pause */
  constructor(pause) {
    this.#pause = pause;
  }

  /** @param {string} nodeUrl */
  async start(nodeUrl) {
    this.#server.on("connection", (client) => {
      const node = connect(Number(new URL(nodeUrl).port), "127.0.0.1").setNoDelay();
      this.#carry(client, node, this.#up);
      this.#carry(node, client, this.#down);
    });
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `ws://127.0.0.1:${this.#server.address().port}/ws`;
    void this.#alternate(new URL("/healthz", nodeUrl.replace("ws", "http")));
  }

  /** Breaks the connections while the effect of a call is on its way. @param {() => void} call */
  async cut(call) {
    await awaitIdleLoop(3 * this.#pause);
    for (const socket of this.#sockets) socket.pause();
    call();
    await awaitIdleLoop(this.#pause);
    for (const socket of this.#sockets.splice(0)) socket.destroy();
    this.#up.held.length = 0;
    this.#down.held.length = 0;
  }

  /** Lets the remaining bytes pass quickly. */
  hurry() {
    this.#pause = 1;
  }

  close() {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** @param {import("node:net").Socket} from @param {import("node:net").Socket} to @param {Gate} gate */
  #carry(from, to, gate) {
    this.#sockets.push(from);
    from.on("data", (bytes) => gate.pass(() => to.write(bytes)));
    from.on("end", () => gate.pass(() => to.end()));
    from.on("error", () => to.destroy());
  }

  /** @param {URL} health */
  async #alternate(health) {
    while (this.#server.listening) {
      await this.#down.takeTurn(() => awaitIdleLoop(this.#pause));
      if (this.#up.held.length === 0) continue;
      this.flights++;
      await this.#up.takeTurn(() => awaitNode(health, this.#pause));
    }
  }
}

/**
 * @typedef {object} Attempt
 * @property {string} url Leads to the node through the proxy.
 * @property {(work: () => Promise<unknown>) => Promise<void>} count Counts the round trips of some work.
 * @property {(call: () => void) => Promise<void>} cut See `FlightProxy.cut`. A count starts again after it.
 * @property {(cleanUp: () => unknown) => void} after
 */

/**
 * Fails if the work that an attempt counts needs more round trips than the limit.
 * @param {string} nodeUrl @param {number} limit @param {(attempt: Attempt) => Promise<void>} attempt
 */
export async function assertRoundTrips(nodeUrl, limit, attempt) {
  const counts = [];
  for (const pause of pauses) {
    const proxy = new FlightProxy(pause);
    const cleanUps = [];
    const count = async (work) => {
      proxy.flights = 0;
      await work();
      counts.push(proxy.flights);
    };
    const cut = async (call) => {
      await proxy.cut(call);
      proxy.flights = 0;
    };
    await proxy.start(nodeUrl);
    try {
      await attempt({ url: proxy.url, count, cut, after: (cleanUp) => cleanUps.unshift(cleanUp) });
    } finally {
      proxy.hurry();
      for (const cleanUp of cleanUps) await cleanUp();
      proxy.close();
    }
    if (counts.at(-1) <= limit) return;
  }
  assert.fail(`it took ${counts.join(", then ")} round trips; the limit is ${limit}`);
}
