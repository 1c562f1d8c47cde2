// A node's room and log services in memory, for real members on a fake port. It has no secret, but can repeat, drop,
// reorder and relabel what the members gave it. host/internal/rooms/faulty_node_test.go is the same in Go.
import { type Bytes, concat, fromUtf8, hex, utf8 } from "../../src/base/bytes.ts";
import { varint } from "../../src/base/frame.ts";
import { Rooms } from "../../src/layers/rooms/room.ts";
import { encodeBatch, encodeRequest, sized } from "../../src/layers/rooms/stored/wire.ts";
import type { JoinOptions, Room } from "../../src/layers/rooms/types.ts";
import { type Batch, encodePacket, isFor, Reader, readPacket } from "../../src/layers/rooms/wire.ts";
import { type Action, FakePort, idle } from "./fake-port.ts";
import type { Fields } from "./patterns.ts";

const service = "hyperty://example.com/destinations/rooms";
const joinOptions = { secret: "a secret that only these tests use", directLimit: 0, state: 0 };

/** A seeded generator. */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = Math.imul(seed, 0x9e3779b1) | 1;
  }

  below(limit: number): number {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return Math.floor(((this.#state >>> 0) / 2 ** 32) * limit);
  }

  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)]!;
  }
}

/** An event, or with `batch` a member's batch. */
export type FeedItem = Fields & { batch?: Batch };

interface Listed {
  listing: Fields;
  queue: FeedItem[];
  index: number;
}

export class FaultyNode {
  readonly port = new FakePort((action) => this.uplink(action, () => this.#handle(action)));
  /** Decides when an action reaches the node. */
  uplink = (_: Action, arrive: () => void): void => arrive();
  readonly log = new MemoryLog();
  readonly members = new Map<string, Listed>();
  /** By member ID: changes what a member is about to get. */
  readonly faults = new Map<string, (items: FeedItem[]) => FeedItem[]>();
  /** By member ID: chooses what a member gets as early copies. */
  readonly early = new Map<string, (items: FeedItem[]) => FeedItem[]>();
  readonly rooms = new Rooms(this.port);
  #highest = 0;

  async join(options?: JoinOptions): Promise<Room> {
    let room: Room | undefined;
    const joined = this.rooms.join("r", { ...joinOptions, ...options });
    void joined.then((value) => {
      room = value;
    });
    while (!room) await this.settle();
    await this.port.advance(0);
    return room;
  }

  /** Joins in the same flight as a login. */
  async joinBehindLogin(options: JoinOptions): Promise<Room> {
    Object.assign(this.port.state, { connected: false, opening: true });
    const joined = this.join(options);
    await idle();
    this.port.state.opening = false;
    this.port.tell("up");
    return joined;
  }

  /** Serves the first flight of a join, and yet refuses the login. Resolves with the join's error. */
  async joinBehindRefusal(options: JoinOptions): Promise<unknown> {
    const { port } = this;
    Object.assign(port.state, { connected: false, opening: true });
    port.revoked = true;
    const failure = this.rooms.join("r", { ...joinOptions, ...options }).catch((error) => error);
    await this.settle();
    Object.assign(port.state, { connected: true, opening: false });
    port.revoked = false;
    return failure;
  }

  /** Delivers all feeds. */
  async settle(): Promise<void> {
    await idle();
    for (const [id, member] of this.members) {
      const items = member.queue.splice(0);
      const copies = this.early.get(id)?.(items).map(encodeItem);
      if (copies) this.deliver(service, id, concat([numbers(0, 1), ...copies]));
      const records = (this.faults.get(id)?.(items) ?? items).map(encodeItem);
      if (records.length > 0) this.deliver(service, id, concat([numbers(1, member.index++), ...records]));
    }
    await idle();
  }

  deliver(from: string, to: string, value: Bytes): void {
    const message = { from, to, value, user: undefined, peer: undefined, path: "relay", code: undefined } as const;
    this.port.endpoints.get(to)?.(message, () => {});
  }

  #handle({ fields, value, answer }: Action): void {
    if (fields.request?.endsWith("room-logs")) this.log.handle(value as Bytes, answer!);
    else if (fields.request === service)
      answer!({
        json: value instanceof Uint8Array ? this.#publish(fields.from, value) : this.#do(fields.from, value!),
      });
  }

  #do(id: string, { do: verb, address, state }: Fields): object {
    if (verb === "join") {
      this.#highest += 10;
      const number = this.#highest;
      const others = [...this.members.values()].map(({ listing }) => listing);
      const queue = [{ type: "welcome", number, secrets: true }, ...others, { type: "complete" }, { type: "ready" }];
      this.members.set(id, { listing: { type: "member", number, id, address }, queue, index: 0 });
    }
    const member = this.members.get(id)!;
    if (state) member.listing = { ...member.listing, state };
    if (verb === "leave") this.members.delete(id);
    const event = verb === "leave" ? { type: "leave", number: member.listing.number, reason: "left" } : member.listing;
    for (const other of this.members.values())
      if (other !== member && (state || verb === "leave")) other.queue.push(event);
    return { number: member.listing.number, lease: 4000 };
  }

  #publish(id: string, value: Uint8Array): object {
    const { sender, batches } = readPacket(value)!;
    for (const [other, { listing, queue }] of this.members)
      for (const batch of batches)
        if (other !== id && (this.faults.has(other) || isFor(batch, listing.number))) queue.push({ sender, batch });
    const last = batches.at(-1)!.seq;
    this.members.get(id)!.queue.push({ type: "progress", reached: last, settled: last });
    return { last };
  }
}

