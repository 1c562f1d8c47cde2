// A program can have two copies of Yjs, as when it requires "yjs" and this package imports it. Yjs recognises its
// structs by their classes, so a document must be changed by the copy that made it.
import { applyUpdate as apply, Doc, decodeUpdate, type GC, getItem, getState, type ID, Item, transact } from "yjs";
import { builtin } from "../../base/builtins.ts";
import { HyrouteError } from "../../base/errors.ts";
import type { Untyped } from "../../base/message.ts";

const imported = { applyUpdate: apply, Doc, transact };
type Library = typeof imported;

/** What `getRef` returns for some kinds of content. The format of updates fixes these numbers. */
export const contentKinds = { deleted: 1, format: 6 };

const twoCopies = "the document is from a second copy of Yjs; load yjs only once";

// By the class of a document. Undefined if its copy cannot be reached.
const libraries = new Map<unknown, Library | undefined>();
const refusals = new WeakMap<Doc, Set<(error: HyrouteError) => void>>();

/** Like `instanceof Item`, for any copy. */
export function isItem(struct: object): struct is Item {
  return "content" in struct;
}

/** The copy that made a document, or else the imported one. */
export function libraryOf(doc: Doc): Library {
  return find(doc) ?? imported;
}

/** `refuse` is called in place of applying an update that the imported copy would corrupt in this document. */
export function onUnmergeable(doc: Doc, refuse: (error: HyrouteError) => void): void {
  if (!find(doc)) refusals.set(doc, new Set(refusals.get(doc)).add(refuse));
}

export function offUnmergeable(doc: Doc, refuse: (error: HyrouteError) => void): void {
  refusals.get(doc)?.delete(refuse);
}

export function applyUpdate(doc: Doc, update: Uint8Array): void {
  const handlers = refusals.get(doc);
  if (handlers && decodeUpdate(update).structs.some((struct) => isItem(struct) && wouldBeLost(doc, struct))) {
    for (const refuse of handlers) refuse(new HyrouteError("bad-option", `cannot merge an edit: ${twoCopies}`));
    return;
  }
  libraryOf(doc).applyUpdate(doc, update);
}

function find(doc: Doc): Library | undefined {
  if (doc instanceof Doc) return imported;
  const { constructor: Class } = doc as object;
  if (!libraries.has(Class)) {
    const library = findRequired(doc);
    libraries.set(Class, library);
    if (!library) guardText(doc);
  }
  return libraries.get(Class);
}

function findRequired(doc: object): Library | undefined {
  try {
    const modules = Object.values(builtin("module").createRequire("/").cache);
    const candidates = modules.map(({ exports }) => exports as Library).filter((one) => "applyUpdate" in Object(one));
    return candidates.find((one) => "transact" in one && one.Doc && doc instanceof one.Doc);
  } catch {
    return undefined; // not Node.js
  }
}

/** A Y.Text skips the items of another copy, so it must throw instead. Maps and arrays can be read. */
function guardText(doc: Doc): void {
  console.warn(`hyroute: ${twoCopies}`);
  // `getText` passes the class to `get`. The real `get` would add a type to the document.
  const { prototype } = doc.getText.call({ get: (_: string, Text: unknown) => Text }) as Untyped;
  for (const name of ["toString", "toDelta"]) {
    const read = prototype[name];
    prototype[name] = function (this: { _start: Item | null }, ...parameters: unknown[]): unknown {
      for (let item = this._start as Item | null; item; item = item.right) {
        if (isImported(item) && !item.deleted) throw new HyrouteError("bad-option", `cannot read text: ${twoCopies}`);
      }
      return read.apply(this, parameters);
    };
  }
}

function isImported(struct: Item | GC): boolean {
  return struct instanceof Item;
}

/** A new item takes its parent from a neighbour of its own class. Without one, Yjs discards it. */
function wouldBeLost({ store }: Doc, { id, length, origin, rightOrigin }: Item): boolean {
  if (id.clock + length <= getState(store, id.client)) return false;
  const isForeign = (neighbour: ID): boolean => {
    if (neighbour.clock >= getState(store, neighbour.client)) return false;
    const struct = getItem(store, neighbour);
    // Yjs splits an item to get a right neighbour from its middle, and that part is an imported one.
    const isSplit = neighbour === rightOrigin && neighbour.clock > struct.id.clock;
    return isItem(struct) && !isImported(struct) && !isSplit;
  };
  const neighbours = [origin, rightOrigin].filter((one) => one !== null);
  return neighbours.length > 0 && neighbours.every(isForeign);
}
