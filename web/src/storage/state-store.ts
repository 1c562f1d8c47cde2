// Where `keep` stores a runtime's state: one IndexedDB database per runtime, so that no write waits for another's.
import { type Bytes, concat } from "../base/bytes.ts";
import { Database } from "./database.ts";
import { isStale, type Mark, markStale, readBackup, removeBackup, statePrefix, writeBackup } from "./state-backup.ts";

// Chromium passes values of 64 KiB or more as blobs, and fetches their bytes later, when the page is already gone.
const partSize = 60_000;
const stores = ["states", "turns"];

interface Head extends Mark {
  /** The number of parts. */
  final: number;
}

export interface Saved {
  /** Of the latest run. */
  readonly mark: Mark | undefined;
  /** Undefined unless that run saved its whole state. */
  readonly state: Bytes | undefined;
  readonly tooLarge?: boolean;
}

const nothing: Saved = { mark: undefined, state: undefined };

/** One runtime's saved state. No call rejects: after the first failure, nothing more is read or saved. */
export class StateStore {
  readonly #id: string;
  readonly #failed: (cause: unknown) => void;
  #database: Database | undefined;
  // Whether the next page may find a state that it takes for the latest.
  #holdsState = true;
  #ended = false;

  /** `failed` is called once at most. */
  constructor(id: string, failed: (cause: unknown) => void) {
    this.#id = id;
    this.#failed = failed;
  }

  get working(): boolean {
    return !this.#ended;
  }

  /** Opens the database, and reads it. */
  async open(): Promise<Saved> {
    try {
      this.#database = await Database.open(statePrefix + this.#id, stores);
      this.#database.onLost = (cause) => this.giveUp(cause);
    } catch (cause) {
      this.giveUp(cause);
    }
    return this.read();
  }

  /** Reads the latest state, from the database or its backup. */
  async read(): Promise<Saved> {
    const saved = await this.#attempt((database) => readLatest(database, this.#id));
    if (!saved || this.#ended) return nothing;
    return isStale(this.#id) ? { mark: saved.mark, state: undefined } : saved;
  }

  /** Durably begins a turn, which invalidates all earlier states. */
  async writeTurn(mark: Mark): Promise<void> {
    await this.#attempt((database) => database.write("turns", (turns) => turns.put(mark, this.#id), "strict"));
    if (!this.#ended) markStale(this.#id, false);
  }

  /** Saves a state in one transaction. A failure shows as a session reset on the next page. */
  write(mark: Mark, state: Bytes): void {
    if (this.#ended) return;
    const id = this.#id;
    const head: Head = { ...mark, final: Math.ceil(state.length / partSize) };
    this.#holdsState = true;
    this.#change((states) => {
      states.delete(partsOf(id));
      for (let i = 0; i < head.final; i++) states.put(state.slice(i * partSize, (i + 1) * partSize), [id, i]);
      states.put(head, id);
    });
    writeBackup(id, mark, state);
  }

  /** Frees the space of an invalidated state. */
  remove(): void {
    if (this.#ended) return;
    this.#holdsState = false;
    removeBackup(this.#id);
    this.#change((states) => states.clear());
  }

  /** The runtime goes on from here without saving, so the next page must not resume what was saved before. */
  giveUp(cause: unknown): void {
    if (this.#ended) return;
    if (this.#holdsState) {
      removeBackup(this.#id);
      markStale(this.#id, true);
      // For a page without localStorage. Deleting works on a full disk too.
      this.#change((states) => states.clear());
    }
    this.close();
    this.#failed(cause);
  }

  close(): void {
    this.#ended = true;
    this.#database?.close();
  }

  #change(change: (states: IDBObjectStore) => void): void {
    this.#database?.write("states", change, "relaxed").catch(() => undefined);
  }

  async #attempt<T>(task: (database: Database) => Promise<T>): Promise<T | undefined> {
    try {
      return this.#ended ? undefined : await task(this.#database!);
    } catch (cause) {
      this.giveUp(cause);
      return undefined;
    }
  }
}

/** Deletes the databases of all runtimes. Those that are running stop saving. */
export async function removeStates(): Promise<void> {
  const remove = async (name: string): Promise<void> => {
    // The deletion may have to wait for a frozen page, and this does not.
    await Database.use(name, stores, (database) => database.write("states", (states) => states.clear(), "strict"));
    await Database.delete(name);
  };
  await Promise.all((await Database.names()).filter((name) => name.startsWith(statePrefix)).map(remove));
}

const partsOf = (id: string): IDBKeyRange => IDBKeyRange.bound([id, 0], [id, Infinity]);

async function readLatest(database: Database, id: string): Promise<Saved> {
  const saved = await readDatabase(database, id);
  const backup = readBackup(id);
  if (!backup || backup.mark.turn < (saved.mark?.turn ?? 0)) return saved;
  if (!backup.state && saved.state && saved.mark?.turn === backup.mark.turn) return saved;
  return { ...backup, tooLarge: !backup.state };
}

async function readDatabase(database: Database, id: string): Promise<Saved> {
  const [found, parts, begun] = (await database.read(stores, (states, turns) => [
    states.get(id),
    states.getAll(partsOf(id)),
    turns.get(id),
  ])) as [Head | undefined, Bytes[], Mark | undefined];
  if (begun && begun.turn > (found?.turn ?? 0)) return { mark: begun, state: undefined };
  const whole = found?.final === parts.length && found.final > 0;
  return { mark: found ?? begun, state: whole ? concat(parts) : undefined };
}
