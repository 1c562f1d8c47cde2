import type { Bytes } from "../../base/bytes.ts";
import { cutIntoPieces } from "./pieces.ts";

// p2p/internal/parallel has the same values. Times are in ms.
const queueDelay = 100; // how long a piece may wait in a connection's own buffer
const minWindow = 2; // pieces
const lateFactor = 2;
const staleAfter = 3000; // the session has repeated the frame by then
const highMark = 16; // queued pieces
const lowMark = 8;

interface Piece {
  readonly bytes: Bytes;
  readonly createdAt: number;
  arrived: boolean;
}

interface Sent {
  readonly piece: Piece;
  readonly sentAt: number;
  /** The piece was queued again, for another connection. */
  repeated: boolean;
}

/** The pieces in flight on one connection. Their number is limited to what the connection delivered lately. */
export class SendWindow {
  readonly unacknowledged: Sent[] = [];
  readonly #write: (bytes: Bytes) => void;
  readonly #ackTimes: number[] = [];
  #ackedAt = 0;
  #minRoundTrip: number;

  constructor(write: (bytes: Bytes) => void, roundTrip: number) {
    this.#write = write;
    this.#minRoundTrip = roundTrip;
  }

  /** The used share of the window. From 1 on, the connection takes no piece. */
  load(now: number): number {
    if (this.isStalled(now)) return 1;
    while (this.#ackTimes[0]! < now - this.#period) this.#ackTimes.shift();
    return this.unacknowledged.length / (minWindow + this.#ackTimes.length);
  }

  /** Whether the connection has delivered nothing for too long, as while it repairs a loss or after it died. */
  isStalled(now: number): boolean {
    const oldest = this.unacknowledged[0];
    return !!oldest && now > Math.max(oldest.sentAt, this.#ackedAt) + lateFactor * this.#period;
  }

  send(piece: Piece, now: number): void {
    this.unacknowledged.push({ piece, sentAt: now, repeated: false });
    this.#write(piece.bytes);
  }

  /** Takes the acknowledgement of the oldest piece. Returns its size, or 0 if a copy arrived before. */
  acknowledged(now: number): number {
    const sent = this.unacknowledged.shift();
    if (!sent) return 0;
    const size = sent.piece.arrived ? 0 : sent.piece.bytes.length;
    sent.piece.arrived = true;
    this.#minRoundTrip = Math.min(this.#minRoundTrip, now - sent.sentAt);
    this.#ackTimes.push(now);
    this.#ackedAt = now;
    return size;
  }

  get #period(): number {
    return this.#minRoundTrip + queueDelay;
  }
}

/** Gives each piece to the connection with the most room, and gives the pieces of a stalled one to the others. */
export class Scheduler {
  /** Whether so many pieces are queued that the sender should wait. */
  full = false;
  /** Set while the connections close. Old pieces are then kept, because no session repeats their frames. */
  closing = false;
  readonly #windows = new Set<SendWindow>();
  readonly #queue: Piece[] = [];
  #frameNumber = 0;

  /** Whether every piece has been acknowledged or dropped. */
  get idle(): boolean {
    const inFlight = [...this.#windows].flatMap((window) => window.unacknowledged.map(({ piece }) => piece));
    return [...this.#queue, ...inFlight].every(({ arrived }) => arrived);
  }

  add(window: SendWindow): void {
    this.#windows.add(window);
  }

  /** Stops using a connection. Its pieces in flight are sent again. */
  remove(window: SendWindow): void {
    this.#windows.delete(window);
    this.#repeat(window);
  }

  /** Queues a frame. `flush` sends it. */
  push(frame: Bytes, now: number): void {
    for (const bytes of cutIntoPieces(frame, this.#frameNumber++)) {
      this.#queue.push({ bytes, createdAt: now, arrived: false });
    }
  }

  /** Sends as many queued pieces as the connections have room for. */
  flush(now: number): void {
    for (const window of this.#windows) if (window.isStalled(now)) this.#repeat(window);
    while (this.#queue.length > 0) {
      const piece = this.#queue[0]!;
      const needed = !piece.arrived && (this.closing || now < piece.createdAt + staleAfter);
      const window = needed ? this.#leastLoaded(now) : undefined;
      if (needed && !window) break;
      this.#queue.shift();
      window?.send(piece, now);
    }
    this.full = this.#queue.length > (this.full ? lowMark : highMark);
  }

  #repeat(window: SendWindow): void {
    const fresh = window.unacknowledged.filter(({ repeated }) => !repeated);
    for (const sent of fresh) sent.repeated = true;
    this.#queue.unshift(...fresh.map(({ piece }) => piece));
  }

  #leastLoaded(now: number): SendWindow | undefined {
    let best: SendWindow | undefined;
    let least = 1;
    for (const window of this.#windows) {
      const load = window.load(now);
      if (load >= least) continue;
      best = window;
      least = load;
    }
    return best;
  }
}
