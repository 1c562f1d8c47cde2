import { type Doc, iterateDeletedStructs, type Transaction } from "yjs";
import { inMicrotask } from "../../base/async.ts";
import { contentKinds, isItem } from "./library.ts";
import { hasOwnContents } from "./preloaded.ts";

/** Counts the changes to a document that the node is not known to have, across all memberships of a provider. */
export class Changes {
  /** The number of the latest change. What the document held at the start counts as one, unless it was preloaded. */
  last: number;
  readonly #doc: Doc;
  readonly #origin: unknown;
  readonly #changed: (unsynced: number) => void;
  readonly #cleanUps = new WeakSet<Transaction>();
  #delivered = 0;
  #announced: number;

  constructor(doc: Doc, origin: unknown, changed: (unsynced: number) => void) {
    this.last = hasOwnContents(doc) ? 1 : 0;
    this.#announced = this.last;
    this.#doc = doc;
    this.#origin = origin;
    this.#changed = changed;
    doc.on("afterTransaction", this.#classify);
    doc.on("update", this.#updated);
  }

  get unsynced(): number {
    return this.last - this.#delivered;
  }

  /** Whether a transaction is a change to this copy: neither from the room, nor made by Yjs itself. */
  counts(transaction: Transaction): boolean {
    return transaction.origin !== this.#origin && !this.#cleanUps.has(transaction);
  }

  /** Counts a change, and returns its number. */
  add(): number {
    // Not before the change has been sent, because a handler may disconnect.
    inMicrotask(this.#announce);
    return ++this.last;
  }

  /** Notes that all changes up to this one have arrived. */
  delivered(last: number): void {
    if (last <= this.#delivered) return;
    this.#delivered = last;
    this.#announce();
  }

  stop(): void {
    this.#doc.off("afterTransaction", this.#classify);
    this.#doc.off("update", this.#updated);
  }

  // By the time of the event `update`, the content of deleted items is gone.
  readonly #classify = (transaction: Transaction): void => {
    if (isCleanUp(transaction)) this.#cleanUps.add(transaction);
  };

  readonly #updated = (_update: Uint8Array, _origin: unknown, _doc: Doc, transaction: Transaction): void => {
    if (this.counts(transaction)) this.add();
  };

  readonly #announce = (): void => {
    if (this.#announced === this.unsynced) return;
    this.#announced = this.unsynced;
    this.#changed(this.unsynced);
  };
}

/** After a remote change to formatted text, Yjs deletes redundant formatting in a transaction that looks local. */
function isCleanUp(transaction: Transaction): boolean {
  const { doc, origin, beforeState, afterState, deleteSet } = transaction;
  if (origin !== null || !doc._transactionCleanups.some((cause) => cause._needFormattingCleanup)) return false;
  let onlyFormatting = [...afterState].every(([client, clock]) => beforeState.get(client) === clock);
  iterateDeletedStructs(transaction, deleteSet, (item) => {
    onlyFormatting &&= isItem(item) && item.content.getRef() === contentKinds.format;
  });
  return onlyFormatting;
}
