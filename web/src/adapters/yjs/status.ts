// The payload of a status (docs/internals/yjs-protocol.md). A join costs one for each member, so it has at most two bytes.
import type { Room } from "../../index.ts";

export interface Status {
  /** The sender has compared its document with a source, or is the first member. */
  readonly ready: boolean;
  /** The sender follows the log. */
  readonly stores: boolean;
  /** Asks for a receipt once the recipient has all updates up to the note's `count`. */
  readonly confirm: boolean;
  /** Stands for a receipt to every member. */
  readonly complete: boolean;
  /** The node has refused the sender's entry, so nobody should wait for the updates that it `saves`. */
  readonly refused: boolean;
  /** The sender is compacting the log, so it comes before every other member. */
  readonly compacts: boolean;
  /** From 1, which is the fastest uplink. It is 0 if the sender takes no turn at compacting the log. */
  readonly slowness: number;
}

// In milliseconds: what an uplink may have queued, besides the round trip.
const shortQueue = 50;

// From the lowest bit up.
const flags = ["ready", "stores", "confirm", "complete", "refused", "compacts"] as const;

export function encodeStatus(status: Partial<Status>): Uint8Array {
  const bits = flags.reduce((bits, flag, index) => (status[flag] ? bits | (1 << index) : bits), 0);
  return status.slowness ? Uint8Array.of(bits, status.slowness) : Uint8Array.of(bits);
}

/** Ignores further bits and bytes, which a later version may use. */
export function decodeStatus([bits = 0, slowness = 0]: Uint8Array): Status {
  const entries = flags.map((flag, index) => [flag, (bits & (1 << index)) !== 0]);
  return { ...Object.fromEntries(entries), slowness };
}

/** What a member's status says of its turn to compact the log. */
export class OwnTurn {
  compacts = false;
  readonly #room: Room;
  #slowness: number | undefined;

  constructor(room: Room) {
    this.#room = room;
  }

  /** It is taken once, so that all members see the same order. */
  get slowness(): number {
    this.#slowness ??= slownessOf(this.#room.progress());
    return this.#slowness;
  }
}

/** Grows by two when the time for an upload doubles, so that similar links count as equal. */
function slownessOf({ roundTrip, packetSize }: ReturnType<Room["progress"]>): number {
  const secondsPerMegabyte = (1000 * (roundTrip + shortQueue)) / (4 * packetSize);
  return 1 + Math.round(2 * Math.log2(1 + secondsPerMegabyte));
}
