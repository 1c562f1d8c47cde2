import { createHash } from "node:crypto";

export class Breach extends Error {
  /**
   * @param {"saved" | "fits" | "told" | "own" | "equal" | "join" | "leave" | "removed" | "gap" | "socket" | "twice" |
   *   "bytes" | "wait" | "clean" | "other"} rule
   * @param {string} text
   */
  constructor(rule, text) {
    super(text);
    this.rule = rule;
  }
}

/** The random choices of one seed. */
export class Dice {
  #seed;
  #draws = 0;

  /** @param {number | string} seed */
  constructor(seed) {
    this.#seed = seed;
  }

  /** @param {number} limit */
  below(limit) {
    const hash = createHash("sha1")
      .update(`${this.#seed} ${this.#draws++}`)
      .digest();
    return hash.readUInt32BE() % Math.max(limit, 1);
  }

  /** @param {number} percent */
  chance(percent) {
    return this.below(100) < percent;
  }

  /** @type {<T>(list: T[]) => T} */
  pick(list) {
    return list[this.below(list.length)];
  }
}
