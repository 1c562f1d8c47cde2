/**
 * A React hook for Yjs documents (docs/yjs.md). It is apart from hyroute/react, which must load without Yjs.
 *
 * @module
 */
import { useCallback, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import { Doc } from "yjs";
import type { HyrouteError, Runtime } from "../../index.ts";
import { useResource } from "../react/use-resource.ts";
import { HyrouteProvider, type ProviderOptions, type ProviderStatus } from "../yjs/index.ts";
import { dropped, isSaving, keepSaving, resumeSaving, watchSaving } from "./left-documents.ts";

/** Options of `useYjs`. */
export interface UseYjsOptions extends ProviderOptions {
  /** The document to share. By default the hook makes one for each name. */
  doc?: Doc;
}

/** The result of `useYjs`. */
export interface UseYjsResult {
  /** It can be edited from the first render, and stays the same when the runtime changes. */
  readonly doc: Doc;
  /** Undefined until there is a runtime. */
  readonly provider: HyrouteProvider | undefined;
  /** The provider's status. It is `connecting` while the hook waits for a runtime. */
  readonly status: ProviderStatus;
  /** True once the document has been loaded. */
  readonly synced: boolean;
  /** True if the user may only read the document. */
  readonly readOnly: boolean;
  /** Also true while edits to a document that was shown earlier are being saved. */
  readonly hasUnsyncedChanges: boolean;
  /** With `store`, whether the node has all edits made in this copy, and in those shown earlier. */
  readonly saved: boolean;
  /** The provider's latest error, until it connects again or has saved; or why an earlier document is not saved. */
  readonly error: HyrouteError | undefined;
}

const events = ["status", "synced", "readOnly", "unsyncedChanges", "saved"] as const;
// How long `synced` outlasts a disconnect.
const reconnectGrace = 1000;
// The documents that have had a provider.
const shared = new WeakSet<Doc>();

/**
 * Shares a Yjs document while the component is mounted. It takes the options and defaults of `HyrouteProvider`. A
 * failure is not thrown, but returned as `error`.
 *
 * @example
 * ```tsx
 * import { useRuntime } from "hyroute/react";
 * import { useYjs } from "hyroute/yjs/react";
 *
 * export function Notes() {
 *   const { runtime } = useRuntime("localhost:8080");
 *   const { doc, synced, error } = useYjs(runtime, "notes", { store: true });
 *   if (error) return <p>{error.message}</p>;
 *   return <button disabled={!synced} onClick={() => doc.getArray("notes").push(["new"])}>Add</button>;
 * }
 * ```
 */
export function useYjs(
  runtime: Runtime | null | undefined,
  name: string | null | undefined,
  { doc: given, awareness, ...options }: UseYjsOptions = {},
): UseYjsResult {
  const doc = useDocument(name, given ?? awareness?.doc);
  const source = useMemo(() => runtime && { runtime, doc, awareness }, [runtime, doc, awareness]);
  const [failure, setFailure] = useState<{ provider: HyrouteProvider; error: HyrouteError }>();
  const [earlier, reportEarlier] = useEarlierError(name);
  const { value: provider, error } = useResource(
    source && name ? source : undefined,
    JSON.stringify([name, options]),
    async ({ runtime, doc, awareness }, signal) => {
      const place = { runtime, name: name!, secret: options.secret };
      const provider = new HyrouteProvider(runtime, place.name, doc, { ...options, awareness });
      // What an earlier runtime could not save is still in this document.
      if (shared.has(doc) && !given) reportEarlier(undefined);
      shared.add(doc);
      if (options.store) resumeSaving(place, doc);
      provider.on("status", ({ status }) => status === "connected" && setFailure(undefined));
      provider.on("saved", (saved) => saved && provider.synced && setFailure(undefined));
      const off = provider.on("error", (error) => setFailure({ provider, error }));
      const release = (): void => {
        off();
        if (options.store) keepSaving(place, provider, reportEarlier);
        else {
          provider.on("error", reportEarlier);
          void provider.destroy();
        }
      };
      signal.addEventListener("abort", release);
      return provider;
    },
    () => undefined,
  );
  useUnsharedEdits(options.store && !given && !awareness ? name : undefined, doc, reportEarlier);
  const saving = useSyncExternalStore(
    watchSaving,
    () => isSaving(runtime),
    () => false,
  );

  return {
    doc,
    provider,
    status:
      useField(provider, "status") ?? (name && !error && options.connect !== false ? "connecting" : "disconnected"),
    synced: useSynced(provider, failure?.provider === provider),
    readOnly: useField(provider, "readOnly") ?? false,
    hasUnsyncedChanges: (useField(provider, "hasUnsyncedChanges") ?? false) || saving,
    saved: (useField(provider, "saved") ?? false) && !saving,
    error:
      error ??
      (failure?.provider === provider ? failure?.error : undefined) ??
      (saving || earlier?.reason === "undelivered" ? earlier : undefined),
  };
}

/**
 * Under StrictMode, Lexical disconnects the provider as it mounts, and connects it some renders later. An editor that
 * is rendered only while `synced` must last until then.
 */
function useSynced(provider: HyrouteProvider | undefined, failed: boolean): boolean {
  const synced = useField(provider, "synced") ?? false;
  const disconnected = useField(provider, "status") === "disconnected";
  const [held, setHeld] = useState<HyrouteProvider>();
  if (synced && held !== provider) setHeld(provider);
  if (failed && !synced && held) setHeld(undefined);
  useEffect(() => {
    if (!disconnected) return;
    const timer = setTimeout(() => setHeld(undefined), reconnectGrace);
    return () => clearTimeout(timer);
  }, [disconnected]);
  return synced || (!!provider && held === provider);
}

/** The latest error about a document that is no longer shown, until the name changes again. */
function useEarlierError(name: string | null | undefined): [HyrouteError | undefined, (error?: HyrouteError) => void] {
  const [earlier, setEarlier] = useState<{ name: typeof name; error: HyrouteError | undefined }>();
  const mounted = useRef<{ name: typeof name }>(undefined);
  useEffect(() => {
    mounted.current = { name };
    setEarlier(undefined);
    return () => {
      mounted.current = undefined;
    };
  }, [name]);
  // Later, because a change of the name runs the clean-up of all effects first.
  const report = useCallback((error?: HyrouteError) => {
    queueMicrotask(() => (mounted.current ? setEarlier({ ...mounted.current, error }) : error && console.error(error)));
  }, []);
  return [earlier?.name === name ? earlier?.error : undefined, report];
}

/** Reports the edits to a document that is left before there was a runtime to save them. */
function useUnsharedEdits(name: string | null | undefined, doc: Doc, report: (error: HyrouteError) => void): void {
  const shown = useRef<Doc>(undefined);
  useEffect(() => {
    shown.current = doc;
    return () => {
      shown.current = undefined;
      // StrictMode mounts it again at once.
      queueMicrotask(() => {
        if (name && shown.current !== doc && !shared.has(doc) && doc.store.clients.size > 0) report(dropped(name));
      });
    };
  }, [name, doc, report]);
}

// A new name gets a new document, or the two would be merged. It is state, because React may discard a memo.
function useDocument(name: string | null | undefined, given: Doc | undefined): Doc {
  const [own, setOwn] = useState(() => ({ name, doc: new Doc() }));
  if (own.name === name) return given ?? own.doc;
  const doc = new Doc();
  setOwn({ name, doc });
  return given ?? doc;
}

function useField<Name extends keyof HyrouteProvider>(
  provider: HyrouteProvider | undefined,
  name: Name,
): HyrouteProvider[Name] | undefined {
  const subscribe = useCallback(
    (changed: () => void) => {
      for (const event of events) provider?.on(event, changed);
      return () => {
        for (const event of events) provider?.off(event, changed);
      };
    },
    [provider],
  );
  const read = (): HyrouteProvider[Name] | undefined => provider?.[name];
  return useSyncExternalStore(subscribe, read, read);
}
