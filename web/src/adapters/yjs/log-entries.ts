// Entries and snapshots of a stored document are Yjs updates in format 1.
import { ContentDeleted, type Doc, encodeStateAsUpdate, findIndexSS, type GC, type Item, UpdateEncoderV1 } from "yjs";
import { messageOf } from "../../base/errors.ts";
import type { RoomLogItem } from "../../index.ts";
import type { Difference } from "./id-set.ts";
import { applyUpdate, contentKinds, isItem } from "./library.ts";
import { type Clocks, type Range, RangeSet } from "./ranges.ts";

const entrySize = 1024 * 1024;

export const emptyUpdate: Uint8Array = Uint8Array.of(0, 0);

/** Applies an entry or a snapshot. If that is not possible, it returns why. */
export function applyItem(doc: Doc, item: RoomLogItem): string | undefined {
  if (item.type === "current") return undefined;
  if (item.type === "gap") return "a part is missing or cannot be decoded";
  try {
    if (!(item.value instanceof Uint8Array)) throw new Error("it is not binary");
    applyUpdate(doc, item.value);
    return undefined;
  } catch (cause) {
    return `${item.type === "entry" ? "an entry" : "the snapshot"} is no Yjs update (${messageOf(cause)})`;
  }
}

/** Whether an entry deletes anything. An update ends with its deletions, or with their count if that is 0. */
export function hasDeletions(update: Uint8Array): boolean {
  return update.at(-1) !== 0;
}

/** Whether the loss of this item may be that of the whole document. A gap at the front can stand for the snapshot. */
export function isEssential({ type }: RoomLogItem, isFirst: boolean): boolean {
  return type === "snapshot" || (type === "gap" && isFirst);
}

/** Says whether the content of a deleted item is stored. */
export type History = (item: Item) => boolean;

/**
 * The history that a document asks for, in items of less than so many bytes. What only an `UndoManager` keeps is not
 * part of it, because undoing inserts a copy.
 */
export function historyOf(doc: Doc, below = Infinity): History {
  if (below === 0) return () => false;
  return (item) => (!doc.gc || !doc.gcFilter(item)) && (below === Infinity || sizeOfStructs([item]) < below);
}

/** Whether a document keeps any deleted content as history. */
export function hasHistory(doc: Doc): boolean {
  const keeps = historyOf(doc);
  return [...doc.store.clients.values()].some((structs) => structs.some((one) => isRetained(one) && keeps(one)));
}

/** About the size of a document's snapshot, which leaves out what only an `UndoManager` keeps. */
export function sizeOfDocument(doc: Doc): number {
  const keeps = historyOf(doc);
  const undoable = [...doc.store.clients.values()].flatMap((all) =>
    all.filter((one) => isRetained(one) && !keeps(one)),
  );
  const emptied = undoable.map((item) => withContent(item as Item, new ContentDeleted(item.length)));
  return encodeStateAsUpdate(doc).length - sizeOfStructs(undoable) + sizeOfStructs(emptied);
}

/** A part of a document. */
export interface Selection extends Difference {
  /** The insertions that were made in this copy. */
  readonly own: Clocks;
}

export interface Entry {
  readonly update: Uint8Array;
  /** How many of its bytes are insertions made in this copy. Undefined if it has no others. */
  readonly own: number | undefined;
}

/**
 * Encodes a part of a document. Yjs's own encoder would repeat all deletions of the document in each entry, and cannot
 * split an update that is too large for one.
 */
export function encodeEntries(doc: Doc, { insertions, deletions, own }: Selection, history: History): Entry[] {
  const entryOf = (runs: Run[], update: Uint8Array): Entry => {
    const ownRuns = runs.flatMap((run) => endAt(run, own.get(run.structs[0]!.id.client) ?? 0) ?? []);
    const allOwn = runs.every((run, i) => run === ownRuns[i]);
    return { update, own: allOwn ? undefined : sizeOf(ownRuns) };
  };
  const split = (runs: Run[]): Entry[] => {
    const whole = encode(runs, new RangeSet());
    return (whole.length > entrySize && halve(runs)?.flatMap(split)) || [entryOf(runs, whole)];
  };
  const runs = runsOf(doc, insertions, history);
  const whole = encode(runs, deletions);
  if (whole.length <= entrySize) return [entryOf(runs, whole)];
  return [...split(runs), entryOf([], encode([], deletions))];
}

