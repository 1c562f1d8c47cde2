// Content that was read from a document's log over HTTP. The log may have been deleted since, so no provider passes
// that content on before it has found it in the log.
import { Doc, encodeStateAsUpdate } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import { badOption } from "../../base/options.ts";
import type { RoomLogItem } from "../../index.ts";
import { fromBase64, itemsOf, type LogPage, type PageItem } from "../log-page.ts";
import { hasHadProvider, transactRemotely } from "./callbacks.ts";
import { type Contents, contentsOfDocument, contentsOfUpdate, holdsBack } from "./contents.ts";
import { applyUpdate } from "./library.ts";
import { indexOf, LogState } from "./log-state.ts";
import { type Range, RangeSet } from "./ranges.ts";
import { sharedByScripts } from "./shared-state.ts";

interface Preloaded {
  readonly contents: Contents;
  /** Set if the contents are the whole log up to there. */
  readonly position: string | undefined;
  /** When the last item was stored, or else read. */
  readonly time: number;
}

const unverified = sharedByScripts("preloaded.1", () => new WeakMap<Doc, Preloaded>());

/**
 * Fills a new document with what a server has read from its log, so that a page can show and edit it before `connect`
 * has resolved. Its provider needs `store`, and ends with the reason `log-lost` if the log no longer has that content
 * (docs/yjs.md). Throws `bad-option`.
 *
 * A log has deleted text until a writer cleans it. To keep that out of the HTML, load the document on the server, and
 * pass `{ items: [{ type: "snapshot", bytes, position }] }`, with `encodeStateAsUpdate(doc)` in base64 and the last
 * page's `position`.
 */
export function preloadDocument(doc: Doc, preloaded: LogPage): void {
  checkPreloadable(doc);
  const items = itemsOf(preloaded);
  transactRemotely(doc, preloadDocument, () => {
    let isWhole = hasNoHole(items);
    for (const { bytes } of items) {
      try {
        applyUpdate(doc, fromBase64(bytes ?? ""));
      } catch (cause) {
        // Any writer can store such an item, and a provider skips it too.
        console.warn("hyroute: a preloaded item is no Yjs update", cause);
        isWhole = false;
      }
    }
    const position = isWhole && !holdsBack(doc) ? items.at(-1)?.position : undefined;
    const time = Date.parse(items.at(-1)?.time ?? "") || Date.now();
    // Within the transaction, because an observer may edit the document.
    if (doc.store.clients.size > 0) unverified.set(doc, { contents: contentsOfDocument(doc), position, time });
  });
}

/** Throws `bad-option` unless `preloadDocument` can fill this. */
export function checkPreloadable(doc: Doc): void {
  if (typeof doc?.transact !== "function") throw badOption("doc", "a Y.Doc", doc);
  if (doc.store.clients.size > 0 || hasHadProvider(doc))
    throw new HyrouteError("bad-option", "preloading needs an empty document that has no provider yet");
}

/** Whether items begin at the start of a log, and leave none out. */
function hasNoHole(items: readonly PageItem[]): boolean {
  const before = items[0]?.type === "snapshot" ? indexOf(items[0].position) - 1 : 0;
  return items.every(({ position }, i) => indexOf(position) === before + i + 1);
}

/** The encoded `LogState` of the preloaded content, if that has a position. */
export function preloadedState(doc: Doc): string | undefined {
  const preloaded = unverified.get(doc);
  if (!preloaded?.position) return undefined;
  const state = new LogState();
  state.position = preloaded.position;
  state.ids.add(preloaded.contents);
  state.payers = undefined;
  // A server may have merged the entries, so any of them may have the deletions.
  if (preloaded.contents.deletions.length > 0) state.lastDeletion = [indexOf(preloaded.position), preloaded.time];
  return state.encode();
}

/** What was preloaded into a document, until a provider has found it in the log. */
export function preloadedContents(doc: Doc): Contents | undefined {
  return unverified.get(doc)?.contents;
}

/** What a document has besides its `preloadedContents`. */
export function ownContents(doc: Doc): Contents {
  const all = contentsOfDocument(doc);
  const preloaded = preloadedContents(doc);
  if (!preloaded) return all;
  return {
    insertions: beyond(all.insertions, preloaded.insertions),
    deletions: beyond(all.deletions, preloaded.deletions),
  };
}

export function hasOwnContents(doc: Doc): boolean {
  if (!unverified.has(doc)) return doc.store.clients.size > 0;
  const { insertions, deletions } = ownContents(doc);
  return insertions.length + deletions.length > 0;
}

/** A copy in which the same content counts as preloaded. */
export function copyDocument(original: Doc): Doc {
  const copy = new Doc({ gc: original.gc, gcFilter: original.gcFilter });
  applyUpdate(copy, encodeStateAsUpdate(original));
  const preloaded = unverified.get(original);
  if (preloaded) unverified.set(copy, preloaded);
  return copy;
}

/**
 * Returns an error if a room's log lacks any preloaded content. `stored` is what it has before `items`. It compares
 * Yjs's IDs, which outlast edits and compactions. A position would not outlast a compaction that rewrites the log.
 */
export function verifyPreloaded(
  doc: Doc,
  stored: LogState,
  items: readonly RoomLogItem[],
  room: string,
): HyrouteError | undefined {
  const preloaded = preloadedContents(doc);
  if (!preloaded) return undefined;
  const known = [...stored.ids.insertions.ranges, ...items.flatMap(insertionsOf)];
  if (beyond(preloaded.insertions, known).length > 0) {
    const text = `the log of the room ${room} no longer has the preloaded content; open it with a new Y.Doc`;
    return new HyrouteError("refused", text, { reason: "log-lost" });
  }
  unverified.delete(doc);
  return undefined;
}

function insertionsOf(item: RoomLogItem): Range[] {
  try {
    return "value" in item ? contentsOfUpdate(item.value).insertions : [];
  } catch {
    return []; // the provider reports the item when it applies it
  }
}

/** Each range from its first clock that is not `known`, if it has one. */
function beyond(ranges: Range[], known: Range[]): Range[] {
  const set = new RangeSet(known);
  return ranges
    .map((range) => ({ ...range, start: set.firstMissing(range.client, range.start) }))
    .filter(({ start, end }) => start < end);
}
