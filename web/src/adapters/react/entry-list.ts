import type { HyrouteError, RoomLog, RoomLogEntry, RoomLogItem } from "../../index.ts";

/** What a component shows of a log. Each change makes a new object. */
export interface ListState {
  readonly entries: readonly RoomLogEntry[];
  readonly hasOlder: boolean;
  readonly gaps: number;
  readonly loaded: boolean;
  readonly error: HyrouteError | undefined;
}

export const emptyList: ListState = { entries: [], hasOlder: false, gaps: 0, loaded: false, error: undefined };

/** Keeps a log's latest entries, and the older pages that were asked for. It outlasts the log object that it reads. */
export class EntryList {
  state = emptyList;
  readonly #listeners = new Set<() => void>();
  // Of the last item that was applied.
  #position: string | undefined;
  // Leads to the next older page. It changes whenever a page in flight no longer fits.
  #oldest: RoomLogItem | undefined;
  #loading: Promise<void> | undefined;
  // What was erased while a page was in flight, which may still have it.
  readonly #erased = new Set<string>();

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Reads on from where the list is, until the signal aborts or the membership ends. */
  async follow(log: RoomLog, last: number, signal: AbortSignal): Promise<void> {
    this.update({ error: undefined });
    while (!signal.aborted)
      try {
        return await this.#read(log, last, signal);
      } catch (error) {
        if ((error as HyrouteError).reason !== "log-lost") throw error;
        this.#position = undefined;
        this.#oldest = undefined;
        this.update(emptyList);
      }
  }

  /** Adds the page before the oldest entry. Calls that overlap share one page. */
  loadOlder(log: RoomLog, last: number): Promise<void> {
    this.#loading ??= this.#readOlder(log, last).finally(() => {
      this.#loading = undefined;
      this.#erased.clear();
    });
    return this.#loading;
  }

  update(change: Partial<ListState>): void {
    this.state = { ...this.state, ...change };
    for (const listener of this.#listeners) listener();
  }

  async #read(log: RoomLog, last: number, signal: AbortSignal): Promise<void> {
    const after = this.#position;
    const items: RoomLogItem[] = [];
    let isCurrent = false;
    for await (const item of log.read(after === undefined ? { last, signal } : { after, signal })) {
      items.push(item);
      isCurrent ||= item.type === "current";
      if (!isCurrent) continue; // what was stored is one change
      const start = this.#position === undefined ? this.#takeOldest(items, last) : {};
      this.#position = item.position;
      this.update({ ...start, ...this.#apply(this.state.entries, items.splice(0)), loaded: true });
    }
  }

  async #readOlder(log: RoomLog, last: number): Promise<void> {
    const before = this.#oldest;
    if (!before || !this.state.hasOlder) return;
    const items: RoomLogItem[] = [];
    for await (const item of log.read({ last, before })) items.push(item);
    if (this.#oldest !== before) return;
    const page = this.#apply([], items);
    const older = page.entries.filter(({ id }) => !this.#erased.has(id));
    this.update({ ...this.#takeOldest(items, last), ...page, entries: [...older, ...this.state.entries] });
  }

  #takeOldest(page: readonly RoomLogItem[], last: number): Pick<ListState, "hasOlder"> {
    this.#oldest = page[0];
    return { hasOlder: page.filter(({ type }) => type === "entry" || type === "gap").length >= last };
  }

  #apply(earlier: readonly RoomLogEntry[], items: readonly RoomLogItem[]): Change {
    const change = { entries: [...earlier], gaps: this.state.gaps };
    const erased = new Set<string>();
    let hasSnapshot = false;
    for (const item of items) {
      if (item.type === "entry") change.entries.push(item);
      if (item.type === "gap") change.gaps++;
      if ((item.type === "erased" || item.type === "gap") && item.id) erased.add(item.id);
      if (item.type !== "snapshot") continue;
      change.entries = [];
      hasSnapshot = true;
      this.#oldest = item;
    }
    if (erased.size > 0) change.entries = change.entries.filter(({ id }) => !erased.has(id));
    if (this.#loading) for (const id of erased) this.#erased.add(id);
    return hasSnapshot ? { ...change, hasOlder: false } : change;
  }
}

type Change = Pick<ListState, "entries" | "gaps"> & Partial<ListState>;
