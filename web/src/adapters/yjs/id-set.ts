import type { Contents } from "./contents.ts";
import { type Clocks, type Range, RangeSet, raise } from "./ranges.ts";

/** Insertions and deletions, in the form in which they are encoded. */
export interface Difference {
  /** At most one range for each client. */
  readonly insertions: Range[];
  readonly deletions: RangeSet;
}

/** The IDs that some updates insert and delete. */
export class IdSet {
  readonly insertions = new RangeSet();
  readonly deletions = new RangeSet();

  constructor(contents?: Contents) {
    if (contents) this.add(contents);
  }

  get contents(): Contents {
    return { insertions: this.insertions.ranges, deletions: this.deletions.ranges };
  }

  add({ insertions, deletions }: Contents): void {
    for (const range of insertions) this.insertions.add(range);
    for (const range of deletions) this.deletions.add(range);
  }

  has({ insertions, deletions }: Contents): boolean {
    return (
      insertions.every((range) => this.insertions.has(range)) && deletions.every((range) => this.deletions.has(range))
    );
  }

  /** What the set lacks of some contents. A range that it has in part may be repeated. */
  lacks(parts: readonly Contents[]): Difference {
    const starts: Clocks = new Map();
    const ends: Clocks = new Map();
    const deletions = new RangeSet();
    for (const part of parts) {
      for (const { client, start, end } of part.insertions) {
        starts.set(client, Math.min(start, starts.get(client) ?? start));
        raise(ends, client, end);
      }
      for (const range of part.deletions) if (!this.deletions.has(range)) deletions.add(range);
    }
    const spans = [...ends].map(([client, end]) => {
      return { client, start: this.insertions.firstMissing(client, starts.get(client)!), end };
    });
    return { insertions: spans.filter(({ start, end }) => start < end), deletions };
  }
}
