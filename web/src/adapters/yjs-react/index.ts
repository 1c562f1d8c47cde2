/**
 * A React hook for Yjs documents (docs/yjs.md). It is apart from hyroute/react, which must load without Yjs.
 *
 * @module
 */

import { useCallback, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { Doc } from "yjs";
import { inMicrotask } from "../../base/async.ts";
import type { HyrouteError, Runtime } from "../../index.ts";
import type { LogPage } from "../log-page.ts";
import { useResource } from "../react/use-resource.ts";
import { _hasOwnContents, HyrouteProvider, type ProviderOptions, type ProviderStatus } from "../yjs/index.ts";
import { dropped, isSaving, keepSaving, resumeSaving, watchSaving } from "./left-documents.ts";
import { useDocument } from "./use-document.ts";

/** Options of `useYjs`. */
export interface UseYjsOptions extends ProviderOptions {
  /** The document to share. By default the hook makes one for each name. */
  doc?: Doc | undefined;
  /**
   * The result of `preload`, or what a server has read with `GET logs/NAME.yjs`. The document has it from the first
   * render on. If the log has been deleted since, the hook returns a new document. Edits to the old one are lost. It is
   * read once for each name, so render the hook after `preload` has ended.
   */
  preloaded?: LogPage | null | undefined;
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
 * failure is not thrown, but returned as `error`. A `name` of null connects nothing. A stored document that the
 * component leaves goes on saving while its runtime is open.
 *
 * @example
 * ```tsx
 * import { useRuntime } from "hyroute/react";
 * import { useYjs } from "hyroute/yjs/react";
 *
 * export function Notes() {
 *   const { runtime } = useRuntime("localhost:8080");
 *   const { doc, synced, error } = useYjs(runtime, "notes");
 *   if (error) return <p>{error.message}</p>;
 *   return <button disabled={!synced} onClick={() => doc.getArray("notes").push(["new"])}>Add</button>;
 * }
 * ```
 */
export function useYjs(
  runtime: Runtime | null | undefined,
  name: string | null | undefined,
  { doc: given, awareness, cache, preloaded, store = true, ...options }: UseYjsOptions = {},
): UseYjsResult {
  const shown = useDocument(name, { given: given ?? awareness?.doc, preloaded, store });
  const { doc } = shown;
  const source = useMemo(() => runtime && { runtime, doc, awareness }, [runtime, doc, awareness]);
  const [failure, setFailure] = useState<{ provider: HyrouteProvider; error: HyrouteError }>();
  const [earlier, reportEarlier] = useEarlierError(name);
  const { value: provider, error } = useResource(
    source && name ? source : undefined,
    // A cache belongs to its document, so it may be a new object in each render.
    JSON.stringify([name, options, store, !!cache]),
    async ({ runtime, doc, awareness }, signal) => {
      const place = { runtime, name: name!, secret: options.secret };
      const provider = new HyrouteProvider(runtime, place.name, doc, { ...options, awareness, cache, store });
      // What an earlier runtime could not save is still in this document.
      if (shared.has(doc) && !given) reportEarlier(undefined);
      shared.add(doc);
      shown.watch(provider);
      if (store) resumeSaving(place, doc);
      provider.on("status", ({ status }) => status === "connected" && setFailure(undefined));
      provider.on("saved", (saved) => saved && provider.synced && setFailure(undefined));
      const off = provider.on("error", (error) => setFailure({ provider, error }));
      const release = (): void => {
        off();
        if (store) keepSaving(place, provider, reportEarlier);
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
  useUnsharedEdits(store && !given && !awareness ? name : undefined, doc, reportEarlier);
  const editedEarly = useEarlyEdits(preloaded && !provider ? doc : undefined);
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
    hasUnsyncedChanges: (useField(provider, "hasUnsyncedChanges") ?? editedEarly) || saving,
    saved: (useField(provider, "saved") ?? false) && !saving,
    error:
      error ??
      (failure?.provider === provider ? failure?.error : undefined) ??
      (saving || earlier?.reason === "undelivered" ? earlier : undefined) ??
      shown.error,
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
    inMicrotask(() => (mounted.current ? setEarlier({ ...mounted.current, error }) : error && console.error(error)));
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
      inMicrotask(() => {
        if (name && shown.current !== doc && !shared.has(doc) && _hasOwnContents(doc)) report(dropped(name));
      });
    };
  }, [name, doc, report]);
}

/** Whether a document has been edited while it waits for its first provider. */
function useEarlyEdits(doc: Doc | undefined): boolean {
  const subscribe = useCallback(
    (changed: () => void) => {
      doc?.on("update", changed);
      return () => doc?.off("update", changed);
    },
    [doc],
  );
  // `shared` has the document one render before the hook has its provider.
  const isFirst = useMemo(() => !!doc && !shared.has(doc), [doc]);
  const read = (): boolean => isFirst && _hasOwnContents(doc!);
  return useSyncExternalStore(subscribe, read, read);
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