export interface StoredEntry {
  writer: number;
  first: number;
  entry: Bytes;
  /** `entry` is the proof of its erasure. */
  erased?: boolean;
}

export interface StoredSnapshot {
  index: number;
  data: Bytes;
}

/** The answer to a read. */
export interface Page {
  index: number;
  entries: StoredEntry[];
  marks: [number, number][];
  snapshot?: StoredSnapshot | undefined;
}

export class MemoryLog {
  id = 2;
  entries: StoredEntry[] = [];
  snapshot: StoredSnapshot | undefined;
  /** All that it was ever given. */
  readonly seen = { entries: [] as StoredEntry[], snapshots: [] as StoredSnapshot[] };
  /** Reads that follow the log, and that the test answers. */
  readonly reads: ((change: (page: Page) => Page) => void)[] = [];
  /** If set, the log serves finds, erasures and reads from the end, with the entries that this returns. */
  history: ((entries: StoredEntry[]) => StoredEntry[]) | undefined;
  holdsReads = false;
  full = false;
  // The index at which each run ended.
  readonly #runs = [0, Infinity];

  /** Keeps only so many entries, as a restored backup does. With none, it is another log. */
  cut(length: number): void {
    this.entries = this.entries.slice(0, length);
    if (length === 0) this.id++;
    if (length < (this.snapshot?.index ?? 0)) this.snapshot = undefined;
    for (const [run, end] of this.#runs.entries()) this.#runs[run] = length === 0 ? -1 : Math.min(end, length);
    this.#runs.push(Infinity);
  }

  handle(request: Bytes, answer: (step: Fields) => void): void {
    const end = request.indexOf(10);
    const [q, payload] = [JSON.parse(fromUtf8(request.subarray(0, end))!), request.subarray(end + 1)];
    const respond = (change = (page: Page): Page => page): void => {
      const lost = q.run && q.index > this.#runs[q.run]!;
      const reason = lost ? "log-lost" : q.do === "append" && this.full ? "log-full" : undefined;
      if (reason) answer({ status: 410, json: { reason, text: reason } });
      else answer({ body: [{ hex: hex(this.#answer(q, payload, change)) }] });
    };
    if (q.do === "read" && this.holdsReads) this.reads.push(respond);
    else respond();
  }

  #answer(q: Fields, payload: Bytes, change: (page: Page) => Page): Bytes {
    const info = { id: this.id, durable: true, maxBytes: 1 << 20, snapshotBytes: 0 };
    const run = this.#runs.length - 1;
    if (this.history && q.do !== "append") {
      const { records, ...head } = this.#answerFromHistory(q, payload, this.history([...this.entries]));
      const encoded = records.flatMap((record) => [numbers(Number(!!record.erased), 0), encodeEntry(record)]);
      return encodeRequest({ info, run, ...head }, concat(encoded));
    }
    if (q.do === "read") {
      const { tail } = q;
      const { index, entries, marks, snapshot } = change(this.#page(q.index ?? 0, tail));
      info.snapshotBytes = snapshot?.data.length ?? 0;
      const head = { info, run, index, end: Math.max(this.entries.length, index + entries.length), marks };
      const batches = entries.flatMap((entry) => [numbers(0, 0), encodeEntry(entry)]);
      if (!snapshot) return encodeRequest(head, concat(batches));
      const parts = [snapshot.data, ...(tail ? batches : [])];
      return encodeRequest({ ...head, snapshot: 1, index: snapshot.index }, concat(parts));
    }
    if (q.do === "snapshot") {
      this.snapshot = { index: q.index, data: payload };
      this.seen.snapshots.push(this.snapshot);
    }
    for (let reader = new Reader(payload), first = q.first; q.do === "append" && reader.more; first++) {
      const entry = { writer: q.writer, first, entry: reader.bytes(reader.number()) };
      for (const list of [this.entries, this.seen.entries]) list.push(entry);
    }
    const position = q.do === "append" && { run, index: this.entries.length };
    return encodeRequest({ info, offset: q.size, ...position }, new Uint8Array());
  }

  #answerFromHistory(q: Fields, payload: Bytes, all: StoredEntry[]): Fields & { records: StoredEntry[] } {
    const named = all.filter(({ writer, first }) => writer === q.writer && first === q.first);
    if (q.do === "erase") Object.assign(named[0]!, { entry: payload, erased: true });
    if (q.do !== "read") return { records: q.do === "find" ? named : [], erased: 1 };
    const end = q.run ? q.index : all.length;
    let index = end;
    for (let wanted = q.last; index > 0 && wanted > 0; index--) if (!all[index - 1]!.erased) wanted--;
    return { records: all.slice(index, end), index, end, partial: index > 0 };
  }

  #page(asked: number, tail: boolean): Page {
    const marks = [...new Map(this.entries.map(({ writer, first }) => [writer, first]))];
    const snapshot = asked < (this.snapshot?.index ?? 0) ? this.snapshot : undefined;
    const index = snapshot && tail ? snapshot.index : asked;
    return { index, entries: this.entries.slice(index, index + 4), marks, snapshot };
  }
}

export function encodeEntry({ writer, first, entry }: StoredEntry): Bytes {
  return encodeBatch({ writer, first, user: undefined, entries: [entry] });
}

function numbers(...values: number[]): Bytes {
  return Uint8Array.from(values.flatMap(varint));
}

function encodeItem(item: FeedItem): Bytes {
  if (!item.batch) return concat([numbers(0), sized([utf8(JSON.stringify(item))])]);
  const head = numbers(0, 0, 0).length;
  return concat([
    numbers(item.sender),
    encodePacket({ sender: 0, target: 0, after: 0, batches: [item.batch] }).slice(head),
  ]);
}
