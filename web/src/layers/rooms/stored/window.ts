import { Cursor } from "./cursor.ts";
import { firstChainedWriter } from "./freshness.ts";
import type { RoomLogItem } from "./types.ts";

/** The earliest entry of a writer that the application has. */
interface First {
  readonly number: number;
  /** The writer's entry before it has at least this number. */
  readonly previous: number;
}

/** Where the entries before an item end. */
export interface Boundary {
  readonly run: number;
  readonly index: number;
  /** By writer, for the first item of a window in a log with a secret. */
  readonly firsts?: ReadonlyMap<number, First> | undefined;
}

/** Nothing precedes it. */
export const logStart: Boundary = { run: 0, index: 0 };

/** Has the items whose type and position do not show their boundary. */
export const boundaries = new WeakMap<RoomLogItem, Boundary>();

/** Undefined if the value is no item. */
export function boundaryOf(item: RoomLogItem): Boundary | undefined {
  const cursor = Cursor.parse(item?.position);
  if (!cursor) return undefined;
  const hasNoIndex = item.type === "current" || (item.type === "entry" && !item.stored);
  const index = item.type === "snapshot" ? 0 : Math.max(cursor.index - Number(!hasNoIndex), 0);
  return boundaries.get(item) ?? { run: cursor.run, index };
}

/**
 * The part of a log that a read of the last entries returns. With a secret, it extends the checks of `Freshness` across
 * pages: each writer's entries must lead up to that writer's first in the later pages.
 */
export class Window {
  /** 0 for a reader that does not begin with the last entries. */
  readonly size: number;
  /** Undefined if the window is at the log's end. */
  readonly until: Boundary | undefined;
  /** Of this page and the later ones. Undefined if there is nothing to check. */
  readonly firsts: Map<number, First> | undefined;
  /** The node says that entries precede the window. */
  partial = false;
  /** It begins with a snapshot or a gap. */
  cut = false;
  /** Of its entries so far. */
  count = 0;
  readonly #later: ReadonlyMap<number, First>;
  // By writer: its last number in this page.
  readonly #lasts = new Map<number, number>();

  constructor(size: number, until: Boundary | undefined, sealed: boolean) {
    this.size = size;
    this.until = until;
    this.#later = new Map(until?.firsts);
    this.firsts = sealed && size > 0 ? new Map(this.#later) : undefined;
  }

  /** Whether an entry precedes what the later pages have of its writer. */
  admits(writer: number, number: number): boolean {
    return number < (this.#later.get(writer)?.number ?? Infinity);
  }

  /** Notes an entry, erased or not. `skipped` returns the hole that it vouches for. */
  take(writer: number, number: number, skipped: () => number): void {
    if (!this.firsts) return;
    if (!this.#lasts.has(writer))
      this.firsts.set(writer, { number, previous: writer >= firstChainedWriter ? number - 1 - skipped() : 0 });
    this.#lasts.set(writer, number);
  }

  /** Whether the node has withheld entries that the finished window should have. */
  get lacksEntries(): boolean {
    if (!this.firsts) return false;
    const reachesStart = !this.partial && !this.cut;
    for (const [writer, { previous }] of this.#later)
      if ((this.#lasts.get(writer) ?? (reachesStart ? 0 : previous)) < previous) return true;
    return this.partial && this.count < this.size;
  }
}
