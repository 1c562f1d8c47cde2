import { concat, fromUtf8, utf8 } from "../base/bytes.ts";
import { HyrouteError } from "../base/errors.ts";
import type { Changes, Store } from "../storage/store.ts";
import type { SqlStorage } from "./platform.ts";
import { attached, platformObject } from "./stand-ins.ts";

// A row holds at most 2 MB.
const partSize = 1024 * 1024;

/** A store in the SQLite database of a Durable Object: `durableObjectStore(this.ctx.storage)`. */
export function durableObjectStore(storage: SqlStorage): Store {
  return new SqlStore(storage);
}

/**
 * Writes return at once. The platform's output gate holds back whatever is sent later until they are durable. Reading
 * creates no table, so an object that has been destroyed stays empty.
 */
export class SqlStore implements Store {
  readonly #storage: SqlStorage;
  // Shared by all stores on this storage.
  readonly #use: { open: boolean };
  readonly #failed: ((cause: unknown) => void) | undefined;

  constructor(storage: SqlStorage, failed?: (cause: unknown) => void) {
    this.#failed = failed;
    try {
      this.#storage = platformObject(storage);
      this.#use = attached(storage, "use", () => ({ open: false }));
      this.#query("SELECT 1");
    } catch (cause) {
      const text = `cannot open the object's SQLite storage; is its class in new_sqlite_classes? ${cause}`;
      throw new HyrouteError("store", text, { cause });
    }
  }

  open(): void {
    if (this.#use.open) throw new Error("another runtime uses it; keep the promise of the first connect");
    this.#use.open = true;
    this.#createTable();
  }

  close(): void {
    this.#use.open = false;
  }

  get(key: string): Uint8Array | undefined {
    const rows = this.#select("SELECT value FROM _hyroute WHERE key = ? ORDER BY part", key);
    const parts = rows.map(({ value }) => new Uint8Array(value as ArrayBuffer));
    return parts.length > 1 ? concat(parts) : parts[0];
  }

  has(key: string): boolean {
    return this.#select("SELECT 1 FROM _hyroute WHERE key = ? AND part = 0", key).length > 0;
  }

  // Any statement that may write opens the implicit transaction and closes the output gate.
  begin(): void {
    this.#select("DELETE FROM _hyroute WHERE 0");
  }

  write(changes: Changes): void {
    try {
      this.#storage.transactionSync(() => {
        // Under a running runtime, a missing table means that its other records are gone, and must fail.
        if (!this.#use.open) this.#createTable();
        for (const [key, value] of changes) this.#put(key, value);
      });
    } catch (cause) {
      this.#failed?.(cause);
      throw cause;
    }
  }

  getJson<T>(key: string): T | undefined {
    const value = this.get(key);
    return value && JSON.parse(fromUtf8(value)!);
  }

  putJson(key: string, value: unknown): void {
    this.write(new Map([[key, utf8(JSON.stringify(value))]]));
  }

  /** Runs an action that empties the database, and puts the records back. */
  preserve<T>(action: () => T): T {
    const keys = this.#select("SELECT key FROM _hyroute WHERE part = 0").map(({ key }) => key as string);
    const records = new Map(keys.map((key) => [key, this.get(key)]));
    const result = action();
    if (records.size === 0) return result;
    this.#createTable();
    this.write(records);
    return result;
  }

  #put(key: string, value: Uint8Array | undefined): void {
    const parts = value ? Math.max(1, Math.ceil(value.length / partSize)) : 0;
    for (let part = 0; part < parts; part++) {
      const bytes = value!.subarray(part * partSize, (part + 1) * partSize);
      this.#query(
        "INSERT INTO _hyroute VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
        key,
        part,
        bytes,
      );
    }
    this.#query("DELETE FROM _hyroute WHERE key = ? AND part >= ?", key, parts);
  }

  #createTable(): void {
    this.#query("CREATE TABLE IF NOT EXISTS _hyroute (key TEXT, part INTEGER, value BLOB, PRIMARY KEY (key, part))");
  }

  #select(statement: string, ...values: unknown[]): Record<string, unknown>[] {
    try {
      return this.#query(statement, ...values);
    } catch (error) {
      if (String(error).includes("no such table")) return [];
      throw error;
    }
  }

  #query(statement: string, ...values: unknown[]): Record<string, unknown>[] {
    return this.#storage.sql.exec(statement, ...values).toArray();
  }
}
