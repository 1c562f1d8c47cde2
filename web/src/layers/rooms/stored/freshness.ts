// What keeps a node from repeating, reordering or silently dropping the items of a log with a secret
// (docs/internals/room-log-protocol.md, "Secrets"). append-chain.ts is the writer's side.
import type { Bytes } from "../../../base/bytes.ts";
import type { Cursor } from "./cursor.ts";
import type { Envelopes } from "./wire.ts";

/** Writers from this ID on vouch for every hole in their numbers. Those of 0.3.0 have lower ones. stored(0.3.0) */
export const firstChainedWriter = 2 ** 49;
// A writer's key is its ID modulo this, so that no key is an ID.
const keys = 2 ** 48;
const maxInPosition = 32;
const maxPairs = 256;
const maxWriters = 65_536;

interface Mark {
  /** The writer's last entry that the application has. */
  last: number;
  /** The last one that came from the log. A later snapshot contains it. */
  stored: number;
  /** False if a snapshot may contain later entries. */
  exact: boolean;
}

/** Follows each writer's numbers, which its entries authenticate. Without a secret it accepts everything. */
export class Freshness {
  readonly #envelopes: Envelopes;
  #marks = new Map<number, Mark>();
  // The keys for the position, with the latest writer last.
  #recent: number[] = [];
  // A writer without a mark has no earlier entries.
  #complete = false;

  /** Takes the marks out of a cursor that was just parsed. */
  constructor(envelopes: Envelopes, cursor: Cursor) {
    this.#envelopes = envelopes;
    if (!envelopes.sealed) return;
    const { ahead, index } = cursor;
    const label = ahead.get(0);
    // A reader of 0.3.0 passes marks on without updating them. stored(0.3.0)
    const valid = label !== undefined && Math.floor(label / 2) === index;
    this.#complete = index === 0 || (valid && label % 2 === 1);
    for (const [writer, last] of [...ahead]) {
      const isMark = label !== undefined && writer < keys;
      if (isMark) ahead.delete(writer);
      if (!isMark) this.take(writer, last, false);
      else if (valid && writer !== 0 && !this.#marks.has(writer)) this.take(writer, last, true);
    }
  }

  /** Undefined if the entry is unreadable, repeated or overtaken. `missed` says that its predecessor is missing. */
  open(writer: number, number: number, entry: Bytes): { content: Bytes; missed: boolean } | undefined {
    const content = this.isNew(writer, number) ? this.#envelopes.openEntry(writer, number, entry) : undefined;
    if (!content) return undefined;
    const hole = this.holeBefore(writer, number);
    return { content, missed: hole > 0 && hole > this.#envelopes.skippedBefore(writer, number, entry, content) };
  }

  isNew(writer: number, number: number): boolean {
    return number > (this.#marks.get(writer % keys)?.last ?? 0);
  }

  /** How many numbers a new entry must vouch for. */
  holeBefore(writer: number, number: number): number {
    const { last = 0, exact = this.#complete } = this.#marks.get(writer % keys) ?? {};
    return exact && writer >= firstChainedWriter ? number - 1 - last : 0;
  }

  /** Notes that the application gets an entry. */
  take(writer: number, number: number, stored: boolean): void {
    if (!this.#envelopes.sealed) return;
    const key = writer % keys;
    this.#marks.set(key, { last: number, stored: stored ? number : (this.#marks.get(key)?.stored ?? 0), exact: true });
    if (this.#recent.at(-1) !== key)
      this.#recent = [...this.#recent.filter((other) => other !== key), key].slice(-maxInPosition);
    if (this.#marks.size <= maxWriters) return;
    this.#marks = new Map(this.#recent.map((other) => [other, this.#marks.get(other)!]));
    this.#complete = false;
  }

  /** The application has been told of a gap, which may hide the first entries of any writer. */
  skipped(): void {
    this.#complete = false;
  }

  /** Continues from a snapshot's cursor, unless that would take the reader back. */
  restart(reader: Cursor, snapshot: Cursor): boolean {
    if (!this.#envelopes.sealed) return true;
    if (snapshot.index <= reader.index) return false;
    const next = new Freshness(this.#envelopes, snapshot);
    for (const [key, { stored }] of this.#marks) {
      const mark = next.#marks.get(key);
      if (!mark && !next.#complete) next.#marks.set(key, { last: stored, stored, exact: false });
      else if ((mark?.last ?? 0) < stored) return false;
    }
    [this.#marks, this.#recent, this.#complete] = [next.#marks, next.#recent, next.#complete];
    return true;
  }

  /** The cursor's position with the marks of the latest writers, for whoever continues from there. */
  position({ position, index, ahead }: Cursor): string {
    const room = maxPairs - 1 - ahead.size;
    if (!this.#envelopes.sealed || index === 0 || room < 1) return position;
    const listed = this.#recent.slice(-room);
    let text = `${position}.0-${2 * index + Number(this.#complete && listed.length === this.#marks.size)}`;
    for (const key of listed) text += `.${key}-${this.#marks.get(key)!.last}`;
    return text;
  }
}
