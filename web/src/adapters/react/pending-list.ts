import type { Untyped } from "../../base/message.ts";
import type { HyrouteError, Restored, Room, RoomLogEntry, Runtime } from "../../index.ts";

/** An append or an erasure that `entries` does not show yet. */
export type PendingChange<Entry = Untyped> = {
  /** For React. */
  readonly key: number;
} & (
  | {
      readonly type: "append";
      /** The entry's ID, which is known a moment after the call. */
      readonly id: string | undefined;
      /** Undefined if an earlier page has appended it in a room with a secret. */
      readonly value: Entry | undefined;
    }
  | { readonly type: "erase"; readonly id: string; readonly value?: undefined }
);

/** An append or an erasure that has failed. */
export type FailedChange<Entry = Untyped> = PendingChange<Entry> & {
  /** The cause. With `maybe`, the change may have been stored anyway. */
  readonly error: HyrouteError;
};

interface Item {
  readonly room: string;
  change: PendingChange;
  stored: boolean;
}

// The node's answer can come before its reader has the change, which stays in the list for up to so many milliseconds.
const lingerTime = 2000;
const maxFailed = 100;

const lists = new WeakMap<Runtime | Room, PendingList>();

/** The list of a runtime, or of a room whose runtime is unknown. It outlasts the components that show it. */
export function pendingListOf(owner: Runtime | Room): PendingList {
  const list = lists.get(owner) ?? new PendingList("restored" in owner ? owner.restored : []);
  lists.set(owner, list);
  return list;
}

/** The changes to logs that are under way or have failed. */
export class PendingList {
  #version = 0;
  #lastKey = 0;
  readonly #items = new Set<Item>();
  #failed: { room: string; change: FailedChange }[] = [];
  readonly #listeners = new Set<() => void>();

  constructor(restored: readonly Restored[]) {
    for (const { room, id, value, erases, outcome } of restored) {
      const key = ++this.#lastKey;
      if (erases) this.#follow(this.#add(erases.room, { key, type: "erase", id: erases.id }), outcome);
      else if (room) this.#follow(this.#add(room, { key, type: "append", id, value }), outcome);
    }
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Differs after each change of the list. */
  readonly version = (): number => this.#version;

  append(room: string, value: unknown, run: (named: (id: string) => void) => Promise<string>): Promise<string> {
    const item = this.#begin(room, { key: ++this.#lastKey, type: "append", id: undefined, value });
    const named = (id: string): void => {
      item.change = { ...item.change, id };
      this.#changed();
    };
    return this.#follow(item, run(named));
  }

  erase(room: string, id: string, run: () => Promise<boolean>): Promise<boolean> {
    return this.#follow(this.#begin(room, { key: ++this.#lastKey, type: "erase", id }), run());
  }

  pending(room: string | undefined, entries: readonly RoomLogEntry[]): PendingChange[] {
    const shows = this.#showsIn(entries);
    return [...this.#items].filter((item) => item.room === room && !shows(item)).map(({ change }) => change);
  }

  failed(room: string | undefined): FailedChange[] {
    return this.#failed.filter((item) => item.room === room).map(({ change }) => change);
  }

  /** Forgets what `entries` shows, so that it does not come back when an entry leaves them. */
  forgetShown(room: string | undefined, entries: readonly RoomLogEntry[]): void {
    const shows = this.#showsIn(entries);
    for (const item of this.#items) if (item.room === room && shows(item)) this.#items.delete(item);
  }

  #showsIn(entries: readonly RoomLogEntry[]): (item: Item) => boolean {
    const ids = new Set<string | undefined>(this.#items.size > 0 ? entries.map(({ id }) => id) : []);
    return ({ change, stored }) => (change.type === "append" ? ids.has(change.id) : stored && !ids.has(change.id));
  }

  #begin(room: string, change: PendingChange): Item {
    this.#failed = this.#failed.filter((item) => item.room !== room);
    return this.#add(room, change);
  }

  #add(room: string, change: PendingChange): Item {
    const item = { room, change, stored: false };
    this.#items.add(item);
    this.#changed();
    return item;
  }

  #follow<T>(item: Item, outcome: Promise<T>): Promise<T> {
    const stored = (): void => {
      item.stored = true;
      this.#changed();
      setTimeout(() => this.#items.delete(item) && this.#changed(), lingerTime);
    };
    outcome.then(stored, (error: HyrouteError) => {
      this.#items.delete(item);
      this.#failed = [...this.#failed, { room: item.room, change: { ...item.change, error } }].slice(-maxFailed);
      this.#changed();
    });
    return outcome;
  }

  #changed(): void {
    this.#version++;
    for (const listener of this.#listeners) listener();
  }
}
