// Reads a whole log from the HTTP API (docs/http-api.md).
import { type Code, HyrouteError } from "../../base/errors.ts";
import type { LogPage, PageItem } from "../log-page.ts";

interface Page {
  readonly items: PageItem[];
  readonly position: string;
  readonly more: boolean;
}

interface Problem {
  readonly code: Code;
  readonly reason?: string;
  readonly text: string;
}

type Headers = Record<string, string>;

// The most that the API allows.
const pageSize = 1000;
const maxRestarts = 3;
// In milliseconds, until an answer begins. A page waits for this before it goes on.
const answerTimeout = 10_000;

/** Reads from the first of a cluster's nodes that answers. `nodes` are their WebSocket URLs. */
export async function readLog(nodes: URL[], room: string, headers: Headers, signal?: AbortSignal): Promise<LogPage> {
  let failure: unknown;
  for (const node of nodes) {
    try {
      const origin = node.origin.replace("ws", "http");
      const url = new URL(`api/v1/logs/${encodeURIComponent(room)}`, origin + node.pathname);
      return await readPages((after) => readPage(url, after, headers, signal));
    } catch (error) {
      failure = error;
      if ((error as HyrouteError).code !== "no-message-node") break;
    }
  }
  throw failure;
}

async function readPages(read: (after: string | undefined) => Promise<Page>): Promise<LogPage> {
  let items: PageItem[] = [];
  let after: string | undefined;
  for (let restarts = 0; ;) {
    try {
      const page = await read(after);
      for (const item of page.items) {
        // After a compaction between two pages, the snapshot replaces what was read before.
        if (item.type === "snapshot") items = [];
        items.push(item);
      }
      if (!page.more) return { items };
      after = page.position;
    } catch (error) {
      // The log was deleted or rewritten between two pages.
      if ((error as HyrouteError).reason !== "log-lost" || ++restarts > maxRestarts) throw error;
      items = [];
      after = undefined;
    }
  }
}

async function readPage(log: URL, after: string | undefined, headers: Headers, signal?: AbortSignal): Promise<Page> {
  signal?.throwIfAborted();
  const url = `${log}?${new URLSearchParams({ limit: `${pageSize}`, ...(after && { after }) })}`;
  const request = new AbortController();
  const abort = (): void => request.abort();
  signal?.addEventListener("abort", abort);
  const timer = setTimeout(abort, answerTimeout);
  let response: Response | undefined;
  let body: string;
  try {
    response = await fetch(url, { headers, signal: request.signal });
    clearTimeout(timer);
    body = await response.text();
  } catch (cause) {
    if (response || !(await hidesAnswer(log, request.signal)))
      throw new HyrouteError("no-message-node", `cannot read ${log}: the node does not answer`, { cause });
    const text = `the node needs --api, and ${location.origin} in its --origins`;
    throw new HyrouteError("refused", `cannot read ${log}: ${text}`, { cause, reason: "forbidden" });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
  return parsePage(log, response.status, body);
}

/** A browser hides an answer that has no CORS headers, and fails as if the node were down. */
async function hidesAnswer(url: URL, signal: AbortSignal): Promise<boolean> {
  if ((globalThis.location?.origin ?? url.origin) === url.origin) return false;
  return !!(await fetch(url, { method: "HEAD", mode: "no-cors", signal }).catch(() => undefined));
}

function parsePage(log: URL, status: number, body: string): Page {
  let answer: Partial<Page & Problem> | undefined;
  try {
    answer = JSON.parse(body);
  } catch {
    // It is a web server's page, which is reported below.
  }
  if (status === 200 && Array.isArray(answer?.items)) return answer as Page;
  const fail = (code: Code, text: string, reason?: string): HyrouteError =>
    new HyrouteError(code, `cannot read ${log}: ${text}`, reason ? { reason } : {});
  if (answer?.code && answer.text) throw fail(answer.code, answer.text, answer.reason);
  if (status >= 500) throw fail("no-message-node", `the server answers with ${status}`);
  const advice = "start the node with --api, and let a proxy forward this path";
  throw fail("not-found", `the answer (${status}) is not from the HTTP API; ${advice}`, "unsupported");
}