/** The encoded size of insertions that a document has. */
export function sizeOfRanges(doc: Doc, ranges: Range[]): number {
  return sizeOf(runsOf(doc, ranges, () => true));
}

export function sizeOfStructs(structs: (Item | GC)[]): number {
  const encoder = new UpdateEncoderV1();
  for (const struct of structs) struct.write(encoder, 0);
  return encoder.toUint8Array().length;
}

/** Consecutive structs of one client, from a clock within the first. */
interface Run {
  readonly clock: number;
  readonly structs: (Item | GC)[];
}

function runsOf(doc: Doc, ranges: Range[], history: History): Run[] {
  return ranges.flatMap(({ client, start, end }) => {
    if (start >= end) return [];
    const all = doc.store.clients.get(client)!;
    const structs = all
      .slice(findIndexSS(all, start), findIndexSS(all, end - 1) + 1)
      .map((one) => (isRetained(one) && !history(one) ? withContent(one, new ContentDeleted(one.length)) : one));
    return endAt({ clock: start, structs }, end) ?? [];
  });
}

/** Whether a struct is deleted and still has its content. */
function isRetained(struct: Item | GC): struct is Item {
  return isItem(struct) && struct.deleted && struct.content.getRef() !== contentKinds.deleted;
}

function withContent(item: Item, content: Item["content"]): Item {
  return Object.create(item, { content: { value: content }, length: { value: content.getLength() } });
}

/** The part of a run before a clock, if there is one. A struct without content is not cut. */
function endAt(run: Run, end: number): Run | undefined {
  const { clock, structs } = run;
  if (end <= clock) return undefined;
  if (end >= structs.at(-1)!.id.clock + structs.at(-1)!.length) return run;
  const front = structs.slice(0, findIndexSS(structs, end - 1) + 1);
  const last = front.at(-1)!;
  if (isItem(last) && end < last.id.clock + last.length) {
    const content = last.content.copy();
    content.splice(end - last.id.clock);
    front[front.length - 1] = withContent(last, content);
  }
  return { clock, structs: front };
}

function halve(runs: Run[]): [Run[], Run[]] | undefined {
  if (runs.length > 1) return [runs.slice(0, runs.length >> 1), runs.slice(runs.length >> 1)];
  const run = runs[0]!;
  const { clock, structs } = run;
  const middle = structs.length > 1 ? structs[structs.length >> 1]!.id.clock : middleOf(clock, structs[0]!);
  if (middle === undefined) return undefined;
  return [[endAt(run, middle)!], [{ clock: middle, structs: structs.slice(structs.length >> 1) }]];
}

// Yjs merges consecutive letters, or elements of an array, into one struct.
function middleOf(clock: number, struct: Item | GC): number | undefined {
  const start = clock - struct.id.clock;
  if (!isItem(struct) || struct.length - start < 2) return undefined;
  const { content } = struct;
  const length = Math.floor((start + struct.length) / 2);
  const splitsPair = "str" in content && /[\uDC00-\uDFFF]/.test((content.str as string)[length]!);
  return struct.id.clock + length + (splitsPair ? 1 : 0);
}

function sizeOf(runs: Run[]): number {
  return runs.length === 0 ? 0 : encode(runs, new RangeSet()).length;
}

function encode(runs: Run[], deletions: RangeSet): Uint8Array {
  const encoder = new UpdateEncoderV1();
  // In this format, counts, clients and clocks are all written like lengths.
  const write = (...numbers: number[]): void => {
    for (const number of numbers) encoder.writeLen(number);
  };
  write(runs.length);
  for (const { clock, structs } of runs) {
    write(structs.length, structs[0]!.id.client, clock);
    for (const struct of structs) struct.write(encoder, Math.max(0, clock - struct.id.clock));
  }
  write(deletions.clients.size);
  for (const [client, ranges] of deletions.clients) {
    write(client, ranges.length);
    for (const { start, end } of ranges) write(start, end - start);
  }
  return encoder.toUint8Array();
}
