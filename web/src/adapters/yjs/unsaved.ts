import { type Doc, getState, type Transaction } from "yjs";
import { type Deferred, deferred } from "../../base/async.ts";
import type { RoomLogItem } from "../../index.ts";
import { transactRemotely } from "./callbacks.ts";
import type { Changes } from "./changes.ts";
import { type Contents, collectedIn, contentsOfTransaction, contentsOfUpdate, holdsBack } from "./contents.ts";
import { applyItem, hasDeletions, type Selection } from "./log-entries.ts";
import { LogState } from "./log-state.ts";
import { hasOwnContents, ownContents, preloadedContents } from "./preloaded.ts";
import { type Clocks, type Range, type RangeSet, raise } from "./ranges.ts";

// Beyond so many, as in a long time offline, an edit shares the record of the one before it.
const maxSeparate = 256;

/** One or more transactions that the log is not known to have. */
export interface Pending extends Contents {
  /** Ascends with time. It is 0 for what a lost log had. */
  readonly serial: number;
  /** It has changes of this copy, and not only those of other members. */
  readonly own: boolean;
  /** The application has edited the document, and not applied an update. */
  readonly edit: boolean;
  /** The number under which `Changes` counts it, or Infinity. */
  change: number;
  /** Nobody waits for it. */
  readonly optional: boolean;
}

/** Whether it keeps `saved` false. */
export function isCounted({ change, optional }: Pending): boolean {
  return change < Infinity && !optional;
}

/**
 * Tracks what a document has and its log lacks, across all memberships of a provider. After the loss of a log, that
 * includes the edits of other members, without which a later edit cannot be applied.
 *
 * Only what was read from the log counts as saved, never what the node has confirmed. So the position covers all of it,
 * and the node refuses that position if a backup or a deletion has taken any of it away.
 */
export class Unsaved {
  /** What has been read from the log. It is replaced when the log must be read anew. */
  stored = new LogState();
  /** The log has been opened, so it is too late for `adopt`. */
  opened = false;
  /** Called when the log has been read further. */
  advanced: (() => void) | undefined;
  /** Who reads the log. An earlier membership may still be saving when the next one begins. */
  reader: { halt(): void; schedule(): void } | undefined;
  /** When something was last deleted, by `performance.now`. */
  deletedAt = -Infinity;
  readonly doc: Doc;
  /** The insertions that have not come from the room. */
  readonly own: Clocks = new Map();
  readonly #origin: unknown;
  readonly #changes: Changes;
  #pending: Pending[] = [];
  #serial = 0;
  /** Somebody is saving or awaiting the transactions up to this serial number, so their records must not grow. */
  #fixed = 0;
  /** The edits up to this serial number were unsaved when an entry deleted something. */
  #concurrent = 0;
  #changed = false;
  #stopped = false;
  /** The node has yet to accept the position, which is from an earlier provider. */
  #unconfirmed = false;
  /** By the serial number of the last transaction that they wait for. */
  readonly #waiting = new Map<number, Deferred<void>>();
  /** A transaction that has nothing but what the log has. */
  #fromLog: Transaction | undefined;
  #recording: RoomLogItem[] | undefined;

