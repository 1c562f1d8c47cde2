import { isPromise } from "../../base/async.ts";
import { report } from "../../base/report.ts";

interface Entry {
  /** Set once the result is there. */
  run: (() => void) | undefined;
  hurry: (() => void) | undefined;
}

/** Uses results in the order in which they were added, though they are computed in parallel. */
export class OrderedQueue {
  #entries: Entry[] = [];

  get empty(): boolean {
    return this.#entries.length === 0;
  }

  /** Calls `action` after all that was added before: at once, if that is done. */
  add(action: () => void): void {
    if (this.empty) action();
    else this.#entries.push({ run: action, hurry: undefined });
  }

  /** As `add`, with a result that may be a promise, which must not reject. `now` computes it without waiting. */
  addResult<T>(result: T | Promise<T>, use: (value: T) => void, now?: () => T): void {
    if (!isPromise(result)) {
      this.add(() => use(result));
      return;
    }
    const finish = (value: T): void => {
      entry.run = () => use(value);
      this.#drain();
    };
    const entry: Entry = { run: undefined, hurry: now && (() => finish(now())) };
    this.#entries.push(entry);
    void result.then(finish);
  }

  /** Stops waiting for the results that can be computed at once. */
  hurry(): void {
    for (const entry of [...this.#entries]) if (!entry.run) entry.hurry?.();
  }

  clear(): void {
    this.#entries = [];
  }

  #drain(): void {
    while (this.#entries[0]?.run) {
      try {
        this.#entries.shift()!.run!();
      } catch (cause) {
        report(cause);
      }
    }
  }
}
