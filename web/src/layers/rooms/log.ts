import { utf8 } from "../../base/bytes.ts";
import type { OwnBatch, Sealer } from "./secret.ts";
import { type Batch, BodyWriter, isFor, maxBacklog, slotOf } from "./wire.ts";

// The node cannot split a batch, and writes one of this size straight to the socket of any member.
const batchSize = 6000;
export const packetSize = 200_000;
const batchOverhead = 256;
// A larger value keeps its order, because its copies would delay others.
const maxUnordered = 16 << 10;
// Up to this size, a value and its key fit one IP packet.
const maxDatagramValue = 1000;

/** One member, or with an empty `id` all of them. */
export interface Recipient {
  readonly id: string;
  /** How many batches without a key it was sent. */
  position: number;
}

type Head = Pick<OwnBatch, "view" | "to" | "key" | "counts" | "unordered">;

/** For whom a message is, and how it is delivered. */
export interface Delivery extends Pick<Head, "to" | "key" | "unordered"> {
  /** See `Standing.ownSerial`. */
  serial?: number;
}

/** The batches for a packet, and the last one that was examined. */
export interface Reading {
  batches: OwnBatch[];
  cursor: number;
}

export type SavedLog = [last: number, broadcasts: number, tombstones: Omit<OwnBatch, "body">[]];

/** A member's own batches, kept until all recipients have them so that any route can resend them. */
export class SendLog {
  /** The number of the latest batch. */
  last = 0;
  lastOrdered = 0;
  lastUnordered = 0;
  /** No batch up to this one is left to datagrams. */
  due = 0;
  /** The highest batch that any member has. */
  reached = 0;
  /** The highest batch that was dropped. */
  dropped = 0;
  /** For each value of `to`, the last batch that was dropped. A recipient that lacks it has missed messages. */
  readonly tombstones = new Map<number, OwnBatch>();
  readonly everyone: Recipient = { id: "", position: 0 };
  /** How many messages one batch may have. */
  maxMessages = Infinity;
  /** Messages that no member has yet. */
  unreachedMessages = 0;
  readonly #sealer: Sealer | undefined;
  readonly #batches: OwnBatch[] = [];
  readonly #latest = new Map<string, OwnBatch>();
  readonly #body = new BodyWriter();
  // The latest batch, while it can take more messages.
  #open: (Omit<OwnBatch, "body"> & { messages: number }) | undefined;
  #bytes = 0;
  #unreached = 0;

  constructor(sealer: Sealer | undefined) {
    this.#sealer = sealer;
  }

  /** Bytes that no member has yet. */
  get unreached(): number {
    return this.#unreached + this.#body.length;
  }

  get empty(): boolean {
    return !this.#open && this.#batches.length === 0;
  }

  get hasKeys(): boolean {
    return this.#latest.size > 0;
  }

  /** Messages that some recipient may lack. */
  get messages(): number {
    return this.#batches.reduce((sum, batch) => sum + batch.messages, this.#open?.messages ?? 0);
  }

