/** A FIFO queue that passes over items whose key is locked, so that items with one key are handled one at a time. */
export class KeyedQueue<T> {
  size = 0;
  readonly #keyOf: (item: T) => unknown;
  #items: T[] = [];
  // By locked key, the items that were passed over. Moving them here keeps `take` from scanning them again.
  readonly #locked = new Map<unknown, T[]>();
  // Items that inherited the lock of their key.
  #unblocked: T[] = [];
  // By paused key, its first item once that has come up. That item holds the key's lock.
  readonly #paused = new Map<unknown, T | undefined>();

  constructor(keyOf: (item: T) => unknown) {
    this.#keyOf = keyOf;
  }

  push(item: T): void {
    this.size++;
    this.#items.push(item);
  }

  /** Removes the next item whose key is free. Call `finish` when it has been handled. */
  take(): T | undefined {
    let item = this.#nextUnlocked();
    while (item && this.#paused.size > 0 && this.#paused.has(this.#keyOf(item))) {
      this.lock(item);
      this.#paused.set(this.#keyOf(item), item);
      item = this.#nextUnlocked();
    }
    if (item) this.size--;
    return item;
  }

  /** Passes over the items with this key until `resume`. */
  pause(key: unknown): void {
    if (!this.#paused.has(key)) this.#paused.set(key, undefined);
  }

  /** Whether an item has another key, which is not paused. */
  hasOthersThan(key: unknown): boolean {
    return this.list().some((item) => this.#keyOf(item) !== key && !this.#paused.has(this.#keyOf(item)));
  }

  resume(key: unknown): void {
    const first = this.#paused.get(key);
    this.#paused.delete(key);
    if (first) this.#unblocked.push(first);
  }

  /** Whether items were passed over because of a taken item's lock. */
  waitsFor(item: T): boolean {
    return !!this.#locked.get(this.#keyOf(item))?.length;
  }

  /** Locks the key of a taken item. Needed only if `take` may be called before the item is finished. */
  lock(item: T): void {
    const key = this.#keyOf(item);
    if (!this.#locked.has(key)) this.#locked.set(key, []);
  }

  finish(item: T): void {
    if (this.#locked.size === 0) return;
    const key = this.#keyOf(item);
    const next = this.#locked.get(key)?.shift();
    if (next) this.#unblocked.push(next);
    else this.#locked.delete(key);
  }

  /** All queued items. */
  list(): T[] {
    const paused = [...this.#paused.values()].filter((item) => item !== undefined);
    return this.#unblocked.concat(paused, ...this.#locked.values(), this.#items);
  }

  clear(): void {
    this.size = 0;
    this.#items = [];
    this.#unblocked = [];
    this.#locked.clear();
    this.#paused.clear();
  }

  #nextUnlocked(): T | undefined {
    let item = this.#unblocked.shift();
    while (!item) {
      const next = this.#items.shift();
      if (!next) return undefined;
      const passed = this.#locked.size > 0 && this.#locked.get(this.#keyOf(next));
      if (passed) passed.push(next);
      else item = next;
    }
    return item;
  }
}
