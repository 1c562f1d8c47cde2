import type { Doc } from "yjs";
import { contentsOfDocument } from "./contents.ts";
import { IdSet } from "./id-set.ts";
import { Payers, type Share } from "./payers.ts";
import type { Range } from "./ranges.ts";

const formatVersion = 2;

/** A Yjs client, and then the length of each gap and of the range after it. */
type EncodedRanges = number[];

/** The index of the last entry that deletes something, and the node's time of the first one since the snapshot. */
export type Deletion = readonly [index: number, time: number];

/** The JSON in a cache (docs/internals/yjs-protocol.md, "Cached copies"). */
type Encoded = [
  version: number,
  position: string,
  checkedSnapshot: number,
  insertions: EncodedRanges[],
  deletions: EncodedRanges[],
  payers: Share[] | null,
  lastDeletion?: Deletion | null,
];

/** What a document's log has up to a position. A copy that has all of it can read on from there. */
export class LogState {
  /** Undefined until the log has been read. */
  position: string | undefined;
  /** The `uncheckedSnapshot` of the log when it was last read from the start. */
  checkedSnapshot = 0;
  readonly ids = new IdSet();
  /** Undefined if it is not known who has stored the content. */
  payers: Payers | undefined = new Payers();
  /** Unless a snapshot has replaced that entry, the log may still have deleted content. */
  lastDeletion: Deletion | undefined;

  /** Undefined for anything that `encode` has not made. */
  static decode(text: unknown): LogState | undefined {
    try {
      const encoded: Encoded = JSON.parse(text as string);
      const [version, position, checkedSnapshot, insertions, deletions, payers, lastDeletion] = encoded;
      if ((version !== 1 && version !== formatVersion) || !(indexOf(position) >= 0)) return undefined;
      const state = new LogState();
      state.position = position;
      state.checkedSnapshot = checkedSnapshot;
      state.ids.add({ insertions: insertions.flatMap(decodeRanges), deletions: deletions.flatMap(decodeRanges) });
      state.payers = payers ? new Payers(payers) : undefined;
      // In format 1, any entry may have the deletions. stored(0.9.0)
      const isUnknown = version === 1 && deletions.length > 0;
      state.lastDeletion = isUnknown ? [indexOf(position), 0] : (lastDeletion ?? undefined);
      return state;
    } catch {
      return undefined;
    }
  }

  /** Returns the latest of some encoded states that a document has wholly. A cache can be older than its state. */
  static latestIn(doc: Doc, texts: unknown[]): LogState | undefined {
    if (doc.store.clients.size === 0) return undefined;
    const states = texts.flatMap((text) => LogState.decode(text) ?? []);
    if (states.length === 0) return undefined;
    const present = new IdSet(contentsOfDocument(doc));
    states.sort((a, b) => indexOf(b.position!) - indexOf(a.position!));
    return states.find(({ ids }) => present.has(ids.contents));
  }

  /** Notes that the entry at a position deletes something. */
  noteDeletion(position: string, time: number): void {
    this.lastDeletion = [indexOf(position), this.lastDeletion?.[1] ?? time];
  }

  /** The state must have a position. */
  encode(): string {
    const { insertions, deletions } = this.ids;
    const encoded: Encoded = [
      formatVersion,
      this.position!,
      this.checkedSnapshot,
      [...insertions.clients.values()].map(encodeRanges),
      [...deletions.clients.values()].map(encodeRanges),
      this.payers?.all ?? null,
      this.lastDeletion ?? null,
    ];
    return JSON.stringify(encoded);
  }
}

/** How many entries a position stands for, or NaN if the text is no position. */
export function indexOf(position: string): number {
  return Number(/^\d{1,15}\.(\d{1,15})(?:\.\d{1,15}-\d{1,15})*$/.exec(position)?.[1]);
}

function encodeRanges(ranges: Range[]): EncodedRanges {
  const lengths = ranges.flatMap(({ start, end }, i) => [start - (ranges[i - 1]?.end ?? 0), end - start]);
  return [ranges[0]!.client, ...lengths];
}

function decodeRanges(numbers: EncodedRanges): Range[] {
  if (!numbers.every((number) => Number.isSafeInteger(number) && number >= 0)) throw new Error("it is no count");
  const ranges: Range[] = [];
  for (let i = 1; i + 1 < numbers.length; i += 2) {
    const start = (ranges.at(-1)?.end ?? 0) + numbers[i]!;
    ranges.push({ client: numbers[0]!, start, end: start + numbers[i + 1]! });
  }
  return ranges;
}
