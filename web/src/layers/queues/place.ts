// Where a non-durable subscription can continue (docs/internals/positions.md). internal/positions has the same in Go.
import type { Job, Place } from "./delivered.ts";
import type { Grant } from "./lease.ts";

// The gaps stay open for as long as a delayed message waits at the node. A subscription holds fewer by default.
const maxRanges = 2 ** 17;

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
    if (!ticket || this.#after < this.#unsure) return undefined;
    const handled = this.#ranges.flatMap(([first, last], i, all) => [first - (all[i - 1]?.[1] ?? 0), last - first]);
    return { history: this.#history, after: this.#after, handled, ticket };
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
    this.#add(position, position);
    if (ranges.length > maxRanges) this.#unsure = Math.max(this.#unsure, ranges.shift()![1]);
  }

  #reach(epoch: number | undefined, { history, after, handled = [], ticket }: Place): void {
    if (history !== this.#history) {
      this.#after = 0;
      this.#unsure = 0;
      this.#ranges = [];
    }
    this.#epoch = epoch;
    this.#history = history;
    this.ticket = ticket;
    this.#add(0, after);
    for (let i = 0, last = 0; i < handled.length; i += 2) {
      const first = last + handled[i]!;
      last = first + handled[i + 1]!;
      this.#add(first, last);
    }
  }

  #add(first: number, last: number): void {
    const ranges = this.#ranges;
    let start = this.#countUpTo(first);
    const end = this.#countUpTo(last + 1);
    const previous = ranges[start - 1];
    if (previous && previous[1] >= first - 1) start--;
    const merged: [number, number] =
      start < end ? [Math.min(first, ranges[start]![0]), Math.max(last, ranges[end - 1]![1])] : [first, last];
    ranges.splice(start, end - start, merged);
    if (merged[0] <= this.#after + 1) this.#after = Math.max(this.#after, ranges.shift()![1]);
  }

  // How many ranges begin at or before a position.
  #countUpTo(position: number): number {
    let low = 0;
    for (let high = this.#ranges.length; low < high;) {
      const middle = (low + high) >> 1;
      if (this.#ranges[middle]![0] > position) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
