import { type Batch, slotOf } from "./wire.ts";

/** Bounds what is remembered of one sender's copies. Beyond it, values take the reliable route. */
export const maxEarlySlots = 1024;

export type SavedCopies = [used: boolean, newest: [slot: string, seq: number][]];

/** The unordered values of one sender that have overtaken its reliable route. */
export class EarlyCopies {
  /** When one of its datagrams was last confirmed. */
  receiptAt = -Infinity;
  /** One of the copies was taken. */
  used: boolean;
  // By slot, in the order of their arrival.
  readonly #newest: Map<string, number>;

  constructor([used, newest]: SavedCopies = [false, []]) {
    this.used = used;
    this.#newest = new Map(newest);
  }

  save(): SavedCopies {
    return [this.used, [...this.#newest]];
  }

  get full(): boolean {
    return this.#newest.size >= maxEarlySlots;
  }

  isNew(batch: Batch): boolean {
    return batch.seq > (this.#newest.get(slotOf(batch)) ?? 0);
  }

  add(batch: Batch): void {
    this.used = true;
    this.#newest.delete(slotOf(batch));
    this.#newest.set(slotOf(batch), batch.seq);
  }

  /** Frees the slots that the reliable route has passed with this batch. After a gap, it never brings their keys. */
  pass(batch: Batch): void {
    if (this.#newest.get(slotOf(batch))! <= batch.seq) this.#newest.delete(slotOf(batch));
    for (const [slot, seq] of this.#newest) {
      if (seq > batch.seq) return;
      this.#newest.delete(slot);
    }
  }
}
