import type { Batch } from "./wire.ts";

export type SavedTerm = [
  unused: boolean, // stored(0.9.0)
  number: number,
  serial: number,
  first: number,
  latest: number,
  answered: number,
];

/** The host that the node has last named. It sends with an odd `view` (docs/internals/room-protocol.md#the-host). */
export class HostTerm {
  /** The host's member number, or 0. */
  number = 0;
  /** Counts the changes of that. */
  serial = 0;
  /** The serial under which this member has last sent as the host. */
  acted = 0;
  #first = 0;
  #latest = 0;
  #answered = 0;

  /** An answer has shown a term that the feed has yet to bring. */
  get outdated(): boolean {
    return this.#answered > this.#latest;
  }

  save(): SavedTerm {
    return [true, this.number, this.serial, this.#first, this.#latest, this.#answered];
  }

  restore(saved: SavedTerm): void {
    [, this.number, this.serial, this.#first, this.#latest, this.#answered] = saved;
  }

  welcome(): void {
    this.#answered = 0;
  }

  answered(term = 0): void {
    this.#answered = Math.max(this.#answered, term);
  }

  /** The messages of a host that stays through a restart remain valid. */
  begin(number: number, term: number): void {
    this.#latest = term;
    if (number === this.number) return;
    this.number = number;
    this.#first = term;
    this.serial++;
  }

  /** The serial if the host has sent the batch in its term, or else 0. */
  serialOf(sender: number, { view }: Batch): number {
    return sender === this.number && view % 2 === 1 && view > this.#first ? this.serial : 0;
  }

  /** Whether a batch may have overtaken the news that its sender is the host. */
  isEarly(sender: number, { view }: Batch, ownView: number): boolean {
    return sender !== this.number && view % 2 === 1 && view > ownView;
  }
}
