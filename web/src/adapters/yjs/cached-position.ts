import { type Timer, waitAtMost } from "../../base/async.ts";
import { badOption } from "../../base/options.ts";
import { LogState } from "./log-state.ts";
import type { Ownership } from "./ownership.ts";
import { preloadedState } from "./preloaded.ts";
import type { Unsaved } from "./unsaved.ts";

// In milliseconds. A browser's storage can be silent for good, and the document must open anyway.
const longestLoad = 5000;
const writeInterval = 2000;
const maxRecent = 16;

/** Where an application keeps a copy of a document. The `IndexeddbPersistence` of y-indexeddb is one. */
export interface DocumentCache {
  /** Resolves when the copy has been applied to the document. */
  readonly whenSynced?: PromiseLike<unknown>;
  /** Returns what `set` has stored under a key, or a promise of that. */
  get(key: string): unknown;
  /** Stores a string beside the copy. */
  set(key: string, value: string): unknown;
}

// By key, the encoded states of the documents that this program has left last. It may open a copy of one again.
const recent = new Map<string, string>();

export function checkCache(cache: DocumentCache | undefined, store: boolean): void {
  if (cache === undefined || (store && typeof cache?.get === "function" && typeof cache.set === "function")) return;
  throw badOption("cache", "an object with get and set, for a stored document", cache);
}

/**
 * Keeps how far a copy of a document has read the log, so that the next provider of that copy downloads only the rest.
 * A position that is lost or out of date costs a download, and nothing else.
 */
export class CachedPosition {
  readonly #key: string;
  readonly #unsaved: Unsaved;
  readonly #cache: DocumentCache | undefined;
  readonly #ownership: Ownership;
  #written: string | undefined;
  #timer: Timer | undefined;

  constructor(room: string, unsaved: Unsaved, cache: DocumentCache | undefined, ownership: Ownership) {
    this.#ownership = ownership;
    this.#key = `hyroute ${room}`;
    this.#unsaved = unsaved;
    this.#cache = cache;
    if (cache) unsaved.advanced = () => this.#writeSoon();
  }

  /** Finds the position to read from. It returns a promise only if it must wait for the cache. */
  restore(): Promise<void> | undefined {
    if (this.#unsaved.opened) return undefined;
    if (this.#cache) return this.#read(this.#cache).then((text) => this.#adopt(text));
    this.#adopt(undefined);
    return undefined;
  }

  /** The provider is leaving, or has left. */
  save(): void {
    const text = this.#write();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    recent.delete(this.#key);
    if (text) recent.set(this.#key, text);
    if (recent.size > maxRecent) recent.delete(recent.keys().next().value!);
  }

  async #read(cache: DocumentCache): Promise<unknown> {
    let text: unknown;
    const load = async (): Promise<void> => {
      [text] = await Promise.all([cache.get(this.#key), cache.whenSynced, this.#ownership.load()]);
    };
    const warn = (cause: unknown): void => console.warn("hyroute: cannot read a document's cache", cause);
    await waitAtMost(longestLoad, load().catch(warn));
    this.#ownership.claimCache();
    return text;
  }

  #adopt(cached: unknown): void {
    const { doc, opened } = this.#unsaved;
    if (opened) return;
    const state = LogState.latestIn(doc, [cached, recent.get(this.#key), preloadedState(doc)]);
    if (state) this.#unsaved.adopt(state);
  }

  // The first write is at once, because a page may close right after it has shown the document.
  #writeSoon(): void {
    const write = (): void => {
      this.#timer = undefined;
      this.#write();
    };
    this.#timer ??= setTimeout(write, this.#written ? writeInterval : 0);
  }

  #write(): string | undefined {
    const { stored } = this.#unsaved;
    if (!stored.position) return undefined;
    const text = stored.encode();
    const store = async (): Promise<unknown> => this.#cache?.set(this.#key, text);
    // An application may close its cache before the provider has left.
    if (stored.position !== this.#written) store().catch(() => undefined);
    this.#written = stored.position;
    return text;
  }
}
