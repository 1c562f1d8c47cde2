// The messages between room members and the node (docs/internals/room-protocol.md).
import { type Bytes, concat, fromUtf8, utf8 } from "../../base/bytes.ts";
import { parseJson } from "../../base/exact-json.ts";
import { readVarint, varint } from "../../base/frame.ts";
import type { LeaveReason } from "./types.ts";

/** How many bytes a member may fall behind. */
export const maxBacklog = 32 << 20;

/** The size of the largest room in which members send to each other themselves. */
export const maxDirectLimit = 64;

/** The code of the control packets in which members send packets one way. */
export const packetCode = 102;

/** The `after` of copies that may overtake earlier batches. A released receiver ignores such a packet. */
export const earlyCopies = Number.MAX_SAFE_INTEGER;

/** The `target` that tells the node that all batches with a key are unordered. */
export const unorderedTarget = 1;

/** The `epoch` of records that overtake the feed. */
export const earlyEpoch = 0;

const maxDatagram = 1100;

/** How the state of a member with a secret begins. */
export const statePrefix = "hyroute-sealed:";

export function isSealed(state: unknown): state is string {
  return typeof state === "string" && state.startsWith(statePrefix);
}

/** What a member may send, and how. */
export interface Terms {
  readonly readOnly?: boolean;
  /** Messages per second that the node takes, if it has a limit. */
  readonly rate?: number;
  /** This member may not message some of the others itself. */
  readonly viaNode?: boolean;
}

/** The response to a packet. */
export interface Answer {
  /** The highest batch that the receiver has. */
  readonly last: number;
  /** By which the packet arrived. */
  readonly path: string | undefined;
  /** The receiver takes packets one way, and refuses those that it cannot use. */
  readonly oneWay?: boolean;
}

/** Consecutive messages of one sender to the same members. */
export interface Batch {
  readonly seq: number;
  /** The highest member number that the sender knew. Later members do not get the batch. */
  readonly view: number;
  /** A member number, or 0 for all. */
  readonly to: number;
  /** Unless it is empty, a later batch with the same key and `to` supersedes this one. */
  readonly key: string;
  /** Empty in a tombstone, which stands for a batch that the sender no longer has. */
  readonly body: Bytes;
}

/** Batches from a member to another member, or to the node (`target` 0). */
export interface Packet {
  readonly sender: number;
  readonly target: number;
  /** The receiver takes the packet only if it has this batch. */
  readonly after: number;
  readonly batches: readonly Batch[];
}

export interface MemberEvent {
  type: "member";
  number: number;
  /** That of a read-only member has a slash added. */
  id: string;
  address: string;
  user?: string;
  info?: unknown;
  state?: unknown;
  readOnly?: boolean;
  guest?: boolean;
  /** The signed prekey of its runtime, in small rooms. */
  prekey?: string;
}

export interface WelcomeEvent extends Terms {
  type: "welcome";
  number: number;
  user?: string;
  info?: unknown;
  wait?: number;
  /** The number of the feed on the socket, if the node offers one. */
  feed?: number;
  /** The key of that feed, in hex. */
  key?: string;
}

export interface HostEvent {
  /** Of the host, if there is one. */
  number?: number;
  term?: number;
}

export interface CompleteEvent extends HostEvent {
  type: "complete";
  mark?: number;
  /** The member has resumed, but may lack messages. */
  missed?: boolean;
  /** It lacks none, even of members that have not returned. */
  sure?: boolean;
}

export type FeedRecord =
  | MemberEvent
  | WelcomeEvent
  | ({ type: "terms"; info?: unknown } & Terms)
  | { type: "leave"; number: number; reason: LeaveReason; mark?: number }
  | CompleteEvent
  | ({ type: "host" } & HostEvent)
  | { type: "progress"; reached?: number; settled?: number }
  | { type: "flushed" | "ready" | "moved" | "owner" | "ping" }
  | { type: "batch"; sender: number; batch: Batch };

/** Events and batches from the node. */
export interface Feed {
  readonly epoch: number;
  readonly index: number;
  readonly records: readonly FeedRecord[];
}

export function isFor({ to, view }: Batch, member: number): boolean {
  return to === 0 ? member <= view : member === to;
}

/** Identifies the batches of one sender that supersede each other. */
export function slotOf({ to, key }: Batch): string {
  return `${to} ${key}`;
}

export function encodeNumbers(...numbers: number[]): Bytes {
  return Uint8Array.from(numbers.flatMap(varint));
}

function partsOf({ seq, view, to, key, body }: Batch): Bytes[] {
  const name = key ? utf8(key) : [];
  return [Uint8Array.of(...[seq, view, to, name.length].flatMap(varint), ...name, ...varint(body.length)), body];
}

export function encodePacket({ sender, target, after, batches }: Packet): Bytes {
  return concat([encodeNumbers(sender, target, after), ...batches.flatMap(partsOf)]);
}

