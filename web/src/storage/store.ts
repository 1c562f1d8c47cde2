import { HyrouteError, messageOf } from "../base/errors.ts";

/** Records to write, by key. `undefined` deletes a record. */
export type Changes = ReadonlyMap<string, Uint8Array | undefined>;

/** Where a runtime keeps its key and sessions (docs/storage.md). */
export interface Store {
  /** Called first. Fails if another runtime uses the store. `warn` reports records that were lost or discarded. */
  open?(warn?: (text: string) => void): void | Promise<void>;
  /** Returns a record, or undefined if there is none. */
  get(key: string): Uint8Array | undefined;
  /** Applies all changes or none. They must be durable before anything that is sent afterwards leaves. */
  write(changes: Changes): void;
  /**
   * Starts a transaction that lasts until the end of the current task and holds back all of the program's output. If a
   * platform has that, one write serves all the messages of a task.
   */
  begin?(): void;
  /** Called when the runtime no longer uses the store. */
  close?(): void;
}

/** @internal */
export function storeError(action: string, cause: unknown): HyrouteError {
  if (cause instanceof HyrouteError) return cause;
  return new HyrouteError("store", `cannot ${action} the store: ${messageOf(cause)}`, { cause });
}
