import type { Port } from "../../port.ts";
import { Sequence } from "../../sequence.ts";
import type { Peer } from "../roster.ts";
import { type Batch, encodeBatch } from "./wire.ts";

const maxShared = 256 << 10;
const maxUnconfirmed = 1 << 20;
const failurePause = 2000;

/** Follows a member's ID in the address at which it takes entries. */
export const addressSuffix = "-log";

/** Sends new entries straight to other members. It repeats nothing: what they miss, they read from the node. */
export class Sharing {
  readonly #port: Port;
  readonly #from: string;
  readonly #links = new WeakMap<Peer, { sequence: Sequence; unconfirmed: number; pausedUntil: number }>();

  constructor(port: Port, from: string) {
    this.#port = port;
    this.#from = from;
  }

  send(batch: Batch, peers: readonly Peer[]): void {
    if (peers.length === 0 || sizeOf(batch) > maxShared) return;
    const value = encodeBatch(batch);
    for (const peer of peers) {
      const link = this.#links.get(peer) ?? { sequence: new Sequence(this.#port), unconfirmed: 0, pausedUntil: 0 };
      this.#links.set(peer, link);
      if (link.unconfirmed > maxUnconfirmed || this.#port.now() < link.pausedUntil) continue;
      link.unconfirmed += value.length;
      void link.sequence
        .send({ from: this.#from, to: peer.member.id + addressSuffix, value, lazy: true })
        .catch(() => {
          link.pausedUntil = this.#port.now() + failurePause; // most likely it has not opened the log
        })
        .then(() => {
          link.unconfirmed -= value.length;
        });
    }
  }
}

export function sizeOf({ entries }: Pick<Batch, "entries">): number {
  return entries.reduce((sum, entry) => sum + entry.length, 0);
}
