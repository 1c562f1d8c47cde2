// A user's documents in IndexedDB, so that they open and take edits while the node is away.
import { useEffect, useState } from "react";
import { clearDocument, IndexeddbPersistence } from "y-indexeddb";
import { Doc } from "yjs";

/** What was last known of a cached document. */
interface Note {
  unsaved: boolean;
  /** Undefined until the node has said it. */
  readOnly?: boolean;
}

const databaseOf = (user: string, name: string): string => JSON.stringify(["editor", user, name]);

export function notesOf(user: string): Record<string, Note> {
  return JSON.parse(localStorage.getItem(`documents of ${user}`) ?? "{}");
}

export function note(user: string, name: string, latest: Note): void {
  localStorage.setItem(`documents of ${user}`, JSON.stringify({ ...notesOf(user), [name]: latest }));
}

export function clearCache(user: string): void {
  for (const name in notesOf(user)) void clearDocument(databaseOf(user, name));
  localStorage.removeItem(`documents of ${user}`);
}

/** Removes a document that was deleted. */
export function clearCached(user: string, name: string): void {
  void clearDocument(databaseOf(user, name));
}

export interface Cached {
  readonly user: string;
  readonly name: string;
  readonly cache: IndexeddbPersistence;
  readonly loaded: boolean;
  /** Whether it had the document when it was loaded. */
  readonly found?: boolean;
  /** Whether it stores edits. The browser may refuse to, or another tab may have removed the database. */
  readonly keeps?: boolean;
}

/** Makes a document that is kept in the cache, and tells whether it has been `loaded` from there. */
export function useCache(user: string, name: string): Cached | undefined {
  const [cached, setCached] = useState<Cached>();
  useEffect(() => {
    const cache = new IndexeddbPersistence(databaseOf(user, name), new Doc());
    setCached({ user, name, cache, loaded: false });
    void cache.whenSynced.then(() => {
      setCached({ user, name, cache, loaded: true, found: cache.doc.store.clients.size > 0, keeps: true });
      function giveUp(): void {
        void cache.destroy(); // or each edit would throw
        setCached((shown) => (shown?.cache === cache ? { ...shown, keeps: false } : shown));
      }
      for (const type of ["versionchange", "close", "abort"]) cache.db?.addEventListener(type, giveUp);
    });
    return () => void cache.destroy();
  }, [user, name]);
  return cached?.user === user && cached.name === name ? cached : undefined;
}
