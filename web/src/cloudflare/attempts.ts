import { PermanentError } from "../base/permanent-error.ts";

// An eviction is no fault of the message, and several can follow each other in a deploy.
const maxRuns = 5;
// A reset undoes all since the last commit. So many deliveries after one get a commit each, which finds its cause.
const watchedDeliveries = 64;

/** The latest deliveries whose handlers have begun, and how often they have. */
export type Begun = [delivery: number, runs: number][];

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
  begin(delivery: number, running: ReadonlySet<number>): Promise<void> | undefined {
    const runs = this.begun?.find(([begun]) => begun === delivery)?.[1] ?? 0;
    if (runs >= maxRuns) throw new PermanentError(`the object was reset ${runs} times while it handled this message`);
    // Those with a higher number began before a reset, and have yet to begin again.
    const others = this.begun?.filter(([begun]) => begun > delivery || (begun < delivery && running.has(begun)));
    this.begun = [...(others ?? []), [delivery, runs + 1]];
    return this.#watched-- > 0 ? this.#commit() : undefined;
  }
}
