import type { Bytes } from "../../base/bytes.ts";
import type { Port } from "../port.ts";
import { sharedBytes } from "../sequence.ts";
import type { SendLog } from "./log.ts";
import type { OwnBatch } from "./secret.ts";
import { earlyCopies, encodePacket } from "./wire.ts";

// host/internal/rooms/unordered_route.go and internal/pacing/value_window.go have the same values.
export const receiptInterval = 300;
/** How long a key must stay unchanged, at least, before its value takes the reliable route too. */
export const pauseTime = 100;
// How long a receipt shows that datagrams arrive.
const receiptLife = 500;
const maxEarlyPackets = 4;
// How much later than a round trip a packet may be confirmed before unordered values wait.
const slack = 100;

export interface RouteOptions {
  port: Port;
  log: SendLog;
  ends: { sender: number; target: number };
  /** Sends a request past the link's packets. */
  transmitEarly(packet: Uint8Array): Promise<unknown>;
  /** False if it cannot. */
  sendDatagrams(batches: OwnBatch[]): boolean;
  changed(): void;
}

/**
 * Sends early copies of a link's unordered values, and says which of them the link may hold back. Copies guarantee
 * nothing: the link delivers each value that is not superseded.
 */
export class UnorderedRoute {
  /** When the receiver last confirmed a datagram. */
  receiptAt = -Infinity;
  readonly #options: RouteOptions;
  // The last batch that was examined for copies.
  #cursor = 0;
  // The link has much in flight until this batch is acknowledged.
  #backlog = 0;
  // The backlog during which copies failed. More could use up a rate limit before it has passed.
  #refused = 0;
  #copies = 0;
  // When the link sent the packet that is being timed.
  #timedAt = Infinity;
  // That packet had none before it, so it shows the round trip even if that has grown.
  #alone = false;
  // The one before it was late, so the queue must drain.
  #late = false;
  #roundTrip = 0;

  constructor(options: RouteOptions) {
    this.#options = options;
  }

  /** Sends the copies that are due, and returns the last batch that the link may send. */
  pump(acknowledged: number): number {
    const { port, log, ends, sendDatagrams } = this.#options;
    const batches = log.unorderedAfter(Math.max(this.#cursor, acknowledged), ends.target);
    const small = batches.filter((batch) => batch.fitsDatagram);
    if (small.length > 0) {
      const sent = sendDatagrams(small);
      if (!sent) this.receiptAt = -Infinity;
    }
    const arriving = port.now() - this.receiptAt < receiptLife;
    const overtakes = acknowledged < this.#backlog && acknowledged >= this.#refused;
    if (arriving || !overtakes || batches.length === 0) this.#cursor = log.last;
    else if (this.#copies < maxEarlyPackets) {
      this.#cursor = log.last;
      void this.#sendCopies(encodePacket({ ...ends, after: earlyCopies, batches }));
    }
    if (port.now() - this.#timedAt >= (this.#late ? 0 : this.#roundTrip + slack)) return log.lastOrdered;
    return arriving ? log.due : log.last;
  }

  /** Records a packet of the link. True means that it is timed: it must be prompt, and `finished` must follow. */
  sending(batches: OwnBatch[], size: number, inFlight: number): boolean {
    if (inFlight + size > sharedBytes)
      this.#backlog = batches.findLast((batch) => !batch.unordered)?.seq ?? this.#backlog;
    if (this.#timedAt < Infinity || !batches.some((batch) => batch.unordered)) return false;
    this.#timedAt = this.#options.port.now();
    this.#alone = inFlight === 0;
    return true;
  }

  finished(): void {
    const took = this.#options.port.now() - this.#timedAt;
    if (this.#alone || took < this.#roundTrip) this.#roundTrip = took;
    this.#late = took > this.#roundTrip + slack;
    this.#timedAt = Infinity;
  }

  async #sendCopies(packet: Bytes): Promise<void> {
    this.#copies++;
    await this.#options.transmitEarly(packet).catch(() => {
      this.#refused = this.#backlog;
    });
    this.#copies--;
    this.#options.changed();
  }
}
