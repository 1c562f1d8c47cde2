// The pending messages in a store: their contents in batches, and their progress in the headers of the series.
import type { Bytes } from "../base/bytes.ts";
import type { Path } from "../base/lines.ts";
import type { Posted } from "../core/outbox.ts";
import { damaged, decodeRecord, encodeRecord } from "./record.ts";
import type { Writes } from "./record-series.ts";
import { type Restored, restorePosted } from "./saved-session.ts";
import type { Store } from "./store.ts";

// Small messages share a record, because platforms charge by the row. It stays until the last of them is gone.
const batchBytes = 64 * 1024;
// Stands for the batches inside the records of the series. Messages are numbered from 1, so no other has this name.
const inline = 0;
const entryBytes = 256;
const settledFlag = 1;
const contentFlag = 2;

/** The number alone says that the message is gone. */
type Progress = [msg: number, batch?: number, flags?: number, path?: Path | null];
type BatchEntry = [msg: number, from: string, to: string, id: number | null, size: number, expires: number];

interface Entry {
  expires: number;
  /** Undefined until the message is stored. */
  batch: number | undefined;
  /** It was posted since the last write, perhaps again, with another address and deadline. */
  fresh: boolean;
}

/** What a record of the series says of messages. */
export interface MessagesHeader {
  /** The size of the batch between this header and the core's bytes. */
  inline?: number | undefined;
  messages: Progress[];
}

/** Whether a series has unsettled messages. */
export function hasUnsettled(series: [MessagesHeader, Bytes][]): boolean {
  return latestProgress(series).some(([, , flags]) => !(flags! & settledFlag));
}

export class StoredMessages {
  /** The numbers of the stored messages that are unsettled. */
  readonly unsettled = new Set<number>();
  /** The numbers of the stored messages from the runtime to itself. */
  readonly local = new Set<number>();
  readonly #store: Store;
  readonly #messages = new Map<number, Entry>();
  // How many messages each batch with a record of its own still has.
  readonly #batches = new Map<number, number>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Notes the wall-clock deadline of a new message. */
  setExpiry(msg: number, expires: number): void {
    this.#messages.set(msg, { expires, batch: this.#messages.get(msg)?.batch, fresh: true });
  }

  expiry(msg: number): number {
    return this.#messages.get(msg)?.expires ?? 0;
  }

