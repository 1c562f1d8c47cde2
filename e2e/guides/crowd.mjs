// The peers of a guide's program. Each acts again and again, and the crowd records how that went.
import { EventEmitter, once } from "node:events";
import { hangTimeout } from "./stage.mjs";

/**
 * @typedef {"usual" | "slow" | "vanishing"} Kind
 * @typedef {{ index: number, kind: Kind, me: import("hyroute").Runtime, gone: boolean }} Peer
 * @typedef {() => Promise<unknown>} Action What a peer does once. It rejects if the page's promise is broken.
 * @typedef {{ peer: Peer, began: number, ended?: number, error?: any }} Attempt
 */

/** In milliseconds, between a peer and the node. */
const roundTrip = 100;
const usualLink = { delay: roundTrip / 2 };
const slowLink = { delay: 400, rate: 8000 };
const attemptsInRound = 20;
// Starting all runtimes at once would block this process, and with it the routers, for seconds.
const addedAtOnce = 12;

export class Crowd {
  /** @type {Peer[]} */
  peers = [];
  /** @type {Attempt[]} */
  attempts = [];
  /** The mean pause between the actions of a peer, in milliseconds. */
  pause = 0;
  /** @type {Map<Peer, import("./stage.mjs").Router>} */
  #routers = new Map();
  /** @type {Set<Peer>} */
  #acting = new Set();
  #events = new EventEmitter().setMaxListeners(0);
  #stopped = false;
  #stage;
  #prepare;

  /**
   * @param {import("./stage.mjs").Stage} stage
   * @param {(peer: Peer) => Promise<Action | undefined>} prepare A peer without an action only listens.
   */
  constructor(stage, prepare) {
    this.#stage = stage;
    this.#prepare = prepare;
  }

  /** Adds peers, each behind a link of its own. @param {Kind} kind @param {number} count */
  async add(kind, count) {
    for (let left = count; left > 0; left -= addedAtOnce) {
      await Promise.all(Array.from({ length: Math.min(left, addedAtOnce) }, () => this.#addPeer(kind)));
    }
  }

  /** Cuts off some of the vanishing peers for good. Neither end is told. @param {number} count */
  vanish(count) {
    const present = this.peers.filter(({ kind, gone }) => kind === "vanishing" && !gone);
    for (const peer of present.slice(0, count)) {
      const router = this.#routers.get(peer);
      peer.gone = true;
      router.up = false;
      router.forget();
    }
  }

  /** Waits for some new attempts of usual peers, and returns them. */
  async round() {
    const first = this.attempts.length;
    const fresh = () => this.attempts.slice(first).filter(({ peer }) => peer.kind === "usual");
    await this.#until("a round of attempts", () => fresh().length >= attemptsInRound);
    const attempts = fresh();
    await this.#until("the end of a round", () => attempts.every(isOver));
    return attempts;
  }

  /** Waits until the attempts that have begun are over. */
  async settle() {
    const attempts = [...this.attempts];
    await this.#until("the end of all attempts", () => attempts.every(isOver));
  }

  /** Waits until each peer that acts has made a new attempt. `atOnce` ends their pauses. */
  async hearFromAll({ atOnce = false } = {}) {
    const first = this.attempts.length;
    if (atOnce) this.#events.emit("hurry");
    await this.#until("an attempt of each peer", () => {
      const heard = new Set(this.attempts.slice(first).map(({ peer }) => peer));
      return [...this.#acting].every((peer) => peer.gone || heard.has(peer));
    });
    await this.settle();
  }

  /** Lets no further attempt begin. */
  stop() {
    this.#stopped = true;
  }

  /** @param {Kind} kind */
  async #addPeer(kind) {
    const router = await this.#stage.router(kind === "slow" ? slowLink : usualLink);
    const me = await this.#stage.connect(router);
    const peer = { index: this.peers.length, kind, me, gone: false };
    this.peers.push(peer);
    this.#routers.set(peer, router);
    const action = await this.#prepare(peer);
    if (!action) return;
    this.#acting.add(peer);
    void this.#act(peer, action);
  }

  /** @param {Peer} peer @param {Action} action */
  async #act(peer, action) {
    // The golden ratio spreads the peers evenly over the pause, however many there are.
    await this.#rest(this.pause * ((peer.index * 0.618) % 1));
    while (!this.#stopped && !peer.gone) {
      /** @type {Attempt} */
      const attempt = { peer, began: performance.now() };
      this.attempts.push(attempt);
      this.#events.emit("change");
      try {
        await action();
      } catch (error) {
        attempt.error = error;
      }
      attempt.ended = performance.now();
      this.#events.emit("change");
      await this.#rest(this.pause * (0.5 + ((attempt.began * 0.618) % 1)));
    }
  }

  /** Waits for some milliseconds, unless the crowd is hurried. @param {number} time */
  async #rest(time) {
    await once(this.#events, "hurry", { signal: AbortSignal.timeout(Math.round(time)) }).catch(() => undefined);
  }

  /** @param {string} what @param {() => boolean} condition */
  async #until(what, condition) {
    const signal = AbortSignal.timeout(hangTimeout);
    while (!condition()) {
      if (signal.aborted) throw new Error(`waited in vain for ${what}`);
      await once(this.#events, "change", { signal }).catch(() => undefined);
    }
  }
}

/** @param {Attempt} attempt */
function isOver({ peer, ended }) {
  return ended !== undefined || peer.gone;
}
