// What providers add to a packet (docs/internals/yjs-protocol.md, "Messages").
import { concat, fromUtf8, utf8 } from "../../base/bytes.ts";

/** A Yjs client, its clock, and a hash of its deleted ranges. */
export type ClientState = [client: number, clock: number, deletions: number];

/** By the key of a member, up to which number a document has all of its broadcast updates. */
export type Counts = Record<string, number>;

export interface Note {
  /** The number of this update, or of the sender's latest one. In a receipt, of the recipient's. */
  readonly count?: number;
  /** `rest` and `nothing` are about an answer that has begun. */
  readonly want?: "status" | "digest" | "updates" | "rest" | "nothing";
  /** The sender will say whether it wants the rest of a large answer. */
  readonly confirms?: boolean;
  /** The sender follows the log, so a large answer may leave out what the log has. */
  readonly stores?: boolean;
  /** The parts of the digest that a request is about; all if it is missing. */
  readonly buckets?: number[];
  /** In a request, all that the sender has in those buckets. In an answer, the clients of which it may lack something. */
  readonly clients?: ClientState[];
  readonly has?: Counts;
  /** Asks the recipient to broadcast what is new to it in this update. */
  readonly passOn?: boolean;
  /** The sender stores this update itself, which may take long. */
  readonly saves?: boolean;
  /** The keys of members that have left, and whose last updates the sender may lack. */
  readonly left?: string[];
}

// It occurs neither in UTF-8 nor at the end of a Yjs update or state vector. Yjs ignores what follows those.
const delimiter = Uint8Array.of(0xff);

export function withNote(payload: Uint8Array, note: Note): Uint8Array {
  const fields = Object.entries(note).filter(([, value]) => value);
  return concat([payload, delimiter, utf8(JSON.stringify(Object.fromEntries(fields))), delimiter]);
}

/** Separates a payload from its note, if it has one. Throws if that is malformed. */
export function splitNote(bytes: Uint8Array): { payload: Uint8Array; note?: Note } {
  if (bytes.at(-1) !== delimiter[0]) return { payload: bytes };
  const body = bytes.subarray(0, -1);
  const start = body.lastIndexOf(delimiter[0]!);
  const note: Note = JSON.parse(fromUtf8(body.subarray(start + 1)) ?? "");
  if (start < 0 || !isWellFormed(note)) throw new Error("its note is malformed");
  return { payload: body.subarray(0, start), note };
}

// A request may be answered much later, when an error could no longer be blamed on its sender.
function isWellFormed(note: Note): boolean {
  if (typeof note !== "object" || !note) return false;
  const { count = 0, buckets = [], clients = [], has = {}, left = [] } = note;
  if (!has || !Array.isArray(clients) || !Array.isArray(left)) return false;
  if (!isCount(count) || !areCounts(buckets) || !areCounts(Object.values(has))) return false;
  return clients.every((state) => areCounts(state) && state.length === 3);
}

function areCounts(list: unknown): boolean {
  return Array.isArray(list) && list.every(isCount);
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
