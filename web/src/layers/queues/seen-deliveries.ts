import type { Job } from "./delivered.ts";

// The highest credit.
const maxSkipped = 4096;
/** How far the numbers jump when a consumer gives deliveries back. It exceeds those that can be on their way. */
export const numberGap = 2 ** 24;

export type SavedDeliveries = [epoch: number, last: number, ...skipped: number[]];

/** Recognises the deliveries that the node repeats after an outage. */
export class SeenDeliveries {
  // A session may give up on one delivery, and still pass on the next.
  readonly #skipped: Set<number>;
  #epoch: number;
  #last: number;

  constructor([epoch, last, ...skipped]: SavedDeliveries = [0, 0]) {
    this.#epoch = epoch;
    this.#last = last;
    this.#skipped = new Set(skipped);
  }

  /** The `unfinished` deliveries count as new for the next instance. */
  save(unfinished: Iterable<number>): SavedDeliveries {
    return [this.#epoch, this.#last, ...this.#skipped, ...unfinished];
  }

  /** Whether the delivery is new. */
  add({ epoch, delivery }: Job): boolean {
    if (!epoch || delivery <= epoch) return true; // a node that repeats deliveries numbers them from its epoch
    if (epoch !== this.#epoch) {
      this.#epoch = epoch;
      this.#last = epoch;
      this.#skipped.clear();
    }
    if (delivery <= this.#last) return this.#skipped.delete(delivery);
    if (delivery - this.#last > numberGap / 2) this.#last = delivery;
    for (let n = Math.max(this.#last + 1, delivery - maxSkipped); n < delivery; n++) {
      this.#skipped.add(n);
      if (this.#skipped.size > maxSkipped) this.#skipped.delete(this.#skipped.keys().next().value!);
    }
    this.#last = delivery;
    return true;
  }
}
