import { deferred } from "../../base/async.ts";
import type { Room } from "../../index.ts";

export const minPartSize = 2 << 10;
export const maxPartSize = 256 << 10;
// So many packets of an answer may be on their way: what the uplink may have in flight.
const windowPackets = 4;
/** So many bytes of an answer go out before its recipient has confirmed that it wants the rest. */
export const sampleSize = 8 << 10;

/**
 * Cuts one answer into parts that show its progress, and hands them over no faster than the uplink moves them. A room
 * keeps the order of a member's messages, so its edits and its other answers would otherwise wait for the whole.
 */
export class AnswerPace {
  /** The recipient needs no more of it. */
  declined = false;
  readonly #room: Room;
  readonly #to: string;
  readonly #inFlight: { readonly size: number; readonly uploaded: Promise<void> }[] = [];
  readonly #confirmed = deferred();
  readonly #ended = deferred();
  #sent = 0;
  #uploaded = 0;

  constructor(room: Room, to: string) {
    this.#room = room;
    this.#to = to;
  }

  /** Parts double in size, because nothing tells how fast a data channel or the recipient's link is. */
  partSizeAt(offset: number): number {
    const limit = this.#measured ? 2 * this.#room.progress().packetSize : Infinity;
    return Math.min(Math.max(offset, minPartSize), limit, maxPartSize);
  }

  /** Notes a part that the room has taken, and resolves when the next one may follow. */
  async sent(size: number): Promise<void> {
    this.#inFlight.push({ size, uploaded: this.#room.uploaded(this.#to) });
    this.#sent += size;
    if (this.#sent >= sampleSize) await this.#confirmed.promise;
    while (this.#sent - this.#uploaded > this.#window) {
      const oldest = this.#inFlight.shift()!;
      await Promise.race([oldest.uploaded, this.#ended.promise]);
      this.#uploaded += oldest.size;
    }
  }

  /** The recipient wants the rest, or will not say. */
  confirm(): void {
    this.#confirmed.resolve();
  }

  /** Holds back no more parts. */
  end(): void {
    this.confirm();
    this.#ended.resolve();
  }

  // The parts take the socket, and the node is new enough to measure that.
  get #measured(): boolean {
    return this.#room.fanout === "node" && this.#room.progress().roundTrip > 0;
  }

  get #window(): number {
    const limit = this.#measured ? windowPackets * this.#room.progress().packetSize : Infinity;
    // Parts that wait in the room may share a packet, which shows no progress until all of it has arrived.
    return Math.min(Math.max(this.#uploaded, sampleSize), limit);
  }
}
