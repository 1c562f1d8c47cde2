// Where a plain subscription can continue (docs/internals/positions.md). internal/positions has the same in Go.
import type { Job, Place } from "./delivered.ts";
import type { Grant } from "./lease.ts";

// The gaps stay open for as long as a delayed message waits at the node.
const maxRanges = 4096;

/** Follows what a subscriber has handled. */
export class PlaceTracker {
  /** Unset if the subscription cannot continue. */
  ticket: string | undefined;
  // Of the consumer that sent the latest place.
  #epoch: number | undefined;
  #history = 0;
  #after = 0;
  // The handled positions beyond `after`: sorted, with a gap before each range.
  #ranges: [first: number, last: number][] = [];
  // A message up to this position must not come again, although the ranges may lack it.
  #unsure = 0;

  get place(): Place | undefined {
    const { ticket } = this;
    return ticket && this.#after >= this.#unsure ? { history: this.#history, after: this.#after, ticket } : undefined;
  }

  /** The place in an answer serves only until the handler reaches one in the feed. */
  answered({ epoch, position: [history, after = 0] = [], next: ticket }: Grant): void {
    if (!history) this.ticket = undefined;
    else if (!this.#history) this.#reach(epoch, { history, after, ticket });
  }

  /** Takes the item whose turn has come. Returns whether the handler needs it. */
  begin({ epoch, place, position, revision }: Job): boolean {
    if (place) this.#reach(epoch, place);
    // A consumer that has sent no place makes the earlier one out of date.
    if (epoch !== this.#epoch) this.ticket = undefined;
    if (!position) return !place;
    // What the subscriber has missed must not follow the warning.
    if (revision) this.#unsure = Math.max(this.#unsure, position - 1);
    const range = this.#ranges[this.#countUpTo(position) - 1];
    return position > (range?.[1] ?? this.#after);
  }

  /** Records a delivery that must not come again. */
  handled({ position }: Job): void {
    if (!position) return;
    const ranges = this.#ranges;
    const index = this.#countUpTo(position);
    const previous = ranges[index - 1];
    if (previous?.[1] === position - 1) previous[1] = position;
    else ranges.splice(index, 0, [position, position]);
    this.#advance(0);
    if (ranges.length > maxRanges) this.#unsure = Math.max(this.#unsure, ranges.shift()![1]);
  }

  #reach(epoch: number | undefined, { history, after, ticket }: Place): void {
    if (history !== this.#history) {
      this.#after = 0;
      this.#unsure = 0;
      this.#ranges = [];
    }
    this.#epoch = epoch;
    this.#history = history;
    this.ticket = ticket;
    this.#advance(after);
  }

  #advance(after: number): void {
    const ranges = this.#ranges;
    this.#after = Math.max(this.#after, after);
    while (ranges[0] && ranges[0][0] <= this.#after + 1) this.#after = Math.max(this.#after, ranges.shift()![1]);
  }

  // How many ranges begin at or before a position. That is nearly always all of them.
  #countUpTo(position: number): number {
    let count = this.#ranges.length;
    while (count > 0 && this.#ranges[count - 1]![0] > position) count--;
    return count;
  }
}
