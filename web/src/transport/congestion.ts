// internal/congestion has the same values and steps, with their reasons. Times are in whole ms.
import { slowestRate } from "../base/backlog.ts";

const { min, max, floor } = Math;

export const firstLimit = 48 << 10;
export const memory = 60_000;
export const leastLimit = 1536;
const maxLimit = 16 << 20;
const fastQueue = 100;
const slowQueue = 700;
const longestRoundTrip = 1600;
const maxGrowth = 16;
const maxForeign = 8000;
const maxRenewed = 1200;
const maxRepair = 300;
const rampTrips = 8;
const maxLateRounds = 3;

/** The bytes that were in flight when a mark was sent. */
export interface Sample {
  readonly at: number;
  /** When the first of them was sent. */
  readonly since: number;
  readonly bytes: number;
}

/** Computes how many bytes a sender may have in flight (docs/internals/flow-control.md). */
export class Controller {
  limit = firstLimit;
  /** The shortest round trip, or 0. */
  base = 0;
  #foreign = 0;
  #roundAt = 0;
  #lateRounds = 0;
  #standing = 0;
  #busyFrom = 0;
  #busyUpTo = 0;
  #heardAt = 0;
  #silentFrom = 0;
  #silentUpTo = 0;

  /** The delay without this sender's own queue. */
  get roundTrip(): number {
    return this.base + this.#foreign;
  }

  get #queue(): number {
    return floor(max((slowQueue * firstLimit) / max(4 * this.limit, firstLimit), fastQueue, this.roundTrip / 3));
  }

  /** The link has brought data. */
  heard(now: number): void {
    if (now > this.#heardAt + this.#queue) {
      this.#silentFrom = this.#heardAt;
      this.#silentUpTo = now;
    }
    this.#heardAt = now;
  }

  /** The bytes of a sample have arrived. */
  confirmed(now: number, { at, since, bytes }: Sample): void {
    const took = max(now - at, 1);
    const { base } = this;
    const transport = this.#tcpDelay(now, at, bytes);
    this.heard(now);
    this.base = min(took, base || longestRoundTrip);
    if (this.#lateRounds === 0) this.#standing = floor((this.#queue * 3) / 4) + transport;
    const standing = took > this.roundTrip + this.#standing;
    if (at >= this.#roundAt) {
      this.#foreign -= floor((this.#foreign * min(now - this.#roundAt, memory)) / memory);
      this.#foreign = min(this.#foreign, (this.#foreign >> 1) + took - this.base);
      this.#roundAt = now;
      if (standing) this.#testQueue(bytes, took);
    }
    if (!standing) this.#lateRounds = 0;
    const target = this.roundTrip + this.#queue + (this.#lateRounds < 2 ? transport : 0);
    const active = took - max(this.#silentUpTo - max(this.#silentFrom, at + this.roundTrip), 0);
    if (active > target) {
      this.#renewForeign(bytes, active);
      this.#lower(bytes, active, target);
    } else if (took > target) {
      const atOnce = took <= longestRoundTrip && active <= min(this.base + fastQueue / 2, took / 2);
      if (atOnce && bytes >= this.limit && this.limit >= firstLimit) this.limit = min(2 * this.limit, maxLimit);
    } else if (this.#lateRounds < 2) {
      this.#raise(bytes, took, at - since + Math.abs(took - base), target);
    }
  }

  #tcpDelay(now: number, at: number, bytes: number): number {
    if (bytes < firstLimit / 4) return 0;
    if (at > this.#busyUpTo + this.#queue) this.#busyFrom = at;
    this.#busyUpTo = now;
    if (this.limit >= firstLimit && at <= this.#busyFrom + rampTrips * this.base) return 2 * this.base;
    return this.limit >= 2 * firstLimit ? min(2 * this.base, maxRepair) : 0;
  }

  #raise(bytes: number, took: number, crossing: number, target: number): void {
    const { limit } = this;
    let fits = (bytes * target) / max(crossing, 1);
    if (bytes >= limit) fits = max(fits, (min(bytes, limit + (limit >> 3)) * target) / took);
    const most = bytes * (limit < firstLimit ? 2 : maxGrowth);
    if (bytes >= limit >> 2) this.limit = max(limit, floor(min(fits, most, maxLimit)));
  }

  #lower(bytes: number, took: number, target: number): void {
    if (bytes < min(this.limit, firstLimit) >> 2) return;
    const fits = floor((bytes * (target - (this.#queue >> 1))) / took);
    const unexplained = min(took - floor(bytes / slowestRate), longestRoundTrip);
    this.limit = min(max(fits, min(slowestRate * unexplained, this.limit), leastLimit), maxLimit);
  }

  #renewForeign(bytes: number, took: number): void {
    const excess = took - this.roundTrip - floor(bytes / slowestRate);
    if (excess > 0 && this.#foreign > 0 && this.#foreign < maxRenewed)
      this.#foreign = min(this.#foreign + (excess >> 1), maxRenewed);
  }

  #testQueue(bytes: number, took: number): void {
    this.#lateRounds++;
    if (this.#lateRounds > maxLateRounds) this.#foreign = min(took - this.base, maxForeign);
    else if (this.#lateRounds > 1 && bytes >= this.limit >> 1) this.limit = max((this.limit * 3) >> 2, leastLimit);
  }
}
