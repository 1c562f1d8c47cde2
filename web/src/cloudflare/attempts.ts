import { PermanentError } from "../base/permanent-error.ts";

// An eviction is no fault of the message, and several can follow each other in a deploy.
const maxRuns = 5;
// A reset undoes all since the last commit. So many deliveries after one get a commit each, which finds its cause.
const watchedDeliveries = 64;

/** The latest delivery whose handler has begun, and how often it has. */
export type Begun = [delivery: number, runs: number];

/** Counts the runs of a subscriber's handler across resets. The node sees them all as one delivery. */
export class Attempts {
  begun: Begun | undefined;
  readonly #commit: () => Promise<void>;
  #watched: number;

  constructor(begun: Begun | undefined, interrupted: boolean, commit: () => Promise<void>) {
    this.begun = begun;
    this.#watched = interrupted ? watchedDeliveries : 0;
    this.#commit = commit;
  }

  /** See `Slot.begin`. */
  begin(delivery: number): Promise<void> | undefined {
    const runs = this.begun?.[0] === delivery ? this.begun[1] : 0;
    if (runs >= maxRuns) throw new PermanentError(`the object was reset ${runs} times while it handled this message`);
    this.begun = [delivery, runs + 1];
    return this.#watched-- > 0 ? this.#commit() : undefined;
  }
}
