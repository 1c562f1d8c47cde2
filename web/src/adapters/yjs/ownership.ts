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
// The provider that has joined last with each document.
const lastProviders = new WeakMap<Doc, { user: User; changes: Changes }>();

/** Whose edits a provider's document and cache hold. */
export class Ownership {
  readonly #user: User | undefined;
  readonly #cache: Cache | undefined;
  // Undefined until the cache has answered.
  #stored: string | undefined;

  /** A test double of a runtime has no `user`. */
  constructor(user: User | undefined, cache: Cache | undefined) {
    this.#user = user;
    this.#cache = cache;
  }

  /** Reads whose the cache is. */
  async load(): Promise<void> {
    const stored = await this.#cache?.get(cacheKey);
    this.#stored = typeof stored === "string" ? stored : "";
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
  claim(doc: Doc, changes: Changes): void {
    const user = this.#user;
    const last = lastProviders.get(doc);
    if (last?.changes.unsynced && user?.excludes(last.user.mark)) throw foreign("document", "make a new Y.Doc");
    this.claimCache();
    if (user) lastProviders.set(doc, { user, changes });
  }
}

function foreign(what: string, advice: string): HyrouteError {
  return new HyrouteError("bad-option", `the ${what} belongs to another user; ${advice}`, { reason: "other-user" });
}
