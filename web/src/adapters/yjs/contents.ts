// Which IDs a document, a transaction or an update inserts and deletes.
import {
  createDeleteSetFromStructStore,
  type Doc,
  decodeUpdate,
  findIndexSS,
  getState,
  Skip,
  type Transaction,
} from "yjs";
import { isItem } from "./library.ts";
import type { Clocks, Range } from "./ranges.ts";

export interface Contents {
  readonly insertions: Range[];
  readonly deletions: Range[];
}

export function clocksOf({ store }: Doc): Clocks {
  return new Map([...store.clients.keys()].map((client) => [client, getState(store, client)]));
}

export function contentsOfDocument(doc: Doc): Contents {
  const insertions = [...clocksOf(doc)].map(([client, end]) => ({ client, start: 0, end }));
  return { insertions, deletions: rangesOf(createDeleteSetFromStructStore(doc.store)) };
}

export function contentsOfTransaction({ beforeState, afterState, deleteSet }: Transaction): Contents {
  const insertions: Range[] = [];
  for (const [client, end] of afterState) {
    const start = beforeState.get(client) ?? 0;
    if (start < end) insertions.push({ client, start, end });
  }
  return { insertions, deletions: rangesOf(deleteSet) };
}

export function contentsOfUpdate(update: Uint8Array): Contents {
  const { structs, ds } = decodeUpdate(update);
  const insertions = structs
    .filter((struct) => !(struct instanceof Skip))
    .map(({ id, length }) => ({ client: id.client, start: id.clock, end: id.clock + length }));
  return { insertions, deletions: rangesOf(ds) };
}

/** Whether Yjs holds back an update for lack of an earlier one. */
export function holdsBack({ store }: Doc): boolean {
  return !!store.pendingStructs || !!store.pendingDs;
}

/** The parts of some insertions that have arrived as deleted, without an item. No transaction lists them as deleted. */
export function collectedIn({ store }: Doc, insertions: Range[]): Range[] {
  const collected: Range[] = [];
  for (const { client, start, end } of insertions) {
    const structs = store.clients.get(client)!;
    for (let i = findIndexSS(structs, start); i < structs.length && structs[i]!.id.clock < end; i++) {
      const { id, length } = structs[i]!;
      if (isItem(structs[i]!)) continue;
      collected.push({ client, start: Math.max(start, id.clock), end: Math.min(end, id.clock + length) });
    }
  }
  return collected;
}

function rangesOf({ clients }: Transaction["deleteSet"]): Range[] {
  return [...clients].flatMap(([client, items]) =>
    items.map(({ clock, len }) => ({ client, start: clock, end: clock + len })),
  );
}
