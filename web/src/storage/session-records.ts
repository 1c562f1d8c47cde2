// The records of a store (docs/internals/stored-formats.md). They hold parts of snapshots, which a later core joins and
// migrates. A journal of inputs would need the core that wrote it, and a deploy replaces that without notice.
import { type Bytes, concat } from "../base/bytes.ts";
import { applyEdits, type Edit } from "../base/edits.ts";
import { hasAllParts } from "../core/machine.ts";
import type { Posted } from "../core/outbox.ts";
import { decodeRecord, encodeRecord } from "./record.ts";
import { RecordSeries, type Writes } from "./record-series.ts";
import { holdsKeyOf, joinKeys, type KeyChanges, type KeyRecord } from "./saved-keys.ts";
import type { Former, Restored } from "./saved-session.ts";
import type { Store } from "./store.ts";
import { hasUnsettled, type MessagesHeader, StoredMessages } from "./stored-messages.ts";

/** A runtime between two steps of its core. */
export interface SessionState extends Omit<Former, "early"> {
  readonly runtime: string;
  /** The node's domain, unless the runtime URL has only a guess. */
  readonly domain: string | undefined;
  readonly wall: number;
  /** The keys that open peers' frames, if the platform keeps them. */
  readonly keys?: KeyRecord | undefined;
  /** See `Hibernation.save`. */
  readonly resources?: unknown;
}

/** The fields of a record's header that are the runtime's own. A record of changes has the last two for the whole ones. */
export interface CommitHeader extends Omit<SessionState, "snapshot" | "posted"> {
  readonly keyChanges?: KeyChanges | undefined;
  readonly resourceEdits?: Edit[] | undefined;
}

// What an earlier series has left stays for one or two of these. Emptying it sooner would cost rows after each burst.
const leftoverTime = 24 * 3_600_000;

interface PrekeyName {
  signed: string;
  created: number;
}

interface Header extends CommitHeader, MessagesHeader {
  /** In `state`: when old leftovers were last emptied. */
  sweptAt?: number | undefined;
}

/** Whether the stored state has unsettled messages. An unreadable one may have. */
export function hasPendingMessages(store: Store): boolean {
  try {
    return hasUnsettled(new RecordSeries<Header>(store).read());
  } catch {
    return true;
  }
}

/** Reads and writes the state of one runtime. */
export class SessionRecords {
  readonly series: RecordSeries<Header>;
  readonly messages: StoredMessages;
  readonly #store: Store;
  // Those of the stored state.
  #prekeys: PrekeyName[] = [];
  #sweptAt: number | undefined;
  #hasTaken = false;

  constructor(store: Store) {
    this.#store = store;
    this.series = new RecordSeries(store);
    this.messages = new StoredMessages(store);
  }

  /** The stored secret key. An empty store gets a new one. */
  seed(): Uint8Array {
    const stored = this.#store.get("key");
    if (stored) return stored;
    if (this.#store.get("state"))
      throw new Error("it has no key; restore it, or pass the seed that it was created with");
    const seed = crypto.getRandomValues(new Uint8Array(32));
    this.#store.write(new Map([["key", seed]]));
    return seed;
  }

  /** Adds the unsettled messages to `restored`. */
  read(restored: Restored[]): SessionState | undefined {
    const series = this.series.read();
    const [state, ...changes] = series.map(([header]) => header);
    if (!state) return undefined;
    const keyChanges = changes.flatMap(({ keyChanges }) => keyChanges ?? []);
    const resourceEdits = changes.flatMap(({ resourceEdits }) => resourceEdits ?? []);
    this.#prekeys = prekeysOf(state.keys);
    this.#sweptAt = state.sweptAt;
    return {
      ...(changes.at(-1) ?? state),
      snapshot: concat(series.map(([{ inline }, body]) => body.subarray(inline))),
      posted: this.messages.read(series, restored),
      keys: state.keys && joinKeys(state.keys, keyChanges),
      resources: applyEdits(state.resources, resourceEdits),
    };
  }

  /** Stores a record of the core. Unless that has all parts, only the `changed` messages are stored with it. */
  write(core: Bytes, own: CommitHeader, posted: Map<number, Posted>, changed: Iterable<number>): void {
    const all = hasAllParts(core);
    const writes: Writes = new Map();
    const [messages, body] = this.messages.write(writes, posted, all ? undefined : changed);
    const header: Header = Object.assign(messages, own);
    if (all) this.#eraseLeftovers(writes, header);
    if (this.#hasTaken) writes.set("taken", undefined);
    this.series.add(writes, all, header, [...body, core]);
    this.#store.write(writes);
    this.#hasTaken = false;
  }

  /** The deliveries of the stored snapshot that listeners have finished since. */
  readTaken(): number[] {
    const record = this.#store.get("taken");
    this.#hasTaken = !!record;
    return record ? decodeRecord<number[]>("taken", record)[0] : [];
  }

  writeTaken(deliveries: number[]): void {
    this.#store.write(new Map([["taken", encodeRecord(deliveries, [])]]));
    this.#hasTaken = true;
  }

  /** Empties the records of earlier series that have keys of a deleted prekey, or old messages and members' states. */
  #eraseLeftovers(writes: Writes, header: Header): void {
    const { keys, wall } = header;
    const present = prekeysOf(keys);
    const deleted = this.#prekeys.filter(({ signed }) => !present.some((prekey) => prekey.signed === signed));
    const times = deleted.map(({ created }) => created);
    const isOld = (time: number | undefined): boolean => time !== undefined && Math.abs(wall - time) >= leftoverTime;
    const sweeps = isOld(this.#sweptAt);
    this.#prekeys = present;
    if (sweeps || this.#sweptAt === undefined) this.#sweptAt = wall;
    header.sweptAt = this.#sweptAt;
    if (!sweeps && times.length === 0) return;
    this.series.erase(writes, (leftover) => isOld(leftover.wall) || holdsKeyOf(leftover.keyChanges, times));
  }
}

function prekeysOf(keys: KeyRecord | undefined): PrekeyName[] {
  return keys?.prekeys.map(([signed, , created]) => ({ signed, created })) ?? [];
}
