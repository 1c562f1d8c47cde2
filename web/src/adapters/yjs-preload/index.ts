/**
 * Reads a stored Yjs document over HTTP (docs/yjs.md). It imports neither the client nor its module, so a page can show
 * the text before those have arrived.
 *
 * @module
 */

import type { Doc } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import { checkOptions, type OptionNames } from "../../base/option-names.ts";
import { badOption } from "../../base/options.ts";
import { nodeUrls } from "../../transport/url.ts";
import type { LogPage } from "../log-page.ts";
import { checkPreloadable, preloadDocument } from "../yjs/preloaded.ts";
import { readLog } from "./read-log.ts";

export type { LogPage };

/** Options of `preload`. */
export interface PreloadOptions {
  /** A login token (JWT), or a function that is called once. */
  token?: string | (() => string | Promise<string>) | undefined;
  /** Stops the reading, and leaves the document empty. */
  signal?: AbortSignal | undefined;
}

const preloadOptions: OptionNames<PreloadOptions> = { token: true, signal: true };

/**
 * Reads the document `name` from the node at `url`, which needs `--api`, and fills `doc` as `preloadDocument` does.
 * Resolves with what it has read. For the option `preloaded` of `useYjs`, pass that on, and give `null` as `doc`.
 *
 * A failure leaves `doc` as it was, so its provider can still load it. Rejects with `bad-option`, `no-message-node`,
 * `not-found` without `--api`, `unauthorized`, `aborted`, or `refused` with a reason such as `forbidden`. It waits 10 s
 * for an answer. With a `cache`, fill a second document that you only show: the cache would keep preloaded content as
 * the user's own.
 *
 * @example
 * ```ts
 * import { preload } from "hyroute/yjs/preload";
 * import { Doc } from "yjs";
 *
 * const doc = new Doc();
 * await preload("localhost:8080", "notes", doc).catch(console.warn);
 * console.log(doc.getText().toString());
 *
 * const [{ connect }, { HyrouteProvider }] = await Promise.all([import("hyroute"), import("hyroute/yjs")]);
 * new HyrouteProvider(await connect("localhost:8080"), "notes", doc);
 * ```
 */
export async function preload(
  url: string | URL | readonly (string | URL)[],
  name: string,
  doc: Doc | null,
  options: PreloadOptions = {},
): Promise<LogPage> {
  const nodes = nodeUrls(url);
  if (typeof name !== "string" || !name) throw badOption("name", "a non-empty string", name);
  if (doc !== null) checkPreloadable(doc);
  checkOptions("preload", options, preloadOptions);
  const { token, signal } = options;

  const read = async (): Promise<LogPage> => readLog(nodes, `${name}.yjs`, await headersFor(token), signal);
  const log = await untilAborted(read, signal);
  if (doc) preloadDocument(doc, log);
  return log;
}

async function headersFor(source: PreloadOptions["token"]): Promise<Record<string, string>> {
  if (source === undefined) return {};
  let token: unknown;
  try {
    token = typeof source === "function" ? await source() : source;
  } catch (cause) {
    throw new HyrouteError("unauthorized", `preload: the token function failed: ${cause}`, { cause });
  }
  // The message leaves the value out, which may be a secret.
  if (typeof token !== "string" || /[^ -~]/.test(token.trim()))
    throw new HyrouteError("bad-option", "token must be a JWT, or a function that returns one");
  return token.trim() ? { Authorization: `Bearer ${token.trim()}` } : {};
}

/** Rejects as soon as the signal aborts, even while the application's token function hangs. */
function untilAborted<T>(action: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new HyrouteError("aborted", "preload was aborted", { cause: signal?.reason }));
    if (signal?.aborted) return abort();
    signal?.addEventListener("abort", abort);
    void action()
      .then(resolve, reject)
      .finally(() => signal?.removeEventListener("abort", abort));
  });
}
