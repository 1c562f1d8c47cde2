// What a newcomer would get, and comparisons with it.
import * as Y from "yjs";

/**
 * Loads a document from its log, without a provider.
 * @type {(runtime: import("hyroute").Runtime, name: string, secret?: string) => Promise<Y.Doc>}
 */
export async function loadStored(runtime, name, secret) {
  return merge(await readUpdates(runtime, name, secret));
}

/** @type {(runtime: import("hyroute").Runtime, name: string, secret?: string) => Promise<Uint8Array[]>} */
export async function readUpdates(runtime, name, secret) {
  const room = await runtime.join(`${name}.yjs`, { secret, persist: true });
  try {
    const log = await room.openLog({ live: false, deadline: Infinity });
    for (;;) {
      try {
        const updates = [];
        for await (const { type, value } of log.read({ follow: false })) {
          if (type === "gap") throw new Error("the log has a gap");
          if (value) updates.push(value);
        }
        return updates;
      } catch (error) {
        if (error.reason !== "log-lost") throw error;
      }
    }
  } finally {
    await room.leave();
  }
}

/** @type {(updates: Uint8Array[]) => Y.Doc} */
export function merge(updates) {
  const doc = new Y.Doc();
  doc.transact(() => {
    for (const update of updates) Y.applyUpdate(doc, update);
  });
  return doc;
}

/**
 * Describes the texts and binary values that some updates hold, although the document that they make up does not.
 * @type {(updates: Uint8Array[]) => string[]}
 */
export function deletedContentIn(updates) {
  const deleted = Y.createDeleteSetFromStructStore(merge(updates).store);
  const isDeleted = ({ id, length }) =>
    deleted.clients.get(id.client)?.some(({ clock, len }) => clock < id.clock + length && id.clock < clock + len);
  return updates
    .flatMap((update) => Y.decodeUpdate(update).structs)
    .filter(({ content }) => content instanceof Y.ContentString || content instanceof Y.ContentBinary)
    .filter(isDeleted)
    .map(({ content }) => content.str ?? `${content.content.length} bytes`);
}

/**
 * Whether a document has applied all of some updates. A deletion of what it has never had counts as applied.
 * @type {(doc: Y.Doc, updates: Uint8Array[]) => boolean}
 */
export function contains(doc, updates) {
  return updates.every((update) => {
    const { structs, ds } = Y.decodeUpdate(update);
    return structs.every(({ id, length }) => id.clock + length <= Y.getState(doc.store, id.client)) && deletes(doc, ds);
  });
}

/** @type {(doc: Y.Doc, deletions: Y.Snapshot["ds"]) => boolean} */
export function deletes(doc, deletions) {
  const deleted = Y.createDeleteSetFromStructStore(doc.store);
  return [...deletions.clients].every(([client, ranges]) =>
    ranges.every(({ clock, len }) => {
      const end = Math.min(clock + len, Y.getState(doc.store, client));
      return (
        clock >= end || deleted.clients.get(client)?.some((one) => one.clock <= clock && end <= one.clock + one.len)
      );
    }),
  );
}
