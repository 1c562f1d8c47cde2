import type { Bytes } from "../base/bytes.ts";
import { now } from "../base/clock.ts";
import { readVarint, varint } from "../base/frame.ts";
import { Meter } from "./meter.ts";

const markKind = 5;
// The mark with which the node says that it is moving a backlog to this client.
const backlogMark = 0;
// From this size a message counts as part of a backlog, if the node is too old to say so.
const backlogMessage = 4 << 10;

/** What is known of the socket to a node. Its times are those of `now`. */
export interface Measurements {
  readonly movedAt: number;
  readonly roundTrip: number;
  readonly packetSize: number;
}

/** The progress of one socket, in both directions (docs/internals/protocol.md, Slow links). */
export class SocketProgress {
  readonly meter: Meter;
  /** The node echoes marks, and answers while a long upload arrives. */
  marks = false;
  #backlogUntil = -Infinity;

  constructor(write: (envelope: Bytes) => void) {
    this.meter = new Meter((id) => write(Uint8Array.from([markKind, ...varint(id)])));
  }

  get measurements(): Measurements {
    this.meter.advance(performance.now());
    const { movedAt, roundTrip, packetSize } = this.meter;
    const still = performance.now() - Math.max(movedAt, this.#backlogUntil);
    return { movedAt: now() - Math.max(still, 0), roundTrip, packetSize };
  }

  /** Notes a message, of which only a binary one has `bytes`. Returns true if it was a MARK envelope. */
  received(bytes: Bytes | undefined): boolean {
    this.#backlogUntil = Math.min(this.#backlogUntil, performance.now());
    if (!bytes) return false;
    const id = bytes[0] === markKind ? readVarint(bytes, 1)?.[0] : undefined;
    if (id === backlogMark || (!this.marks && bytes.length >= backlogMessage)) this.arriving(0);
    else if (id) this.meter.echoed(performance.now(), id);
    return id !== undefined;
  }

  /** Notes that part of a backlog is on its way, for so many ms. */
  arriving(time: number): void {
    this.#backlogUntil = performance.now() + time;
  }
}
