/**
 * A provider for Yjs documents (docs/yjs.md).
 *
 * @module
 */

import { Awareness } from "y-protocols/awareness";
import type { Doc, Transaction } from "yjs";
import { deferred, inMicrotask } from "../../base/async.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import { markRaw } from "../../base/frameworks.ts";
import { checkOptions, type OptionNames } from "../../base/option-names.ts";
import { badOption } from "../../base/options.ts";
import type { Member, Room, Runtime } from "../../index.ts";
import { CachedPosition, checkCache, type DocumentCache } from "./cached-position.ts";
import { isolateCallbacks } from "./callbacks.ts";
import { Changes } from "./changes.ts";
import { type Handler, Handlers, type ProviderEvents, type ProviderStatus, tellDocument } from "./events.ts";
import { libraryOf, offUnmergeable, onUnmergeable } from "./library.ts";
import { Ownership } from "./ownership.ts";
import { preloadDocument, preloadedContents } from "./preloaded.ts";
import { RemoteStates } from "./remote-states.ts";
import { changeSecret } from "./secret-change.ts";
import { Session } from "./session.ts";
import type { Storage } from "./storage.ts";
import { isCounted, Unsaved } from "./unsaved.ts";

/** Options of `HyrouteProvider`. */
export interface ProviderOptions {
  /** An instance to share with other providers. By default the provider creates one, and destroys it. */
  awareness?: Awareness;
  /**
   * The application's cache of this document. A visit then downloads only what has changed. The provider waits up to
   * 5 s for it to load.
   */
  cache?: DocumentCache | undefined;
  /** False waits for a call of `connect`. Default true. */
  connect?: boolean;
  /** @deprecated It has no effect, because a document opens no direct connections. */
  directLimit?: number;
  /** Fills the empty document that it is given. All members get that content once, if there is no log. */
  initialContent?: (doc: Doc) => unknown;
  /** As in `Runtime.join`. It encrypts the document and the awareness. */
  secret?: string;
  /**
   * False keeps the document only in the node's memory, where it ends with the room. Default true. With false,
   * `whenSaved`, `cache` and `initialContent` fail with `bad-option`. A document that was stored before, or that
   * another writer stores, is stored all the same.
   */
  store?: boolean;
}

const providerOptions: OptionNames<ProviderOptions> = {
  awareness: true,
  cache: true,
  connect: true,
  directLimit: true,
  initialContent: true,
  secret: true,
  store: true,
};

export type { LogPage } from "../log-page.ts";
/** For hyroute/yjs/react. @internal */
export { applyRemotely as _applyRemotely } from "./callbacks.ts";
/** For hyroute/yjs/react. @internal */
export {
  copyDocument as _copyDocument,
  hasOwnContents as _hasOwnContents,
  preloadedContents as _preloadedContents,
} from "./preloaded.ts";
export type { DocumentCache, ProviderEvents, ProviderStatus };
export { preloadDocument };

/**
 * Shares a Yjs document and its awareness with all providers of the same name, through the room `<name>.yjs`. The
 * constructor throws `bad-option` for an invalid argument. Later failures, such as `refused` with the reason
 * `forbidden` or `wrong-secret`, reject `whenSynced` and cause the event `error`.
 *
 * The provider waits out a node that is down, a taken name and a token function that fails. To give up, as when your
 * server refuses a token, close the runtime. Remote changes have the provider as their transaction origin.
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 * import { HyrouteProvider } from "hyroute/yjs";
 * import { Doc } from "yjs";
 *
 * const doc = new Doc();
 * const provider = new HyrouteProvider(await connect("localhost:8080"), "shopping", doc);
 * await provider.whenSynced;
 * doc.getArray("items").push(["milk"]);
 * await provider.whenSaved;
 * ```
 */
export class HyrouteProvider {
  /** The shared document. */
  readonly doc: Doc;
  /** The members' cursors and other awareness states, for an editor binding. */
  readonly awareness: Awareness;

