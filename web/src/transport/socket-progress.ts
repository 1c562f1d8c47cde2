import type { Bytes } from "../base/bytes.ts";
import { now } from "../base/clock.ts";
import { readVarint, varint } from "../base/frame.ts";
import { Meter, meterTime } from "./meter.ts";

const markKind = 5;
const echoKind = 6;
// The mark with which the node says that it is moving a backlog to this client.
const backlogMark = 0;
// From this size a message counts as part of a backlog, on a socket without marks.
const backlogMessage = 4 << 10;
const minPacketSize = 2 << 10;
const maxPacketSize = 256 << 10;

/** What is known of the socket to a node. Its times are those of `now`. */
export interface Measurements {
  readonly movedAt: number;
  readonly roundTrip: number;
  readonly packetSize: number;
}

/** The progress of one socket, in both directions (docs/internals/flow-control.md). */
export class SocketProgress {
  readonly meter: Meter;
  /** See `NodeFeatures.marks`. */
  marks = false;
  readonly #write: (envelope: Bytes) => void;
  #backlogUntil = -Infinity;

  constructor(write: (envelope: Bytes) => void) {
    this.#write = write;
    this.meter = new Meter((id) => write(Uint8Array.from([markKind, ...varint(id)])));
  }

  get measurements(): Measurements {
    const { limit, roundTrip } = this.meter.controller;
    const packetSize = Math.min(Math.max(limit >> 2, minPacketSize), maxPacketSize);
    const still = performance.now() - Math.max(this.meter.movedAt, this.#backlogUntil);
    return { movedAt: now() - Math.max(still, 0), roundTrip, packetSize };
  }

  /** Notes a message, of which only a binary one has `bytes`. Returns true if it was a mark or an echo. */
  received(bytes: Bytes | undefined): boolean {
    const time = meterTime();
    this.#backlogUntil = Math.min(this.#backlogUntil, time);
    this.meter.heard(time);
    if (!bytes) return false;
    if (bytes[0] === echoKind) {
      this.#write(bytes);
      this.meter.answered(time);
      return true;
    }
    const id = bytes[0] === markKind ? readVarint(bytes, 1)?.[0] : undefined;
    if (id === backlogMark || (!this.marks && bytes.length >= backlogMessage)) this.arriving(0);
    else if (id) this.meter.echoed(time, id);
    return id !== undefined;
  }

  /** Notes that part of a backlog is on its way, for so many ms. */
  arriving(time: number): void {
    this.#backlogUntil = performance.now() + time;
  }
}
