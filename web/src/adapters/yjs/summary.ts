import {
  convertUpdateFormatV2ToV1,
  createDeleteSetFromStructStore,
  type Doc,
  decodeUpdate,
  getState,
  type Transaction,
} from "yjs";
import { rangesOf } from "./contents.ts";
import type { Difference } from "./id-set.ts";
import type { ClientState, Note } from "./note.ts";
import { type Range, RangeSet } from "./ranges.ts";

const bucketCount = 64;
const bytesPerBucket = 4;

/**
 * Describes a document at one moment, to find out how another one differs. A state vector alone cannot: it grows with
 * each editing session, and does not show deletions, so Yjs repeats all of those in each answer.
 */
export class Summary {
  /** A hash for each bucket of Yjs clients. */
  readonly digest = new Uint8Array(bucketCount * bytesPerBucket);
  readonly #deleted: Transaction["deleteSet"]["clients"];
  readonly #states = new Map<number, ClientState>();

  constructor(doc: Doc) {
    this.#deleted = createDeleteSetFromStructStore(doc.store).clients;
    const view = viewOf(this.digest);
    for (const client of doc.store.clients.keys()) {
      const ranges = this.#deleted.get(client) ?? [];
      const deletions = ranges.reduce((hash, { clock, len }) => mix(mix(hash, clock), len), 0);
      const state: ClientState = [client, getState(doc.store, client), deletions];
      const offset = bucketOf(client) * bytesPerBucket;
      this.#states.set(client, state);
      view.setUint32(offset, view.getUint32(offset) + state.reduce(mix, 0));
    }
  }

  /** The buckets in which another document's digest differs. */
  differingBuckets(digest: Uint8Array): number[] {
    const [own, other] = [viewOf(this.digest), viewOf(digest)];
    const differs = (bucket: number): boolean =>
      own.getUint32(bucket * bytesPerBucket) !== other.getUint32(bucket * bytesPerBucket);
    return [...Array(bucketCount).keys()].filter(differs);
  }

  statesIn(buckets: number[] | undefined): ClientState[] {
    const wanted = buckets && new Set(buckets);
    return [...this.#states.values()].filter(([client]) => wanted?.has(bucketOf(client)) ?? true);
  }

  /** Returns what the sender of a request lacks, and this document's state of the clients where it may have more. */
  answer({ buckets, clients = [] }: Note): { lacking: Difference; clients: ClientState[] } {
    const theirs = new Map(clients.map((state) => [state[0], state]));
    const insertions: Range[] = [];
    const deletions = new RangeSet();
    for (const [client, end, hash] of this.statesIn(buckets)) {
      const [, start, theirHash] = theirs.get(client) ?? absent(client);
      if (start < end) insertions.push({ client, start, end });
      if (hash !== theirHash) for (const range of this.#deletionsOf(client)) deletions.add(range);
    }
    const behind = clients.flatMap(([client, clock, hash]) => {
      const own = this.#stateOf(client);
      return own[1] < clock || own[2] !== hash ? [own] : [];
    });
    return { lacking: { insertions, deletions }, clients: behind };
  }

  /** Returns what the sender of an answer lacks. The summary must be from before applying that answer. */
  remainder(clients: ClientState[], answer: Uint8Array): Difference {
    const known = new RangeSet(rangesOf(decodeUpdate(answer).ds));
    const insertions: Range[] = [];
    const deletions = new RangeSet();
    for (const [client, start, theirHash] of clients) {
      const [, end, hash] = this.#stateOf(client);
      if (start < end) insertions.push({ client, start, end });
      if (hash === theirHash) continue;
      for (const range of this.#deletionsOf(client)) if (!known.has(range)) deletions.add(range);
    }
    return { insertions, deletions };
  }

  #stateOf(client: number): ClientState {
    return this.#states.get(client) ?? absent(client);
  }

  #deletionsOf(client: number): Range[] {
    return (this.#deleted.get(client) ?? []).map(({ clock, len }) => ({ client, start: clock, end: clock + len }));
  }
}

/** The updates that a document holds back until it has what they build on. No summary shows them. */
export function blockedUpdates({ store }: Doc): Uint8Array[] {
  const updates = [store.pendingStructs?.update, store.pendingDs];
  return updates.flatMap((update) => (update ? [convertUpdateFormatV2ToV1(update)] : []));
}

function absent(client: number): ClientState {
  return [client, 0, 0];
}

function bucketOf(client: number): number {
  return client % bucketCount;
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

function mix(hash: number, value: number): number {
  const first = Math.imul((hash + 0x9e3779b9) ^ value, 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 15), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