  /** `changes` must have been made first, so that it counts a change before this object sees it. */
  constructor(doc: Doc, origin: unknown, changes: Changes) {
    this.doc = doc;
    this.#origin = origin;
    this.#changes = changes;
    const preloaded = preloadedContents(doc);
    if (preloaded) this.#push(preloaded, { own: false, edit: false, optional: true });
    if (hasOwnContents(doc)) this.#push(ownContents(doc), { own: true, edit: false, optional: false });
    doc.on("update", this.#updated);
  }

  /** From the oldest on. */
  get pending(): readonly Pending[] {
    return this.#pending;
  }

  /** The serial number of the latest transaction. */
  get serial(): number {
    return this.#serial;
  }

  /** Whether a promise of `wait` is pending. */
  get awaited(): boolean {
    return this.#waiting.size > 0;
  }

  /** Resolves when the log has all that the document has now. */
  wait(): Promise<void> {
    const saved = this.#waiting.get(this.#serial) ?? deferred();
    this.#waiting.set(this.#serial, saved);
    this.#fixed = this.#serial;
    this.#announce();
    this.reader?.schedule();
    return saved.promise;
  }

  /** Rejects the promises of `wait`. */
  reject(error: unknown): void {
    for (const saved of this.#waiting.values()) saved.reject(error);
    this.#waiting.clear();
  }

  /** What the log lacks of some transactions. */
  select(transactions: readonly Pending[]): Selection {
    this.#fixed = this.#serial;
    return { ...this.stored.ids.lacks(transactions), own: this.own };
  }

  /** Has the log read from a later position than its start. The document must have all that `state` lists. */
  adopt(state: LogState): void {
    this.stored = state;
    this.#unconfirmed = true;
  }

  /** Adds the items that are read from now on to a list, until the result is called. */
  record(items: RoomLogItem[]): () => void {
    this.#recording = items;
    return () => {
      if (this.#recording === items) this.#recording = undefined;
    };
  }

  /** Applies items of the log in one transaction, and calls `unreadable` for each that it cannot apply. */
  apply(items: RoomLogItem[], unreadable: (item: RoomLogItem, why: string) => void): void {
    const { doc, stored } = this;
    const hadPending = this.#pending.length > 0 || holdsBack(doc);
    const updates: Uint8Array[] = [];
    const applyAll = (transaction: Transaction): void => {
      if (!holdsBack(doc)) this.#fromLog = transaction;
      const { lastDeletion } = stored;
      let inSnapshot = 0;
      for (const item of items) {
        const why = applyItem(doc, item);
        this.#recording?.push(item);
        if (why) unreadable(item, why);
        if (why || !("value" in item)) continue;
        updates.push(item.value);
        stored.payers?.addItemLater(item);
        if (item.type === "entry" && hasDeletions(item.value)) stored.noteDeletion(item.position, item.time!);
        if (item.type === "snapshot") inSnapshot = countDeletions(transaction);
      }
      if (countDeletions(transaction) === inSnapshot) return;
      // Yjs also deletes what no entry lists: the loser of two values for one key, and what is put into a deleted type.
      this.#concurrent = this.#serial;
      const last = items.findLast((item) => item.type === "entry");
      if (last && stored.lastDeletion === lastDeletion) stored.noteDeletion(last.position, last.time!);
    };
    transactRemotely(doc, this.#origin, applyAll);
    this.#fromLog = undefined;
    // Decoding takes as long as applying, and is needed only for what the transaction does not show.
    const isShown = !hadPending && !holdsBack(doc) && !this.#stopped;
    if (!isShown) for (const update of updates) stored.ids.add(contentsOfUpdate(update));
  }

  /** Notes that the log is usable up to a position, with all that was applied. */
  reached(position: string): void {
    this.stored.position = position;
    this.#unconfirmed = false;
    // For other readers, such a deletion happens only with the edit's entry, which may follow a snapshot.
    const deletes = (one: Pending): boolean => one.edit && one.serial <= this.#concurrent && this.stored.ids.has(one);
    if (this.#pending.some(deletes)) this.stored.noteDeletion(position, Date.now());
    this.advanced?.();
    if (this.#pending.length === 0) return;
    this.#pending = this.#pending.filter((pending) => !this.stored.ids.has(pending));
    this.#announce();
  }

  /** Notes that the log must be read anew. For a member that `writes`, what it had then counts as a change. */
  lost(writes: boolean): void {
    const inDocument = ({ ranges }: RangeSet): Range[] =>
      ranges.flatMap((range) => {
        const end = Math.min(range.end, getState(this.doc.store, range.client));
        return range.start < end ? { ...range, end } : [];
      });
    const insertions = inDocument(this.stored.ids.insertions);
    const deletions = inDocument(this.stored.ids.deletions);
    // Then all that the document has is still pending.
    const wasUnconfirmed = this.#unconfirmed;
    this.stored = new LogState();
    this.#unconfirmed = false;
    if (wasUnconfirmed || insertions.length + deletions.length === 0) return;
    const own = this.#changed;
    const change = writes || own ? this.#changes.add() : Infinity;
    this.#pending.unshift({ serial: 0, edit: false, optional: false, insertions, deletions, own, change });
  }

  stop(): void {
    this.#stopped = true;
    this.doc.off("update", this.#updated);
  }

  readonly #updated = (_update: Uint8Array, origin: unknown, _doc: Doc, transaction: Transaction): void => {
    const contents = contentsOfTransaction(transaction);
    if (transaction === this.#fromLog) {
      this.stored.ids.add(contents);
      this.stored.ids.add({ insertions: [], deletions: collectedIn(this.doc, contents.insertions) });
      return;
    }
    const own = this.#changes.counts(transaction);
    // Yjs's clean-up is no member's edit, so nobody waits for it.
    this.#push(contents, { own, edit: own && transaction.local, optional: !own && origin !== this.#origin });
    this.reader?.schedule();
  };

  #push(
    { insertions, deletions }: Contents,
    { own, edit, optional }: Pick<Pending, "own" | "edit" | "optional">,
  ): void {
    const change = own ? this.#changes.last : Infinity;
    const serial = ++this.#serial;
    const pending = { insertions, deletions, own, edit, optional, serial, change };
    const previous = this.#pending.at(-1)!;
    const shares = edit && this.#pending.length >= maxSeparate && previous.edit && previous.serial > this.#fixed;
    if (shares) extend(previous, pending);
    else this.#pending.push(pending);
    if (deletions.length > 0) this.deletedAt = performance.now();
    if (!own) return;
    // The change may build on what a lost log had.
    if (!this.#changed)
      for (const lost of this.#pending) if (lost.serial === 0) lost.change = Math.min(lost.change, change);
    this.#changed = true;
    for (const { client, end } of insertions) raise(this.own, client, end);
  }

  #announce(): void {
    const required = this.#pending.filter(({ optional }) => !optional);
    for (const [serial, saved] of this.#waiting) {
      if (serial >= (required[0]?.serial ?? Infinity)) continue;
      saved.resolve();
      this.#waiting.delete(serial);
    }
    this.#changes.delivered(required.reduce((last, { change }) => Math.min(last, change - 1), this.#changes.last));
  }
}

function countDeletions({ deleteSet }: Transaction): number {
  let count = 0;
  for (const ranges of deleteSet.clients.values()) count += ranges.length;
  return count;
}

/** Adds a later transaction to a record. Typing then adds no range, because it continues the previous one. */
function extend(record: Pending, { insertions, deletions }: Pending): void {
  for (const range of insertions) append(record.insertions, range);
  for (const range of deletions) append(record.deletions, range);
}

function append(ranges: Range[], range: Range): void {
  const last = ranges.at(-1);
  if (last?.client === range.client && last.end === range.start)
    ranges[ranges.length - 1] = { ...last, end: range.end };
  else ranges.push(range);
}
