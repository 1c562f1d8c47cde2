// Lets a test wait for something that may have arrived already.
import { EventEmitter, once } from "node:events";
import { hangTimeout } from "./stage.mjs";

export class Arrivals {
  /** @type {Set<string>} */
  #keys = new Set();
  #events = new EventEmitter().setMaxListeners(0);

  /** @param {string} key */
  add(key) {
    this.#keys.add(key);
    this.#events.emit(key);
  }

  /** Resolves once `key` has been added. @param {string} key */
  async of(key) {
    if (this.#keys.has(key)) return;
    try {
      await once(this.#events, key, { signal: AbortSignal.timeout(hangTimeout / 2) });
    } catch {
      throw new Error(`"${key}" did not arrive`);
    }
  }
}