  /** Returns the messages of a series, and adds the unsettled ones to `restored`. */
  read(series: [MessagesHeader, Bytes][], restored: Restored[]): Map<number, Posted> {
    const stored = new Map(
      series.flatMap(([header, body]) => (header.inline ? decodeBatch("state", body.subarray(0, header.inline)) : [])),
    );
    const posted = new Map<number, Posted>();
    for (const [msg, batch, flags, path] of latestProgress(series)) {
      const key = `messages/${batch}`;
      if (batch !== inline && !this.#batches.has(batch!)) {
        for (const [other, entry] of decodeBatch(key, this.#store.get(key))) stored.set(other, entry);
      }
      const [[, from, to, id, , expires], content] = stored.get(msg) ?? damaged(key);
      const saved = { from, to, id: id ?? undefined, path: path ?? undefined, settled: !!(flags! & settledFlag) };
      posted.set(msg, restorePosted(saved, flags! & contentFlag ? content : undefined, restored));
      this.setExpiry(msg, expires);
      this.#assign(msg, batch!);
      this.#note(msg, posted.get(msg));
    }
    return posted;
  }

  /**
   * Returns what the next record of the series needs, and adds other batches to `writes`. Without `changed`, that
   * record begins a new series.
   */
  write(writes: Writes, posted: Map<number, Posted>, changed?: Iterable<number>): [MessagesHeader, Bytes[]] {
    const messages: Progress[] = [];
    const present: Posted[] = [];
    const loose: Posted[] = [];
    for (const msg of changed ?? this.#messages.keys()) {
      const message = posted.get(msg);
      const { batch, fresh } = this.#messages.get(msg) ?? {};
      this.#note(msg, message);
      if (fresh || !message) this.#leaveBatch(writes, batch);
      if (message) {
        present.push(message);
        if (fresh || (batch === inline && !changed)) loose.push(message);
      } else {
        this.#messages.delete(msg);
        if (changed && batch !== undefined) messages.push([msg]);
      }
    }
    const body = this.#storeContents(writes, loose);
    for (const { msg, settled, content, path = null } of present) {
      const flags = (settled ? settledFlag : 0) | (content ? contentFlag : 0);
      messages.push([msg!, this.#messages.get(msg!)!.batch!, flags, path]);
    }
    return [{ inline: body[0]?.length, messages }, body];
  }

  /** Puts messages into batches. Returns the inline one, if there is any. */
  #storeContents(writes: Writes, messages: Posted[]): Bytes[] {
    if (this.#fitsInline(messages)) {
      for (const { msg } of messages) this.#assign(msg!, inline);
      return [this.#encodeBatch(messages)];
    }
    for (const batch of cutIntoBatches(messages)) {
      const name = batch[0]!.msg!;
      for (const { msg } of batch) this.#assign(msg!, name);
      writes.set(`messages/${name}`, this.#encodeBatch(batch));
    }
    return [];
  }

  // A platform with transactions charges for adding and deleting a record, but not for a larger one.
  #fitsInline(messages: Posted[]): boolean {
    if (!this.#store.begin || messages.length === 0) return false;
    return messages.reduce((sum, { size }) => sum + size + entryBytes, 0) <= batchBytes;
  }

  #assign(msg: number, batch: number): void {
    this.#messages.set(msg, { expires: this.expiry(msg), batch, fresh: false });
    if (batch !== inline) this.#batches.set(batch, (this.#batches.get(batch) ?? 0) + 1);
  }

  #leaveBatch(writes: Writes, batch: number | undefined): void {
    if (!batch) return;
    const left = this.#batches.get(batch)! - 1;
    this.#batches.set(batch, left);
    if (left > 0) return;
    this.#batches.delete(batch);
    writes.set(`messages/${batch}`, undefined);
  }

  #note(msg: number, message: Posted | undefined): void {
    if (message && !message.settled) this.unsettled.add(msg);
    else this.unsettled.delete(msg);
    if (message?.path === "local") this.local.add(msg);
    else this.local.delete(msg);
  }

  #encodeBatch(batch: Posted[]): Bytes {
    const contents = batch.map(({ content, at, size }) => content?.subarray(at, at + size) ?? new Uint8Array());
    const entries = batch.map(
      ({ msg, from, to, id = null }, i): BatchEntry => [msg!, from, to, id, contents[i]!.length, this.expiry(msg!)],
    );
    return encodeRecord(entries, contents);
  }
}

/** The messages that remain at the end of a series, in the order of their numbers. */
function latestProgress(series: [MessagesHeader, Bytes][]): Progress[] {
  const latest = new Map(series.flatMap(([{ messages }]) => messages.map((progress) => [progress[0], progress])));
  return [...latest.values()].filter(({ length }) => length > 1).sort(([a], [b]) => a - b);
}

function cutIntoBatches(messages: Posted[]): Posted[][] {
  const batches: Posted[][] = [];
  let room = 0;
  for (const message of messages) {
    if (message.size >= room) {
      batches.push([]);
      room = batchBytes;
    }
    room -= message.size;
    batches.at(-1)!.push(message);
  }
  return batches;
}

function decodeBatch(key: string, record: Uint8Array | undefined): [msg: number, [BatchEntry, Bytes]][] {
  const [entries, body] = decodeRecord<BatchEntry[]>(key, record ?? damaged(key));
  let end = 0;
  return entries.map((entry) => {
    const [msg, , , , size] = entry;
    end += size;
    return end > body.length ? damaged(key) : [msg, [entry, body.subarray(end - size, end)]];
  });
}