  /** The batches are saved as if they were dropped, so a recipient that lacks one reports a gap. */
  save(): SavedLog {
    const all = [...this.tombstones.values(), ...this.#batches, ...(this.#open ? [this.#open] : [])];
    const latest = new Map(all.map((batch) => [batch.to, batch]));
    return [this.last, this.everyone.position, [...latest.values()].map(tombstoneOf)];
  }

  restore([last, broadcasts, tombstones]: SavedLog): void {
    this.last = this.lastOrdered = this.due = this.reached = this.dropped = last;
    this.everyone.position = broadcasts;
    for (const batch of tombstones) this.tombstones.set(batch.to, tombstoneOf(batch));
  }

  /** Whether a batch with this `to` is among those that no member has yet. */
  hasUnreached(to: number): boolean {
    return this.#open?.to === to || (this.#batches.findLast((batch) => batch.to === to)?.seq ?? 0) > this.reached;
  }

  add({ view, to, key, counts, unordered }: Head, recipient: Recipient, form: number, bytes: Uint8Array): void {
    let open = this.#open;
    const full = this.#body.length + bytes.length > batchSize;
    const same = open?.view === view && open.to === to && open.recipient === recipient.id;
    if (!open || !same || key || full || open.messages >= this.maxMessages)
      this.#open = open = this.#begin({ view, to, key, counts }, recipient);
    open.messages++;
    this.unreachedMessages++;
    this.#body.add(form, bytes);
    if (unordered && bytes.length <= maxUnordered) {
      this.#open = { ...open, unordered, fitsDatagram: bytes.length + utf8(key).length <= maxDatagramValue };
      this.lastUnordered = this.last;
    } else this.lastOrdered = this.last;
    if (!this.#open!.fitsDatagram) this.due = this.last;
    if (key) this.#seal();
  }

  /** Adds a batch that has only counts. */
  addCheckpoint(view: number, to: number, recipient: Recipient, counts: Uint8Array): void {
    this.#push({ ...this.#begin({ view, to, key: "", counts }, recipient), body: noBytes });
  }

  /** The unordered batches after `cursor` that are for a member, or with 0 for anyone. */
  unorderedAfter(cursor: number, member: number): OwnBatch[] {
    const later = this.#batches.slice(this.#indexAfter(cursor));
    return later.filter((batch) => batch.unordered && (member === 0 || isFor(batch, member)));
  }

  /** One packet's worth of the batches after `cursor` and up to `limit` that are for a member, or with 0 for anyone. */
  read(cursor: number, limit: number, member: number, maxMessages: number, maxSize: number = packetSize): Reading {
    const wanted = (batch: Batch): boolean => batch.seq > cursor && (member === 0 || isFor(batch, member));
    this.#seal();
    const tombstones = cursor < this.dropped ? [...this.tombstones.values()].filter(wanted) : [];
    const batches = tombstones.sort((a, b) => a.seq - b.seq).map((batch) => this.#encrypted(batch));
    for (let i = this.#indexAfter(cursor), size = 0, messages = 0; i < this.#batches.length; i++) {
      const batch = this.#batches[i]!;
      if (batch.seq > limit || size >= maxSize || messages >= maxMessages) return { batches, cursor: batch.seq - 1 };
      if (!wanted(batch)) continue;
      batches.push(batch);
      size += sizeOf(batch);
      messages += batch.messages;
    }
    return { batches, cursor: this.last };
  }

  /** Notes that a member has this batch. */
  reach(seq: number): void {
    if (seq <= this.reached) return;
    if (seq >= this.last) this.#seal();
    const end = this.#indexAfter(seq);
    for (let i = this.#indexAfter(this.reached); i < end; i++) this.#uncount(this.#batches[i]!);
    this.reached = Math.min(seq, this.last);
  }

  /** Drops the batches up to this one. */
  drop(seq: number): void {
    this.reach(seq);
    for (const batch of this.#batches.splice(0, this.#indexAfter(seq))) {
      this.#bytes -= sizeOf(batch);
      this.dropped = batch.seq;
      this.tombstones.set(batch.to, tombstoneOf(batch));
      if (batch.key) this.#latest.delete(slotOf(batch));
    }
  }

  /** Drops what is kept about the recipients that are gone. */
  forget(gone: (to: number) => boolean): void {
    for (const to of this.tombstones.keys()) if (gone(to)) this.tombstones.delete(to);
  }

  #begin({ view, to, key, counts }: Head, recipient: Recipient): Omit<OwnBatch, "body"> {
    this.#seal();
    const position = key ? recipient.position : recipient.position++;
    return { seq: ++this.last, view, to, key, counts, messages: 0, recipient: recipient.id, position };
  }

  #encrypted(batch: OwnBatch): OwnBatch {
    return this.#sealer ? { ...batch, body: this.#sealer.batch(batch) } : batch;
  }

  #seal(): void {
    if (!this.#open) return;
    const batch = { ...this.#open, body: this.#body.take() };
    this.#open = undefined;
    this.#push(batch);
  }

  #push(plain: OwnBatch): void {
    const batch = this.#encrypted(plain);
    if (batch.key) this.#supersede(batch);
    this.#batches.push(batch);
    this.#bytes += sizeOf(batch);
    this.#unreached += sizeOf(batch);
    while (this.#bytes > maxBacklog) this.drop(this.#batches[0]!.seq);
  }

  #supersede(batch: OwnBatch): void {
    const old = this.#latest.get(slotOf(batch));
    this.#latest.set(slotOf(batch), batch);
    if (!old) return;
    this.#batches.splice(this.#indexAfter(old.seq - 1), 1);
    this.#bytes -= sizeOf(old);
    if (old.seq > this.reached) this.#uncount(old);
  }

  #uncount(batch: OwnBatch): void {
    this.#unreached -= sizeOf(batch);
    this.unreachedMessages -= batch.messages;
  }

  #indexAfter(seq: number): number {
    return indexAfter(this.#batches, seq);
  }
}

/** The index of the first batch after the one with this number. */
export function indexAfter(batches: Batch[], seq: number): number {
  let [low, high] = [0, batches.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (batches[middle]!.seq > seq) high = middle;
    else low = middle + 1;
  }
  return low;
}

const noBytes = new Uint8Array();

// The recipient comes first, because findEdits recognises a stored tombstone by it.
function tombstoneOf({ to, ...batch }: Omit<OwnBatch, "body">): OwnBatch {
  return { to, ...batch, key: "", body: noBytes, messages: 0, counts: undefined };
}

export function sizeOf(batch: Batch): number {
  return batch.body.length + batchOverhead;
}
