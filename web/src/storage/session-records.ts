// The records of a store (docs/internals/stored-formats.md). They hold snapshots, which a later core migrates.
// A journal of inputs would need the core that wrote it, and a deploy replaces that without notice.
import { type Bytes, concat, fromUtf8, utf8 } from "../base/bytes.ts";
import type { Path } from "../base/lines.ts";
import type { Posted } from "../core/outbox.ts";
import type { KeyRecord } from "./saved-keys.ts";
import { type Former, type Restored, restorePosted } from "./saved-session.ts";
import type { Store } from "./store.ts";

// Format 2 adds messages inside the state record. A state without any is written as format 1.
const latestFormat = 2;
// Small messages share a record, because platforms charge by the row. It stays until the last of them is gone.
const batchBytes = 64 * 1024;
// The batch inside the state record. Messages are numbered from 1, so no other has this name.
const inline = 0;
const entryBytes = 256;
const settledFlag = 1;
const contentFlag = 2;

/** A runtime between two steps of its core. */
export interface SessionState extends Omit<Former, "early"> {
  readonly runtime: string;
  /** The node's domain, unless the runtime URL has only a guess. */
  readonly domain: string | undefined;
  readonly wall: number;
  /** The keys that open peers' frames, if the platform keeps them. */
  readonly keys?: KeyRecord | undefined;
  /** See `Hibernation.save`. */
  readonly resources?: unknown;
}

type StateHeader = Omit<SessionState, "snapshot" | "posted"> & {
  format: number;
  /** The size of the batch between this header and the snapshot. */
  inline?: number;
  messages: [msg: number, batch: number, flags: number, path: Path | null][];
};
type BatchEntry = [msg: number, from: string, to: string, id: number | null, size: number, expires: number];

/** Whether the stored state has unsettled messages. An unreadable one may have. */
export function hasPendingMessages(store: Store): boolean {
  const record = store.get("state");
  try {
    return !!record && split<StateHeader>("state", record)[0].messages.some(([, , flags]) => !(flags & settledFlag));
  } catch {
    return true;
  }
}