/** Undefined if the value is not a packet. */
export function readPacket(value: unknown): Packet | undefined {
  return read(value, (reader) => ({
    sender: reader.number(),
    target: reader.number(),
    after: reader.number(),
    batches: reader.batches(),
  }));
}

/** Identifies the datagrams from one member to another, among those between their runtimes. The hash is FNV-1a. */
export function datagramTag(senderId: string, targetId: string, target: number): number {
  return utf8(senderId + targetId + target).reduce((hash, byte) => Math.imul(hash ^ byte, 16777619), 2166136261) >>> 2;
}

/** Packs batches for the member with the number `target`. Without batches, it returns a receipt. */
export function encodeDatagrams(tag: number, target: number, batches: readonly Batch[]): Bytes[] {
  const head = encodeNumbers(tag);
  const datagrams = [head];
  for (const batch of batches) {
    const encoded = concat(partsOf({ ...batch, view: batch.view - target })); // the difference is shorter
    if (datagrams.at(-1)!.length + encoded.length > maxDatagram) datagrams.push(head);
    datagrams.push(concat([datagrams.pop()!, encoded]));
  }
  return datagrams;
}

/** The receiver must add its number to each `view`. Undefined if the datagram is malformed. */
export function readDatagram(datagram: Bytes): { tag: number; batches: Batch[] } | undefined {
  return read(datagram, (reader) => ({ tag: reader.number(), batches: reader.batches() }));
}

/** Undefined if the value is not a feed. */
export function readFeed(value: unknown): Feed | undefined {
  return read(value, (reader) => ({ epoch: reader.number(), index: reader.number(), records: reader.records() }));
}

/** Reads a feed without its head. Undefined if it is malformed. */
export function readRecords(value: Bytes): FeedRecord[] | undefined {
  return read(value, (reader) => reader.records());
}

function read<T>(value: unknown, decode: (reader: Reader) => T): T | undefined {
  try {
    return value instanceof Uint8Array ? decode(new Reader(value as Bytes)) : undefined;
  } catch {
    return undefined;
  }
}

/** Reads fields in turn, and throws if one is cut off. Results share memory with the input. */
export class Reader {
  readonly #bytes: Bytes;
  #at = 0;

  constructor(bytes: Bytes) {
    this.#bytes = bytes;
  }

  get more(): boolean {
    return this.#at < this.#bytes.length;
  }

  number(): number {
    const [value, end] = readVarint(this.#bytes, this.#at) ?? this.#fail();
    this.#at = end;
    return value;
  }

  bytes(size: number): Bytes {
    this.#at += size;
    return this.#at > this.#bytes.length ? this.#fail() : this.#bytes.subarray(this.#at - size, this.#at);
  }

  rest(): Bytes {
    return this.bytes(this.#bytes.length - this.#at);
  }

  text(): string {
    const size = this.number();
    return size === 0 ? "" : (fromUtf8(this.bytes(size)) ?? this.#fail());
  }

  batch(): Batch {
    const [seq, view, to] = [this.number(), this.number(), this.number()];
    return { seq, view, to, key: this.text(), body: this.bytes(this.number()) };
  }

  batches(): Batch[] {
    const batches: Batch[] = [];
    while (this.more) batches.push(this.batch());
    return batches;
  }

  records(): FeedRecord[] {
    const records: FeedRecord[] = [];
    while (this.more) {
      const sender = this.number();
      records.push(sender ? { type: "batch", sender, batch: this.batch() } : (parseJson(this.text()) as FeedRecord));
    }
    return records;
  }

  /** The next message in the body of a batch. */
  message(): { form: number; bytes: Bytes } {
    const head = this.number();
    return { form: head % 4, bytes: this.bytes(Math.floor(head / 4)) };
  }

  /** Counts the messages that are left, and stays where it is. */
  countMessages(): number {
    let count = 0;
    for (let at = this.#at; at < this.#bytes.length; count++) {
      const [head, start] = readVarint(this.#bytes, at) ?? [0, Infinity];
      at = start + Math.floor(head / 4);
    }
    return count;
  }

  #fail(): never {
    this.#at = this.#bytes.length;
    throw new RangeError("malformed room packet");
  }
}

/** Collects the messages of one batch after another. */
export class BodyWriter {
  length = 0;
  #buffer = new Uint8Array();

  add(form: number, bytes: Uint8Array): void {
    const head = varint(bytes.length * 4 + form);
    const end = this.length + head.length + bytes.length;
    if (end > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(end, 2 * this.length));
      larger.set(this.#buffer);
      this.#buffer = larger;
    }
    for (const byte of head) this.#buffer[this.length++] = byte;
    this.#buffer.set(bytes, this.length);
    this.length = end;
  }

  take(): Bytes {
    const body = this.#buffer.slice(0, this.length);
    this.length = 0;
    return body;
  }
}
