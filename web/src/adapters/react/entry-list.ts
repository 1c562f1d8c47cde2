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

// A list that has missed more entries than this starts again from the last ones.
const maxMissed = 2000;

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

  // Tells the entries that retention has removed.
  #isTrimmed: ((entry: RoomLogEntry) => boolean) | undefined;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Reads on from where the list is, until the signal aborts or the membership ends. */
  async follow(log: RoomLog, last: number, signal: AbortSignal): Promise<void> {
    this.update({ error: undefined });
    while (!signal.aborted)
      try {
        const isFarBehind = await this.#read(log, last, signal);
        if (!isFarBehind) return;
        this.#forgetPlace();
      } catch (error) {
        if ((error as HyrouteError).reason !== "log-lost") throw error;
        this.#forgetPlace();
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

  #forgetPlace(): void {
    this.#position = undefined;
    this.#oldest = undefined;
    this.#isTrimmed = undefined;
  }

  /** Resolves with true if it gives up because the log is too far ahead. */
  async #read(log: RoomLog, last: number, signal: AbortSignal): Promise<boolean> {
    const after = this.#position;
    const items: RoomLogItem[] = [];
    let isCurrent = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const show = (): void => {
      clearTimeout(timer);
      timer = undefined;
      if (!signal.aborted) this.#show(items.splice(0), last); // the next reader may have taken the position already
    };
    // React renders between the items of one answer, so what arrives in one task becomes one change.
    const showSoon = (): void => {
      if (isCurrent) timer ??= setTimeout(show);
    };
    const trimmed = (isGone: (entry: RoomLogEntry) => boolean): void => {
      this.#isTrimmed = isGone;
      showSoon();
    };
    try {
      for await (const item of log.read({ ...(after === undefined ? { last } : { after }), signal, trimmed })) {
        if (this.#position !== undefined && log.end - indexOf(item) > Math.max(maxMissed, last)) return true;
        items.push(item);
        isCurrent ||= item.type === "current";
        if (item.type === "current") show();
        else showSoon();
      }
      return false;
    } finally {
      if (timer !== undefined) show();
    }
  }

  #show(items: readonly RoomLogItem[], last: number): void {
    const isFirst = this.#position === undefined;
    const start = isFirst ? this.#takeOldest(items, last) : {};
    this.#position = items.at(-1)?.position ?? this.#position;
    this.update({ ...start, ...this.#apply(isFirst ? [] : this.state.entries, items), loaded: true });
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
    const kept = change.entries.findIndex((entry) => !this.#isTrimmed?.(entry));
    const trimmed = change.entries.splice(0, kept < 0 ? Infinity : kept);
    return hasSnapshot || trimmed.length > 0 ? { ...change, hasOlder: false } : change;
  }
}

function indexOf({ position }: RoomLogItem): number {
  return Number(position.split(".")[1]);
}

type Change = Pick<ListState, "entries" | "gaps"> & Partial<ListState>;
