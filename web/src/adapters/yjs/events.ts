import type { Doc } from "yjs";
import type { HyrouteError } from "../../base/errors.ts";
import { inCurrentZone } from "../../base/frameworks.ts";
import { report } from "../../base/report.ts";
import { warnIfUnknown } from "../../base/unknown-names.ts";

/** Whether a provider is in its room. */
export type ProviderStatus = "connecting" | "connected" | "disconnected";

/** The events of a provider. */
export interface ProviderEvents {
  /** `status` has changed. */
  status: { readonly status: ProviderStatus };
  /** `synced` has changed. */
  sync: boolean;
  /** The same, under the other name that y-websocket has for it. */
  synced: boolean;
  /** `readOnly` has changed. */
  readOnly: boolean;
  /** `unsyncedChanges` has changed. */
  unsyncedChanges: { readonly number: number };
  /** `saved` has changed. */
  saved: boolean;
  /**
   * The node refused or ended the membership, or refused to store changes. Or a cursor or the log is unreadable, a
   * remote change made an observer throw, a read-only member edited, or the provider left with changes that it could
   * not deliver.
   */
  error: HyrouteError;
}

export type Handler<Name extends keyof ProviderEvents> = (event: ProviderEvents[Name]) => unknown;

// Lexical's provider interface has these too. They never occur, and an application cannot keep it from subscribing.
const foreignEvents = ["reload", "update"];

/** The event handlers of a provider. */
export class Handlers {
  // Each handler, with what is called for it.
  readonly #byName: { [Name in keyof ProviderEvents]: Map<Handler<Name>, Handler<Name>> } = {
    status: new Map(),
    sync: new Map(),
    synced: new Map(),
    readOnly: new Map(),
    unsyncedChanges: new Map(),
    saved: new Map(),
    error: new Map(),
  };

  add<Name extends keyof ProviderEvents>(name: Name, handler: Handler<Name>): void {
    // Not refused, because editor bindings also subscribe to the events of other providers.
    warnIfUnknown("Yjs provider event", name, [...Object.keys(this.#byName), ...foreignEvents]);
    this.#byName[name]?.set(handler, inCurrentZone(handler));
  }

  remove<Name extends keyof ProviderEvents>(name: Name, handler: Handler<Name>): void {
    this.#byName[name]?.delete(handler);
  }

  emit<Name extends keyof ProviderEvents>(name: Name, event: ProviderEvents[Name]): void {
    const handlers = [...this.#byName[name].values()];
    if (name === "error" && handlers.length === 0) console.error(event);
    for (const handler of handlers) {
      try {
        handler(event);
      } catch (cause) {
        report(cause);
      }
    }
  }
}

const syncedProviders = new WeakMap<Doc, Set<unknown>>();

/** Sets `doc.isSynced`, which is true while any of a document's providers is synced, and with it `doc.isLoaded`. */
export function tellDocument(doc: Doc, provider: unknown, synced: boolean): void {
  const providers = syncedProviders.get(doc) ?? new Set();
  syncedProviders.set(doc, providers);
  if (synced) providers.add(provider);
  else providers.delete(provider);
  if (doc.isSynced !== providers.size > 0) doc.emit("sync", [providers.size > 0, doc]);
}
