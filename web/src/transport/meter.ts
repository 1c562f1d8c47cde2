// Measures the uplink of a socket (docs/internals/protocol.md, Slow links). internal/pacing/meter.go has the same
// values and steps, with their reasons. Times are in ms, and rates in bytes per ms.
import { slowestRate } from "../base/backlog.ts";

const firstBudget = 8 << 10;
const maxBudget = 16 << 20;
const minBudget = 2 << 10;
const maxGrowth = 8;
const targetQueue = 300;
const shortQueue = 50;
const spareTime = 900;
const spareTrips = 3;
const efficientQueue = 800;
const efficientBudget = 64 << 10;
const floorLifetime = 10_000;
const fastRate = 2 * slowestRate;
const fastLifetime = 60_000;
const longestRoundTrip = 2000;
const markInterval = 150;
const proofLifetime = 1000;
const firstDrainPause = 2000;
const maxDrainPause = 60_000;
const maxMarks = 64;
const minPacketSize = 2 << 10;
const maxPacketSize = 256 << 10;

interface Mark {
  readonly id: number;
  readonly offset: number;
  /** The bytes in flight before it, and since when the link has carried them. */
  readonly ahead: number;
  readonly since: number;
  /** How long the sender took for those bytes. */
  readonly sending: number;
  readonly sentAt: number;
  /** It meets no queue. */
  readonly alone: boolean;
}

/** Limits the bytes in flight to what the link moves soon. It times them with marks, which the node echoes. */
export class Meter {
  /** When the link last moved part of a backlog. */
  movedAt = -Infinity;
  /** Without queues. */
  roundTrip = 0;
  readonly #sendMark: (id: number) => void;
  #rate = slowestRate;
  #budget = firstBudget;
  #validUntil = 0;
  // The highest recent lower bound of the budget.
  #floor = 0;
  #floorAt = 0;
  #fastAt = -Infinity;
  // Unless it is 0, the offset that must arrive before a mark measures the round trip again.
  #drainTo = 0;
  #drainedAt = 0;
  #drainPause = 0;
  // Totals of bytes: sent, followed by a mark, and known to have arrived.
  #sent = 0;
  #marked = 0;
  #arrived = 0;
  #since = 0;
  #sendingSince = 0;
  // The offset at which the budget last expired. Earlier bytes may fill the new one, but are no backlog.
  #staleTo = 0;
  readonly #marks: Mark[] = [];
  #lastMark = 0;
  #markedAt = 0;
  #queuedAt = -Infinity;

  constructor(sendMark: (id: number) => void) {
    this.#sendMark = sendMark;
  }

