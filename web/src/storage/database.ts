// Every call to IndexedDB is made here, with a deadline: a browser may never answer.
import { byStorageDeadline } from "../base/deadline.ts";
import { inContentScript, sharedWithSite } from "./content-script.ts";

/** An open IndexedDB database. Its calls reject if they fail or take too long. */
export class Database {
  /** Called when the database is deleted or upgraded elsewhere, or the browser ends the connection. */
  onLost: ((cause: Error) => void) | undefined;
  readonly #connection: IDBDatabase;

  private constructor(connection: IDBDatabase) {
    this.#connection = connection;
    connection.onclose = () => this.onLost?.(new Error("the browser closed the database"));
    connection.onversionchange = () => {
      // An open connection would block the deletion, and with it every later `open` of this origin.
      connection.close();
      this.onLost?.(new Error("the database was deleted or upgraded"));
    };
  }

  /** Opens a database, and creates it with these stores if it does not exist. */
  static async open(name: string, stores: string[]): Promise<Database> {
    if (inContentScript) throw new Error(sharedWithSite);
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => {
      for (const store of stores) request.result.createObjectStore(store);
    };
    const opened = resultOf(request).then((connection) => new Database(connection));
    return byStorageDeadline("IndexedDB", opened, (late) => late.close());
  }

  /** Opens a database for one task only. */
  static async use<T>(name: string, stores: string[], task: (database: Database) => Promise<T>): Promise<T> {
    const database = await Database.open(name, stores);
    try {
      return await task(database);
    } finally {
      database.close();
    }
  }

  /** The names of this origin's databases. */
  static async names(): Promise<string[]> {
    return (await byStorageDeadline("IndexedDB", indexedDB.databases())).map(({ name = "" }) => name);
  }

  /** Resolves also if a frozen page still has the database open. The deletion then follows when that page wakes. */
  static async delete(name: string): Promise<void> {
    const request = indexedDB.deleteDatabase(name);
    const blocked = new Promise((resolve) => Object.assign(request, { onblocked: resolve }));
    await byStorageDeadline("IndexedDB", Promise.race([resultOf(request), blocked]));
  }

  /** Resolves with the results of the requests that `ask` makes, all from one moment. */
  async read(stores: string[], ask: (...stores: IDBObjectStore[]) => IDBRequest[]): Promise<unknown[]> {
    const transaction = this.#connection.transaction(stores);
    const requests = ask(...stores.map((name) => transaction.objectStore(name)));
    await completion(transaction);
    return requests.map((request) => request.result);
  }

  /** Commits within the call, because the page may be gone the next moment. */
  async write(
    store: string,
    change: (store: IDBObjectStore) => void,
    durability: IDBTransactionDurability = "default",
  ): Promise<void> {
    const transaction = this.#connection.transaction(store, "readwrite", { durability });
    try {
      change(transaction.objectStore(store));
    } catch (error) {
      transaction.abort();
      throw error;
    }
    transaction.commit();
    await completion(transaction);
  }

  close(): void {
    this.onLost = undefined;
    this.#connection.close();
  }
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function completion(transaction: IDBTransaction): Promise<void> {
  const ended = new Promise<void>((resolve, reject) => {
    transaction.oncomplete = () => resolve();
    transaction.onabort = () => reject(transaction.error ?? new Error("the transaction was aborted"));
  });
  return byStorageDeadline("IndexedDB", ended);
}
