// Keeps an exception in the application's code from interrupting Yjs or a provider.
import type { Awareness } from "y-protocols/awareness";
import type { Doc, Transaction } from "yjs";
import { report } from "../../base/report.ts";
import { applyUpdate, libraryOf } from "./library.ts";
import { sharedByScripts } from "./shared-state.ts";

const isolated = sharedByScripts("isolated.1", () => new WeakSet<Doc | Awareness>());
let reportException = report;

/**
 * Has a document or an awareness call all its event handlers, and report their exceptions. On its own, it stops at the
 * first that throws, so a provider would miss the event. After most events, a document then emits none ever again.
 */
export function isolateCallbacks(source: Doc | Awareness): void {
  if (isolated.has(source)) return;
  isolated.add(source);
  source.emit = (name: string, values: unknown[]): void => {
    const handlers = [...(source._observers.get(name) ?? [])];
    for (const handler of handlers) attempt(() => handler(...values));
  };
  if (!("gcFilter" in source)) return;
  const { gcFilter } = source;
  source.gcFilter = (item) => attempt(() => gcFilter.call(source, item)) ?? false;
}

/** Each provider isolates the callbacks of its document. */
export function hasHadProvider(doc: Doc): boolean {
  return isolated.has(doc);
}

/** Runs `apply` as a remote transaction. It throws what `apply` throws, and reports the exceptions of observers. */
export function transactRemotely(doc: Doc, origin: unknown, apply: (transaction: Transaction) => void): void {
  const failures: unknown[] = [];
  const applyOrFail = (transaction: Transaction): void => {
    try {
      apply(transaction);
    } catch (cause) {
      failures.push(cause);
    }
  };
  attempt(() => libraryOf(doc).transact(doc, applyOrFail, origin, false));
  if (failures.length > 0) throw failures[0];
}

/** Applies an update in a remote transaction. */
export function applyRemotely(doc: Doc, origin: unknown, update: Uint8Array): void {
  transactRemotely(doc, origin, () => applyUpdate(doc, update));
}

/** Runs `action`. Returns its exception and those of the callbacks that it has caused, instead of reporting them. */
export function collectExceptions(action: () => void): unknown[] {
  const exceptions: unknown[] = [];
  const outer = reportException;
  reportException = (cause) => exceptions.push(cause);
  attempt(action);
  reportException = outer;
  return exceptions;
}

/** Returns the result of an action that runs the application's code, or reports its exception. */
export function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (cause) {
    reportException(cause);
    return undefined;
  }
}
