import { useState } from "react";
import { Doc } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import type { LogPage } from "../log-page.ts";
import { _preloadedContents, type HyrouteProvider, preloadDocument } from "../yjs/index.ts";

interface DocumentOptions {
  readonly given: Doc | undefined;
  readonly preloaded: LogPage | null | undefined;
  readonly store: boolean;
}

interface OwnDocument {
  readonly name: string | null | undefined;
  readonly doc: Doc;
  /** What the document was filled with. */
  readonly page?: LogPage;
  /** Why it could not be filled. */
  readonly error?: HyrouteError;
}

interface ShownDocument extends Pick<OwnDocument, "doc" | "error"> {
  /** Replaces the document if this provider finds that its preloaded content has been deleted. */
  watch(provider: HyrouteProvider): void;
}

// The pages that the node's answer has replaced. A component that mounts again must not show deleted text again.
const outdated = new WeakSet<LogPage>();

/** A new name gets a new document, or the two would be merged. It is state, because React may discard a memo. */
export function useDocument(name: OwnDocument["name"], options: DocumentOptions): ShownDocument {
  const [kept, keep] = useState(() => makeDocument(name, options));
  // A page that stays while the name changes is the previous document's.
  const preloaded = kept.name && options.preloaded === kept.page ? undefined : options.preloaded;
  const own = kept.name === name ? kept : makeDocument(name, { ...options, preloaded });
  if (own !== kept) keep(own);

  const watch = (provider: HyrouteProvider): void => {
    const { doc, page } = own;
    if (!page) return;
    provider.on("synced", () => outdated.add(page));
    provider.on("error", ({ reason }) => {
      if (!_preloadedContents(doc) || (reason !== "log-lost" && reason !== "log-deleted")) return;
      outdated.add(page);
      const empty = { name, doc: new Doc() };
      keep((current) => (current === own ? empty : current));
    });
  };
  return { doc: options.given ?? own.doc, error: own.error, watch };
}

function makeDocument(name: OwnDocument["name"], { given, preloaded, store }: DocumentOptions): OwnDocument {
  const doc = new Doc();
  if (!preloaded || outdated.has(preloaded)) return { name, doc };
  if (given || !store) {
    const text = "preloaded excludes store: false, doc and awareness; preloadDocument fills a doc of your own";
    return { name, doc, error: new HyrouteError("bad-option", text) };
  }
  try {
    preloadDocument(doc, preloaded);
    return { name, doc, page: preloaded };
  } catch (error) {
    return { name, doc, error: error as HyrouteError };
  }
}
