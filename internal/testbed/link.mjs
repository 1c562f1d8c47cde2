// The JavaScript counterpart of link.go.
import { setTimeout as sleep } from "node:timers/promises";

// A slow link moves a segment at a time. A fast one moves the bytes of some milliseconds, which spares timers.
const segmentSize = 1400;
const burstTime = 20;

/** @typedef {import("node:net").Socket} Socket */

/** One direction of a router. It loses nothing, and its connections take turns. */
export class Link {
  /** In bytes a second, for all connections together. */
  rate = Infinity;
  /** In milliseconds, one way. */
  delay = 0;
  /** How many bytes of a connection it reads ahead. The sender's own buffer adds to that. */
  buffer = 256 << 10;
  /** How many bytes it has transmitted. */
  bytes = 0;
  #freeAt = 0;

  /**
   * Passes a connection's bytes and its end to another, while `isKnown` holds.
   * @param {Socket} from @param {Socket} to @param {() => boolean} isKnown
   */
  carry(from, to, isKnown) {
    let transmitted = Promise.resolve();
    let delivered = Promise.resolve();
    let buffered = 0;
    /** @param {() => void} arrive */
    const propagate = (arrive) => {
      const arrival = performance.now() + this.delay;
      delivered = delivered.then(() => sleepUntil(arrival)).then(() => isKnown() && arrive());
    };
    /** @param {Buffer} data @param {number} readAt */
    const transmit = async (data, readAt) => {
      for (let start = 0; start < data.length && !to.destroyed;) {
        const burst = data.subarray(start, start + Math.max(segmentSize, Math.floor((this.rate * burstTime) / 1000)));
        start += burst.length;
        await sleepUntil(this.#takeTurn(burst.length, readAt));
        this.bytes += burst.length;
        propagate(() => to.write(burst));
        buffered -= burst.length;
        if (buffered < this.buffer) from.resume();
      }
    };
    from.on("data", (data) => {
      const readAt = performance.now();
      buffered += data.length;
      if (buffered >= this.buffer) from.pause();
      transmitted = transmitted.then(() => transmit(data, readAt));
    });
    from.on("end", () => transmitted.then(() => propagate(() => to.end())));
  }

  /**
   * Returns when the link will have transmitted some bytes. It makes up for timers that fire late.
   * @param {number} size @param {number} readAt
   */
  #takeTurn(size, readAt) {
    this.#freeAt = Math.max(this.#freeAt, readAt) + (1000 * size) / this.rate;
    return this.#freeAt;
  }
}

/** @param {number} time */
async function sleepUntil(time) {
  const wait = time - performance.now();
  if (wait > 0) await sleep(wait);
}
