// internal/pacing/meter.go has the same values and steps, with their reasons. Times are in whole ms.
import { slowestRate } from "../base/backlog.ts";
import { Controller, firstLimit, leastLimit, memory, type Sample } from "./congestion.ts";

const shortQueue = 50;
const markPause = 1000;
const maxMarks = 512;

interface Mark extends Sample {
  readonly offset: number;
  /** When the first byte after the previous mark was sent. */
  readonly begun: number;
}

/** Gives the controller of a socket's uplink its samples. It times the bytes with marks, which the node echoes. */
export class Meter {
  readonly controller = new Controller();
  /** When the socket last moved part of a backlog. */
  movedAt = -Infinity;
  readonly #sendMark: (id: number) => void;
  readonly #marks: Mark[] = [];
  #sent = 0;
  #marked = 0;
  #arrived = 0;
  #unmarkedSince = 0;
  #burstFrom = 0;
  #since = 0;
  #lastMark = 0;
  #waitingSince = 0;

  constructor(sendMark: (id: number) => void) {
    this.#sendMark = sendMark;
  }

  /** Whether senders must wait for an echo. */
  get full(): boolean {
    return this.#sent - this.#arrived >= this.controller.limit;
  }

  /** Sends a mark. The limit applies from the first one on, so the node must echo marks. */
  mark(at: number): void {
    const bytes = this.#sent - Math.max(this.#arrived, this.#burstFrom);
    if (this.#marks.length === 0) this.#waitingSince = at;
    this.#marks.push({ at, since: this.#since, bytes, offset: this.#sent, begun: this.#unmarkedSince });
    this.#marked = this.#sent;
    this.#lastMark++;
    this.#sendMark(this.#lastMark);
  }

  /** Counts a message that has been given to the socket. */
  sent(now: number, size: number): void {
    if (this.#lastMark === 0) return;
    const moved = now >= this.#unmarkedSince + Math.floor((this.#sent - this.#marked) / slowestRate);
    if (this.#marks.length === 0 && moved) {
      this.#marked = this.#sent;
      this.#arrived = this.#sent;
    }
    if (this.#marked === this.#sent) this.#unmarkedSince = now;
    if (this.#sent - this.#arrived < this.#markInterval && now > this.#since + shortQueue) {
      this.#burstFrom = this.#sent;
      this.#since = now;
    }
    this.#sent += size;
    this.#markIfDue(now);
  }

  /** The socket has brought a message. */
  heard(now: number): void {
    const [oldest] = this.#marks;
    if (!oldest) return;
    this.controller.heard(now);
    if (this.controller.base > 0 && this.#isLate(now, oldest)) this.movedAt = now;
  }

  /** A mark of the node was echoed. */
  answered(now: number): void {
    if (this.#marks.length === 0 && now > this.#waitingSince + markPause) this.mark(now);
  }

  /** Takes the echo of a mark, which also confirms the earlier ones. */
  echoed(now: number, id: number): void {
    const index = this.#marks.length - 1 - (this.#lastMark - id);
    const mark = this.#marks[index];
    if (!mark) return;
    const wasFull = this.full;
    this.#marks.splice(0, index + 1);
    this.#arrived = mark.offset;
    this.#since = Math.max(this.#since, this.#marks[0]?.begun ?? this.#unmarkedSince);
    this.#waitingSince = now;
    this.controller.confirmed(now, mark);
    if (wasFull || this.#isLate(now, mark)) this.movedAt = now;
    this.#markIfDue(now);
  }

  get #markInterval(): number {
    return Math.min(Math.max(this.controller.limit >> 3, leastLimit), firstLimit);
  }

  #isLate(now: number, { at }: Mark): boolean {
    return now > at + this.controller.base + shortQueue;
  }

  #markIfDue(now: number): void {
    const paused = this.#unmarkedSince > this.#waitingSince + Math.min(markPause * this.#lastMark, memory);
    const retimes = this.#marks.length === 0 && this.controller.roundTrip > shortQueue && paused;
    const due = retimes || this.#sent - this.#marked >= this.#markInterval;
    if (due && this.#marks.length < maxMarks) this.mark(now);
  }
}

/** The time for a meter. */
export function meterTime(): number {
  return Math.floor(performance.now());
}
