// Documents that useYjs no longer shows, and whose edits are not saved yet.

import { type Doc, encodeStateAsUpdate } from "yjs";
import { inMicrotask } from "../../base/async.ts";
import { HyrouteError } from "../../base/errors.ts";
import type { Runtime } from "../../index.ts";
import { _applyRemotely, _copyDocument, _preloadedContents, HyrouteProvider } from "../yjs/index.ts";

/** Where a document is stored. */
export interface Place {
  readonly runtime: Runtime;
  readonly name: string;
  readonly secret: string | undefined;
}

const left = new Set<LeftDocument>();
const listeners = new Set<() => void>();

/** Calls back when `isSaving` may have changed. Returns a function that stops it. */
export function watchSaving(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Whether a runtime is still saving any such document. */
export function isSaving(runtime: Runtime | null | undefined): boolean {
  return [...left].some(({ place }) => place.runtime === runtime);
}

/** Gives a document the unsaved edits that were left at its place. Its provider then saves them. */
export function resumeSaving({ runtime, name, secret }: Place, doc: Doc): void {
  for (const one of left) {
    const { place, original } = one;
    if (place.name !== name || (original !== doc && (place.runtime !== runtime || place.secret !== secret))) continue;
    // Its preloaded content would count as edits in another document, so it goes on saving by itself.
    if (original !== doc && _preloadedContents(one.doc)) continue;
    if (original !== doc) _applyRemotely(doc, null, encodeStateAsUpdate(one.doc));
    one.end();
  }
}

/** Destroys a provider. What that cannot save, another one goes on saving; `report` is told if that fails. */
export function keepSaving(place: Place, provider: HyrouteProvider, report: (error: HyrouteError) => void): void {
  if (provider.hasUnsyncedChanges) new LeftDocument(place, provider.doc, report).start(provider);
  else void provider.destroy();
}

export function dropped(name: string): HyrouteError {
  const text = `useYjs has left the document ${name} with changes that are not saved`;
  return new HyrouteError("closed", text, { reason: "undelivered", maybe: true });
}

class LeftDocument {
  readonly place: Place;
  readonly original: Doc;
  /** The original, and later a copy, because the application may destroy the original or share it elsewhere. */
  doc: Doc;
  readonly #report: (error: HyrouteError) => void;

  constructor(place: Place, doc: Doc, report: (error: HyrouteError) => void) {
    this.place = place;
    this.original = this.doc = doc;
    this.#report = report;
  }

  start(provider: HyrouteProvider): void {
    // One that is disconnected was refused, or told to stay away.
    const maySave = provider.status !== "disconnected" && !provider.readOnly;
    left.add(this);
    notify();
    provider.on("error", () => undefined); // the outcome is reported here
    void provider.destroy().then(() => {
      if (!left.has(this) || !provider.hasUnsyncedChanges) this.end();
      else if (maySave) this.#saveCopy();
      else this.#giveUp();
    });
  }

  end(): void {
    if (!left.delete(this)) return;
    if (this.doc !== this.original) this.doc.destroy();
    notify();
  }

  #saveCopy(): void {
    const { runtime, name, secret } = this.place;
    this.doc = _copyDocument(this.original);
    const provider = new HyrouteProvider(runtime, name, this.doc, { store: true, secret });
    provider.awareness.setLocalState(null);
    provider.on("saved", (saved) => saved && this.end());
    provider.on("error", (error) => left.has(this) && this.#report(error));
    provider.on("readOnly", (readOnly) => readOnly && this.#giveUp());
    // It connects again at once after some refusals.
    provider.on("status", () => inMicrotask(() => provider.status === "disconnected" && this.#giveUp()));
  }

  #giveUp(): void {
    if (left.has(this)) this.#report(dropped(this.place.name));
    this.end();
  }
}

function notify(): void {
  for (const listener of listeners) listener();
}