/** Reads and writes the state of one runtime. */
export class SessionRecords {
  readonly #store: Store;
  readonly #messages = new Map<number, { expires: number; batch?: number }>();
  #batches = new Set<number>();
  #hasTaken = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** The stored secret key. An empty store gets a new one. */
  seed(): Uint8Array {
    const stored = this.#store.get("key");
    if (stored) return stored;
    if (this.#store.get("state"))
      throw new Error("it has no key; restore it, or pass the seed that it was created with");
    const seed = crypto.getRandomValues(new Uint8Array(32));
    this.#store.write(new Map([["key", seed]]));
    return seed;
  }

  /** Notes the wall-clock deadline of a new message. */
  setExpiry(msg: number, expires: number): void {
    this.#messages.set(msg, { expires });
  }

  expiry(msg: number): number {
    return this.#messages.get(msg)?.expires ?? 0;
  }

  /** Adds the unsettled messages to `restored`. */
  read(restored: Restored[]): SessionState | undefined {
    const record = this.#store.get("state");
    if (!record) return undefined;
    const [header, body] = split<StateHeader>("state", record);
    if (header.format !== 1 && header.format !== latestFormat) {
      throw new Error(
        `it has format ${header.format}, and this version reads 1 to ${latestFormat}; use the version that wrote it`,
      );
    }
    const snapshot = body.subarray(header.inline ?? 0);
    this.#batches = new Set(header.messages.map(([, batch]) => batch).filter((batch) => batch !== inline));
    const stored = new Map([
      ...(header.inline ? decodeBatch("state", body.subarray(0, header.inline)) : []),
      ...[...this.#batches].flatMap((batch) => decodeBatch(`messages/${batch}`, this.#store.get(`messages/${batch}`))),
    ]);
    const posted = new Map<number, Posted>();
    for (const [msg, batch, flags, path] of header.messages) {
      const [[, from, to, id, , expires], content] = stored.get(msg) ?? damaged(`messages/${batch}`);
      const saved = { from, to, id: id ?? undefined, path: path ?? undefined, settled: !!(flags & settledFlag) };
      posted.set(msg, restorePosted(saved, flags & contentFlag ? content : undefined, restored));
      this.#messages.set(msg, batch === inline ? { expires } : { expires, batch });
    }
    return { ...header, snapshot, posted };
  }

  write({ snapshot, posted, ...rest }: SessionState): void {
    const changes = new Map<string, Uint8Array | undefined>();
    for (const msg of this.#messages.keys()) if (!posted.has(msg)) this.#messages.delete(msg);
    const loose = [...posted.values()].filter(({ msg }) => this.#messages.get(msg!)!.batch === undefined);
    const header: StateHeader = { format: 1, ...rest, messages: [] };
    const body = [snapshot];
    if (this.#fitsInline(loose)) {
      body.unshift(this.#encodeBatch(loose));
      header.format = latestFormat;
      header.inline = body[0]!.length;
    } else {
      for (const batch of this.#newBatches(loose)) changes.set(`messages/${batch[0]!.msg}`, this.#encodeBatch(batch));
    }
    const batches = new Set<number>();
    for (const [msg, { settled, content, path = null }] of posted) {
      const batch = this.#messages.get(msg)!.batch ?? inline;
      if (batch !== inline) batches.add(batch);
      header.messages.push([msg, batch, (settled ? settledFlag : 0) | (content ? contentFlag : 0), path]);
    }
    for (const batch of this.#batches) if (!batches.has(batch)) changes.set(`messages/${batch}`, undefined);
    if (this.#hasTaken) changes.set("taken", undefined);
    this.#store.write(changes.set("state", join(header, body)));
    this.#batches = batches;
    this.#hasTaken = false;
  }

  /** The deliveries of the stored snapshot that listeners have finished since. */
  readTaken(): number[] {
    const record = this.#store.get("taken");
    this.#hasTaken = !!record;
    return record ? split<number[]>("taken", record)[0] : [];
  }

  writeTaken(deliveries: number[]): void {
    this.#store.write(new Map([["taken", join(deliveries, [])]]));
    this.#hasTaken = true;
  }

  // A platform with transactions charges for adding and deleting a record, but not for a larger state.
  #fitsInline(messages: Posted[]): boolean {
    if (!this.#store.begin || messages.length === 0) return false;
    return messages.reduce((sum, { size }) => sum + size + entryBytes, 0) <= batchBytes;
  }

  /** Assigns messages to batches, each named after its first message. */
  #newBatches(messages: Posted[]): Posted[][] {
    const batches: Posted[][] = [];
    let room = 0;
    for (const message of messages) {
      if (message.size >= room) {
        batches.push([]);
        room = batchBytes;
      }
      room -= message.size;
      batches.at(-1)!.push(message);
      this.#messages.get(message.msg!)!.batch = batches.at(-1)![0]!.msg!;
    }
    return batches;
  }

  #encodeBatch(batch: Posted[]): Bytes {
    const contents = batch.map(({ content, at, size }) => content?.subarray(at, at + size) ?? new Uint8Array());
    const entries = batch.map(
      ({ msg, from, to, id = null }, i): BatchEntry => [msg!, from, to, id, contents[i]!.length, this.expiry(msg!)],
    );
    return join(entries, contents);
  }
}

function decodeBatch(key: string, record: Uint8Array | undefined): [msg: number, [BatchEntry, Bytes]][] {
  const [entries, body] = split<BatchEntry[]>(key, record ?? damaged(key));
  let end = 0;
  return entries.map((entry) => {
    const [msg, , , , size] = entry;
    end += size;
    return end > body.length ? damaged(key) : [msg, [entry, body.subarray(end - size, end)]];
  });
}

function join(header: unknown, body: Uint8Array[]): Bytes {
  return concat([utf8(`${JSON.stringify(header)}\n`), ...body]);
}

function split<Header>(key: string, record: Uint8Array): [Header, Bytes] {
  // A plain view, because the slice method of a Node.js Buffer does not copy.
  const bytes = new Uint8Array(record.buffer as ArrayBuffer, record.byteOffset, record.length);
  const end = bytes.indexOf(0x0a) + 1;
  try {
    return [JSON.parse(fromUtf8(bytes.subarray(0, end)) ?? ""), bytes.subarray(end)];
  } catch {
    return damaged(key);
  }
}

function damaged(key: string): never {
  throw new Error(`the record ${key} is missing or damaged`);
}