  /** About what the link moves in a quarter of a second. */
  get packetSize(): number {
    return Math.min(Math.max(Math.floor(this.#rate * 250), minPacketSize), maxPacketSize);
  }

  /** Whether senders must wait for an echo. */
  get full(): boolean {
    return this.#drainTo > 0 || this.#inFlight >= this.#budget;
  }

  /** Sends the first mark, and applies the budget from then on. The node must echo marks. */
  start(now: number): void {
    this.#mark(now, true);
  }

  /** Applies the time that has passed. A budget that expires may leave the link full, which only an echo ends. */
  advance(now: number): void {
    this.#applyTime(now);
    if (this.#lastMark > 0 && this.full) this.#sendDueMarks(now);
  }

  #applyTime(now: number): void {
    if (this.#marks.length > 0) return;
    if (now - this.#since >= this.#inFlight / slowestRate) {
      this.#arrived = this.#sent;
      this.#marked = this.#sent;
      this.#since = now;
      this.#sendingSince = now;
    }
    if (now > this.#validUntil) {
      if (this.#budget > firstBudget) this.#staleTo = this.#sent;
      this.#budget = Math.min(this.#budget, firstBudget);
      this.#rate = slowestRate;
    }
  }

  /** Counts a message that has been given to the socket. */
  sent(now: number, size: number): void {
    if (this.#lastMark === 0) return;
    this.#applyTime(now);
    this.#sent += size;
    this.#sendDueMarks(now);
  }

  /** Takes the echo of a mark, which also confirms the earlier ones. */
  echoed(now: number, id: number): void {
    const index = this.#marks.findIndex((mark) => mark.id === id);
    const mark = this.#marks.splice(0, index + 1)[index];
    if (!mark) return;
    const took = now - mark.sentAt;
    if (mark.alone) {
      this.roundTrip = took;
      this.#drainPause = Math.min(Math.max(2 * this.#drainPause, firstDrainPause, 8 * took), maxDrainPause);
      this.#drainedAt = now;
    }
    this.roundTrip = Math.min(this.roundTrip, took);
    const queued = took - this.roundTrip;
    const wasFull = this.full && (this.#drainTo > 0 || this.#sent - this.#staleTo >= this.#budget);
    if (queued > shortQueue) this.#queuedAt = now;
    if (wasFull || queued > shortQueue) this.movedAt = now;
    this.#arrived = mark.offset;
    this.#since = now;
    this.#sendingSince = this.#inFlight > 0 ? mark.sentAt : now;
    if (!mark.alone) this.#resize(now, mark, queued);
    this.#sendDueMarks(now);
  }

  get #inFlight(): number {
    return this.#sent - this.#arrived;
  }

  #recent(now: number, at: number): boolean {
    return now - at < 2 * (this.roundTrip + targetQueue);
  }

  #sendDueMarks(now: number): void {
    if (this.#drainTo > 0 && this.#arrived >= this.#drainTo) {
      this.#drainTo = 0;
      this.#sendingSince = now;
      this.#mark(now, true);
    }
    if (this.#marks.length < maxMarks && this.#markDue(now)) this.#mark(now, false);
  }

  #markDue(now: number): boolean {
    if (this.#drainTo > 0) return this.#marked < this.#drainTo;
    const busy = this.#recent(now, this.movedAt);
    const pause = 1000 * Math.min(this.#lastMark, 60);
    const doubtsRoundTrip = this.roundTrip > shortQueue && now - this.#markedAt > pause && !busy;
    if (this.#marks.length === 0 && (this.full || doubtsRoundTrip)) return true;
    const interval = busy ? Math.max(this.#rate * markInterval, minBudget / 2) : Infinity;
    return this.#sent - this.#marked >= Math.min(interval, this.#budget / 2);
  }

  #mark(now: number, alone: boolean): void {
    const id = ++this.#lastMark;
    const ahead = this.#inFlight;
    const sending = now - this.#sendingSince;
    this.#marks.push({ id, offset: this.#sent, ahead, since: this.#since, sending, sentAt: now, alone });
    this.#marked = this.#sent;
    this.#markedAt = now;
    this.#sendMark(id);
  }

  #resize(now: number, { ahead, since, sending }: Mark, queued: number): void {
    const sendRate = ahead / Math.max(sending, 1);
    const rate = Math.min(ahead / Math.max(now - since, 1), Math.max(sendRate, this.#rate));
    let span = this.roundTrip + targetQueue;
    if (queued <= targetQueue / 2) span += this.roundTrip;
    if (!this.#recent(now, this.#queuedAt)) span += Math.max(spareTime, spareTrips * this.roundTrip);
    const efficient = Math.min((rate - slowestRate) * efficientQueue, efficientBudget);
    const fits = Math.min(Math.max(rate * span, efficient), maxGrowth * ahead, maxBudget);
    const proven = Math.max(Math.min(rate, fits / targetQueue), slowestRate);
    if (fits >= this.#budget / 2 || queued > targetQueue) this.#validUntil = now + proofLifetime + 2 * this.roundTrip;
    const keeps = queued <= targetQueue;
    const foreign = this.roundTrip + Math.max(queued - ahead / slowestRate, 0);
    const floor = minBudget + slowestRate * Math.min(foreign, longestRoundTrip);
    if (proven >= fastRate) this.#fastAt = now;
    const lasts = now - this.#floorAt <= floorLifetime && now - this.#fastAt <= fastLifetime;
    if (floor >= this.#floor || !lasts) {
      this.#floor = floor;
      this.#floorAt = now;
    }
    this.#budget = Math.max(fits, this.#floor, keeps ? this.#budget : 0);
    this.#rate = Math.max(proven, keeps ? this.#rate : 0);
    const pause = Math.min(this.#drainPause, foreign > this.roundTrip + targetQueue ? 8 * foreign : Infinity);
    if (queued > shortQueue && now - this.#drainedAt > pause && this.#drainTo === 0) {
      this.#drainTo = this.#sent;
      this.#drainedAt = now;
    }
  }
}
