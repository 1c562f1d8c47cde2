// Tells the node whose data a snapshot holds, so that it goes on counting against the users who stored it.
import { type Doc, decodeUpdate, type GC, type Item } from "yjs";
import { concat, fromUtf8, utf8 } from "../../base/bytes.ts";
import type { RoomLogItem } from "../../index.ts";
import { sizeOfRanges, sizeOfStructs } from "./log-entries.ts";
import type { Clocks } from "./ranges.ts";

// "pay1", which follows the length of the list at the end of a snapshot. Yjs ignores what follows an update.
const marker = 0x70617931;
// The node spreads smaller amounts, and those of further users, over all who have paid.
const minBytes = 256;
const maxUsers = 200;
// In milliseconds. Counting takes as long as applying, so a document is shown first.
const countingDelay = 100;

/** A user has stored so many bytes of a Yjs client's insertions. */
export type Share = [client: number, user: string, bytes: number];

/** Assigns each Yjs client to the user who has stored the most of its insertions. */
export class Payers {
  readonly #bytes = new Map<number, Map<string, number>>();
  readonly #uncounted: RoomLogItem[] = [];

  constructor(shares: Share[] = []) {
    for (const share of shares) this.#add(...share);
  }

  /** What the constructor takes. */
  get all(): Share[] {
    this.#count();
    return [...this.#bytes].flatMap(([client, users]) => [...users].map((user): Share => [client, ...user]));
  }

  /** Like `addItem`, but it does the work later. */
  addItemLater(item: RoomLogItem): void {
    if (item.type === "entry" && !item.user) return;
    if (this.#uncounted.length === 0) setTimeout(() => this.#count(), countingDelay);
    this.#uncounted.push(item);
  }

  /** Counts an item that is a Yjs update. */
  addItem(item: RoomLogItem): void {
    if (item.type === "snapshot") for (const share of sharesIn(item.value)) this.#add(...share);
    else if (item.type === "entry") this.addUpdate(item.user, item.value);
  }

  addUpdate(user: string | undefined, update: Uint8Array): void {
    if (!user) return;
    const byClient = new Map<number, (Item | GC)[]>();
    for (const struct of decodeUpdate(update).structs) {
      if (!byClient.has(struct.id.client)) byClient.set(struct.id.client, []);
      byClient.get(struct.id.client)!.push(struct as Item | GC);
    }
    for (const [client, structs] of byClient) this.#add(client, user, sizeOfStructs(structs));
  }

  /** By user, the size of a document's insertions up to some clocks. */
  totals(doc: Doc, clocks: Clocks): Record<string, number> {
    const totals = new Map<string, number>();
    for (const [, user, bytes] of this.#shares(doc, clocks)) totals.set(user, (totals.get(user) ?? 0) + bytes);
    return Object.fromEntries([...totals].sort(([, a], [, b]) => b - a).slice(0, maxUsers));
  }

  /** Appends the assignment to a snapshot of the document, for whoever makes the next one. */
  appendTo(snapshot: Uint8Array, doc: Doc, clocks: Clocks): Uint8Array {
    const shares = this.#shares(doc, clocks);
    if (shares.length === 0) return snapshot;
    const [list, end] = [utf8(JSON.stringify(shares)), new DataView(new ArrayBuffer(8))];
    end.setUint32(0, list.length);
    end.setUint32(4, marker);
    return concat([snapshot, list, new Uint8Array(end.buffer)]);
  }

  #count(): void {
    for (const item of this.#uncounted.splice(0)) this.addItem(item);
  }

  #add(client: number, user: string, bytes: number): void {
    const users = this.#bytes.get(client) ?? new Map<string, number>();
    this.#bytes.set(client, users.set(user, (users.get(user) ?? 0) + bytes));
  }

  #shares(doc: Doc, clocks: Clocks): Share[] {
    this.#count();
    return [...this.#bytes].flatMap(([client, users]): Share[] => {
      const [user] = [...users].reduce((most, other) => (other[1] > most[1] ? other : most));
      const bytes = sizeOfRanges(doc, [{ client, start: 0, end: clocks.get(client) ?? 0 }]);
      return bytes < minBytes ? [] : [[client, user, bytes]];
    });
  }
}

function sharesIn(snapshot: Uint8Array): Share[] {
  const [view, end] = [new DataView(snapshot.buffer, snapshot.byteOffset, snapshot.length), snapshot.length - 8];
  if (end < 0 || view.getUint32(end + 4) !== marker) return [];
  try {
    const list: Share[] = JSON.parse(fromUtf8(snapshot.subarray(end - view.getUint32(end), end))!);
    return list.filter(([, user, bytes]) => typeof user === "string" && bytes > 0);
  } catch {
    return [];
  }
}
