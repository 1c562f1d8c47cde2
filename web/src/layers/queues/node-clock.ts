import { slept } from "../../base/clock.ts";
import type { Job } from "./delivered.ts";

// The most by which two clocks are assumed to differ in speed.
const drift = 0.0005;
// How far this clock may have drifted before a message near its expiry needs a new reading.
const maxError = 200;

/** Tells the earliest time that it can be at the node, so that no message expires too soon. */
export class NodeClock {
  #reading = 0;
  #readAt = 0;
  #sleptAtReading = 0;
  #epoch: number | undefined;
  // The epoch of the last delivery that asked for a reading.
  #checked: number | undefined;

  /** An answer that was held up on its way does not set the clock back. */
  set({ clock = 0, epoch }: { clock?: number; epoch?: number }, askedAt: number, now: number): void {
    const known = epoch === this.#epoch ? this.earliest(now) : 0;
    this.#reading = Math.min(Math.max(clock, known), clock + now - askedAt);
    this.#readAt = now;
    this.#sleptAtReading = slept;
    this.#epoch = epoch;
  }

  earliest(now: number): number {
    return this.#reading && this.#reading + (now - this.#readAt) * (1 - drift);
  }

  /** Whether only a new answer can tell if a delivery has expired. */
  needsReading({ epoch, expires = 0 }: Job, now: number): boolean {
    if (epoch !== this.#epoch && epoch !== this.#checked) {
      this.#checked = epoch; // it may be from another node
      return true;
    }
    const doubt = 2 * drift * (now - this.#readAt);
    const left = expires - this.earliest(now);
    if (left < 0) return slept !== this.#sleptAtReading; // a step of the wall clock looks like sleep
    return doubt > maxError && left < doubt;
  }
}
