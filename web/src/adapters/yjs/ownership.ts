// Keeps one user's edits from being shared and stored as those of the next.
import type { Doc } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import type { User } from "../../base/user.ts";
import type { Changes } from "./changes.ts";

/** The part of a `DocumentCache` that this needs. */
interface Cache {
  get(key: string): unknown;
  set(key: string, value: string): unknown;
}

const cacheKey = "hyroute user";
// The application's cache may return anything.
const markSyntax = /^\["(?:[^"\\]|\\.)*","(?:[^"\\]|\\.)*"\]$/;
// For each document, the provider that answers for its unsaved edits.
const lastProviders = new WeakMap<Doc, { user: User; changes: Changes }>();

/** Whose edits a provider's document and cache hold. */
export class Ownership {
  readonly #user: User | undefined;
  readonly #cache: Cache | undefined;
  readonly #doc: Doc;
  readonly #changes: Changes;
  // Undefined until the cache has answered.
  #stored: string | undefined;

  /** A test double of a runtime has no `user`. */
  constructor(user: User | undefined, cache: Cache | undefined, doc: Doc, changes: Changes) {
    this.#user = user;
    this.#cache = cache;
    this.#doc = doc;
    this.#changes = changes;
    // A provider that stays offline never gets to `claim`.
    if (!lastProviders.get(doc)?.changes.unsynced) this.#takeDocument();
  }

  /** Reads whose the cache is. */
  async load(): Promise<void> {
    const stored = await this.#cache?.get(cacheKey);
    this.#stored = typeof stored === "string" && markSyntax.test(stored) ? stored : "";
  }

  /** Makes the cache that of the runtime's user, if that user is known yet. Throws if it is another user's. */
  claimCache(): void {
    const mark = this.#user?.mark;
    if (this.#user?.excludes(this.#stored)) throw foreign("cache", "put the user into the cache's name");
    if (!mark || this.#stored === undefined || this.#stored === mark) return;
    this.#stored = mark;
    const store = async (): Promise<unknown> => this.#cache?.set(cacheKey, mark);
    store().catch(() => undefined); // then the cache keeps no edits either
  }

  /** The provider has joined, and is about to share the document. Throws if that has another user's edits. */
  claim(): void {
    const last = lastProviders.get(this.#doc);
    if (last?.changes.unsynced && this.#user?.excludes(last.user.mark)) throw foreign("document", "make a new Y.Doc");
    this.claimCache();
    this.#takeDocument();
  }

  #takeDocument(): void {
    if (this.#user) lastProviders.set(this.#doc, { user: this.#user, changes: this.#changes });
  }
}

function foreign(what: string, advice: string): HyrouteError {
  return new HyrouteError("bad-option", `the ${what} belongs to another user; ${advice}`, { reason: "other-user" });
}