  readonly #name: string;
  readonly #changes: Changes;
  readonly #stores: boolean;
  readonly #unsaved: Unsaved;
  readonly #position: CachedPosition;
  readonly #ownership: Ownership;
  readonly #join: (signal: AbortSignal) => Promise<Room>;
  readonly #ownsAwareness: boolean;
  readonly #handlers = new Handlers();
  #status: ProviderStatus = "disconnected";
  #synced = false;
  #readOnly = false;
  #announcedSaved: boolean;
  /** Why the provider disconnected, once it has left the room. */
  #ended: HyrouteError | undefined;
  /** The log is deleted or damaged, so nobody can load anything. */
  #unloadable: HyrouteError | undefined;
  #secret: string | undefined;
  #initialContent: ProviderOptions["initialContent"];
  /** The last change of which the application knows that it may be lost. */
  #reported = 0;
  #session: Session | undefined;
  #editReported = false;
  #whenSynced = deferred();
  #connection: AbortController | undefined;
  #left: Promise<void> = Promise.resolve();
  /** `disconnect` was called in this run of synchronous code, and `connect` can still undo it. */
  #disconnecting = false;
  #destroyed = false;

  constructor(runtime: Runtime, name: string, doc: Doc, options: ProviderOptions = {}) {
    if (typeof runtime?.join !== "function") throw badOption("runtime", "the awaited result of connect()", runtime);
    if (typeof name !== "string" || !name) throw badOption("name", "a non-empty string", name);
    if (typeof doc?.transact !== "function") throw badOption("doc", "a Y.Doc", doc);
    checkOptions("HyrouteProvider", options, providerOptions);
    const { awareness, cache, connect = true, initialContent, secret, store = true } = options;
    if (typeof store !== "boolean") throw badOption("store", "true or false", store);
    if (!store && preloadedContents(doc)) throw badOption("store", "true for a preloaded document", store);
    if (initialContent !== undefined && (typeof initialContent !== "function" || !store))
      throw badOption("initialContent", "a function, for a stored document", initialContent);
    checkCache(cache, store);

    markRaw(this);
    this.doc = doc;
    this.awareness = awareness ?? new Awareness(doc);
    this.#ownsAwareness = !awareness;
    isolateCallbacks(doc);
    isolateCallbacks(this.awareness);
    this.#name = `${name}.yjs`;
    this.#changes = new Changes(doc, this, (number) => this.#announceChanges(number));
    this.#stores = store;
    this.#unsaved = new Unsaved(doc, this, this.#changes);
    this.#ownership = new Ownership(runtime._user, cache, doc, this.#changes);
    this.#position = new CachedPosition(this.#name, this.#unsaved, cache, this.#ownership);
    this.#announcedSaved = this.saved;
    this.#secret = secret;
    this.#initialContent = initialContent;
    this.#join = (signal) => {
      const provider = { after: this.#unsaved.stored.position, temporary: !store };
      return runtime.join(this.#name, { directLimit: 0, persist: true, signal, secret: this.#secret, provider });
    };
    doc.on("destroy", this.destroy);
    doc.on("update", this.#reportReadOnlyEdit);
    doc.on("beforeTransaction", this.#finishDisconnecting);
    onUnmergeable(doc, this.#refuseUpdate);
    if (connect) this.connect();
  }

  /** Whether the provider is in its room. */
  get status(): ProviderStatus {
    return this.#disconnecting ? "disconnected" : this.#status;
  }

  /** True once the document has been loaded from the node. */
  get synced(): boolean {
    return this.#synced && !this.#disconnecting;
  }

  /** True if the user may only observe the room. Edits then stay in this copy. False until the first connection. */
  get readOnly(): boolean {
    return this.#readOnly;
  }

  /** The provider's room while it is in one, for its `members` and `remove`. Its messages belong to the provider. */
  get room(): Room | undefined {
    return this.#disconnecting ? undefined : this.#session?.room;
  }

  /** How many changes to this copy have not reached the node. */
  get unsyncedChanges(): number {
    return this.#changes.unsynced;
  }

  /** Whether `unsyncedChanges` is above 0. */
  get hasUnsyncedChanges(): boolean {
    return this.#changes.unsynced > 0;
  }

  /** Resolves when `synced` becomes true after the latest `connect`. Rejects if the provider disconnects first. */
  get whenSynced(): Promise<void> {
    return this.#whenSynced.promise;
  }

  /** Whether the node has stored all changes to this copy, and all that they build on. False with `store: false`. */
  get saved(): boolean {
    return this.#stores && !this.#unloadable && this.#changes.unsynced === 0;
  }

  /**
   * Resolves when the node has stored all that the document has now. Rejects if the node refuses it, or if the provider
   * disconnects first.
   */
  get whenSaved(): Promise<void> {
    if (!this.#stores) return Promise.reject(badOption("store", "true for whenSaved", false));
    if (this.#unloadable && this.#status === "disconnected") return handled(Promise.reject(this.#unloadable));
    // What an earlier connection has saved may be gone.
    const loading = this.#status !== "disconnected" && !this.#synced && this.#unsaved.pending.length === 0;
    if (loading && (this.doc.store.clients.size > 0 || this.#unloadable))
      return handled(this.whenSynced.then(() => this.whenSaved));
    const saved = this.#unsaved.wait();
    if (this.#ended) this.#unsaved.reject(this.#ended);
    return saved;
  }

  /** The member that has sent the awareness state of a client ID. The node has verified its `user` and `address`. */
  memberOf(clientID: number): Member | undefined {
    if (typeof clientID !== "number") throw badOption("clientID", "a key of awareness.getStates()", clientID);
    if (clientID === this.awareness.clientID) return this.room?.self;
    const sender = RemoteStates.of(this.awareness).senderOf(this, clientID);
    return sender && (this.room?.others.find(({ id }) => id === sender.id) ?? sender);
  }

  /** Adds an event handler and returns a function that removes it. */
  on<Name extends keyof ProviderEvents>(name: Name, handler: Handler<Name>): () => void {
    if (typeof handler !== "function") throw badOption("handler", "a function", handler);
    this.#handlers.add(name, handler);
    return () => this.off(name, handler);
  }

  /** Like `on`, for the next event only. */
  once<Name extends keyof ProviderEvents>(name: Name, handler: Handler<Name>): () => void {
    const off = this.on(name, (event) => {
      off();
      return handler(event);
    });
    return off;
  }

  /** Removes an event handler. */
  off<Name extends keyof ProviderEvents>(name: Name, handler: Handler<Name>): void {
    this.#handlers.remove(name, handler);
  }

  /** Joins the room. Edits made in the meantime, here and elsewhere, are merged. */
  connect(): void {
    if (this.#destroyed) throw new HyrouteError("closed", "this Yjs provider is destroyed");
    if (this.#disconnecting) this.#undoDisconnecting();
    if (this.#status !== "disconnected") return;
    if (this.#connection) this.#whenSynced = deferred();
    this.#ended = undefined;
    this.#reported = 0;
    this.#connection = new AbortController();
    const { signal } = this.#connection;
    const restored = this.#position.restore();
    const joined = restored?.then(() => this.#join(signal)) ?? this.#join(signal);
    joined.then(
      (room) => (signal.aborted ? room.leave() : this.#attach(room, signal)),
      (error: HyrouteError) => signal.aborted || this.#end(error),
    );
    this.#setStatus("connecting");
  }

  /**
   * Delivers the changes and leaves the room. If some remain, `hasUnsyncedChanges` stays true. Never rejects. A
   * provider that is still connecting delivers nothing, so a script awaits `whenSaved` first.
   */
  disconnect(): Promise<void> {
    if (!this.#session) {
      if (this.#status !== "disconnected") this.#end();
      return this.#left;
    }
    // Under StrictMode, an editor disconnects and connects as it mounts. If it is rendered only while the provider is
    // synced, an event in between would unmount it, and nothing would connect again.
    this.#disconnecting = true;
    return Promise.resolve().then(() => {
      this.#finishDisconnecting();
      return this.#left;
    });
  }

  /**
   * Encrypts the stored document with another secret, or with null none, and connects again. The node switches in one
   * step. Other members then get `wrong-secret`. It needs the permission `manage`. After an error with `maybe`, either
   * secret may be in force.
   */
  async changeSecret(secret: string | null): Promise<void> {
    if (secret !== null && (typeof secret !== "string" || !secret))
      throw new HyrouteError("bad-option", "secret must be a non-empty string, or null for none");
    const storage = await this.#loadedStorage("changeSecret");
    storage.halt();
    try {
      await changeSecret(storage.log!, this.doc, secret);
      this.#secret = secret ?? undefined;
    } finally {
      if (this.#session?.storage === storage) {
        this.#end();
        if (!this.#destroyed) this.connect();
      }
    }
  }

  /** Deletes the stored document permanently. All its providers end with `log-deleted`. It needs `manage`. */
  async deleteDocument(): Promise<void> {
    // The error ends this provider's membership, which may be before the node's answer.
    await (await this.#loadedStorage("deleteDocument")).log!.delete({ permanent: true }).catch((error) => {
      if (this.#unloadable?.reason !== "log-deleted") throw error;
    });
  }

  /** Disconnects for good. The runtime and the document stay usable. */
  readonly destroy = (): Promise<void> => {
    if (this.#destroyed) return this.#left;
    this.#destroyed = true;
    this.#end();
    this.#changes.stop();
    this.#unsaved.stop();
    this.doc.off("destroy", this.destroy);
    this.doc.off("update", this.#reportReadOnlyEdit);
    this.doc.off("beforeTransaction", this.#finishDisconnecting);
    offUnmergeable(this.doc, this.#refuseUpdate);
    if (this.#ownsAwareness) this.awareness.destroy();
    return this.#left;
  };

  readonly #refuseUpdate = (error: HyrouteError): void => {
    this.#end(error);
    void this.destroy();
  };

  // Also before an edit, which must stay in this copy.
  readonly #finishDisconnecting = (): void => {
    if (this.#disconnecting) this.#end();
  };

  #undoDisconnecting(): void {
    this.#disconnecting = false;
    const [session, synced] = [this.#session, this.#synced];
    // The caller may wait for the events of a new connection.
    inMicrotask(() => {
      if (this.#session === session) this.#handlers.emit("status", { status: this.status });
      if (synced && this.synced) this.#announceSynced(true);
    });
  }

  async #loadedStorage(method: string): Promise<Storage> {
    if (!this.#stores) throw badOption("store", `true for ${method}`, false);
    if (this.#status !== "disconnected") await this.whenSynced;
    const storage = this.#session?.storage;
    if (!storage?.log) throw this.#unloadable ?? new HyrouteError("closed", `${method} needs a connected Yjs provider`);
    return storage;
  }

  async #makeInitialContent(): Promise<Doc> {
    // The application fills it with types from its own copy of Yjs.
    const doc = new (libraryOf(this.doc).Doc)();
    try {
      await this.#initialContent!(doc);
      return doc;
    } catch (cause) {
      throw new HyrouteError("bad-option", `initialContent has thrown: ${messageOf(cause)}`, { cause });
    }
  }

  #attach(room: Room, signal: AbortSignal): void {
    if (room.status === "closed") {
      this.#end();
      return;
    }
    try {
      this.#ownership.claim();
    } catch (error) {
      void room.leave();
      this.#end(error as HyrouteError);
      return;
    }
    this.#session = new Session(room, this, this.#unsaved, {
      stores: this.#stores,
      sharesAwareness: !this.#ownsAwareness,
      initialContent: () => this.#initialContent && this.#makeInitialContent(),
      synced: () => this.#setSynced(!signal.aborted),
      changed: () => {
        this.#setReadOnly(room.self.readOnly);
        if (!signal.aborted) this.#setStatus(room.status === "joined" ? "connected" : "connecting");
      },
      failed: (error) => this.#handlers.emit("error", error),
      closed: (error) => {
        this.#end(error);
        // A later token may be accepted.
        if (error?.reason === "token-refused" && !this.#destroyed) this.connect();
      },
    });
    this.#session.start();
  }

  #end(error?: HyrouteError): void {
    const refused = error !== undefined && error.code !== "closed";
    const [session, connection, { last }] = [this.#session, this.#connection, this.#changes];
    if (refused) this.#reported = last;
    if (error?.reason === "log-damaged" || error?.reason === "log-deleted") this.#unloadable = error;
    connection?.abort();
    this.#disconnecting = false;
    this.#session = undefined;
    this.#position.save();
    this.#left = Promise.all([this.#left, session?.stop()]).then(() => {
      this.#position.save();
      // A later connection takes over what this one has left.
      if (this.#connection !== connection) return;
      this.#reportLoss(last);
      this.#giveUpSaving(error);
    });
    this.#whenSynced.reject(error ?? new HyrouteError("closed", "the Yjs provider disconnected before it had synced"));
    this.#setSynced(false);
    this.#setStatus("disconnected");
    this.#announceSaved();
    if (refused) this.#handlers.emit("error", error);
  }

  /** Reports those of the changes so far that the node should have got. */
  #reportLoss(lastBeforeLeaving: number): void {
    // The loss of the log gets a later number if it is noticed only while leaving.
    const lost = this.#unsaved.pending.find((one) => one.serial === 0 && isCounted(one));
    const last = Math.max(lastBeforeLeaving, lost?.change ?? 0);
    const missing = this.#changes.unsynced - (this.#changes.last - last);
    if (missing <= 0 || last <= this.#reported || (this.#readOnly && this.#editReported)) return;
    this.#reported = last;
    const text = `the Yjs provider left the room ${this.#name} with ${missing} changes that may not be saved`;
    this.#handlers.emit("error", new HyrouteError("closed", text, { reason: "undelivered", maybe: true }));
  }

  #giveUpSaving(error = new HyrouteError("closed", "the Yjs provider disconnected before it had saved")): void {
    if (this.#status !== "disconnected") return;
    this.#ended ??= error;
    this.#unsaved.reject(this.#ended);
  }

  #announceChanges(number: number): void {
    this.#handlers.emit("unsyncedChanges", { number });
    this.#announceSaved();
  }

  #announceSaved(): void {
    if (this.#announcedSaved === this.saved) return;
    this.#announcedSaved = this.saved;
    this.#handlers.emit("saved", this.saved);
  }

  #setStatus(status: ProviderStatus): void {
    if (this.#status === status) return;
    this.#status = status;
    this.#handlers.emit("status", { status });
  }

  #setReadOnly(readOnly: boolean): void {
    if (this.#readOnly === readOnly) return;
    this.#readOnly = readOnly;
    this.#editReported = false;
    this.#handlers.emit("readOnly", readOnly);
  }

  readonly #reportReadOnlyEdit = (_update: Uint8Array, _origin: unknown, _doc: Doc, edit: Transaction): void => {
    if (!this.#session?.room.self.readOnly || this.#editReported || !edit.local || !this.#changes.counts(edit)) return;
    this.#editReported = true;
    const text = `this member of the room ${this.#name} is read-only, so its edits reach nobody`;
    this.#handlers.emit("error", new HyrouteError("refused", text, { reason: "read-only" }));
  };

  #setSynced(synced: boolean): void {
    if (this.#synced === synced) return;
    this.#synced = synced;
    if (synced) {
      this.#whenSynced.resolve();
      this.#initialContent = this.#unloadable = undefined;
      this.#announceSaved();
    }
    tellDocument(this.doc, this, this.#synced);
    this.#announceSynced(synced);
  }

  #announceSynced(synced: boolean): void {
    this.#handlers.emit("sync", synced);
    this.#handlers.emit("synced", synced);
  }
}

/** A promise from a getter is often not awaited, so it must not become an unhandled rejection. */
function handled(promise: Promise<void>): Promise<void> {
  promise.catch(() => undefined);
  return promise;
}
