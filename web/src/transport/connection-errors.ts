import { HyrouteError } from "../base/errors.ts";
import { answerCode, answerText, type Json } from "../base/json.ts";
import type { Status } from "../base/lines.ts";

const closeReasons: Readonly<Record<number, string>> = {
  1001: "node-closed",
  1009: "too-big",
  4001: "superseded",
  4002: "too-slow",
  4003: "login-ended",
};
const finalRefusals: Readonly<Record<number, string>> = {
  400: "malformed",
  401: "unauthorized",
  403: "forbidden",
  409: "taken",
};

/** True when accepted, an error when refused, and false while the answer is outstanding. */
export type Acceptance = boolean | HyrouteError;

/** The `reason` of the status event for a WebSocket close code. */
export function closeReason(code: number, wasLive: boolean): string {
  return closeReasons[code] ?? (wasLive ? "lost" : "unreachable");
}

/** Describes a failed or lost connection. Browsers give no detail, so the likely causes are listed. */
export function connectionError(url: string, reason: string, detail: string | undefined): HyrouteError {
  let text = `the connection to ${url} failed (${detail?.trim() || reason})`;
  if (reason === "unreachable" && !detail?.startsWith("the server answered")) {
    text += "; check that the node is running, that no proxy or captive portal blocks WebSockets";
    if (!detail) text += ", that its --origins admit this page";
    if (!url.endsWith("/ws")) text += ", and the path, which is usually /ws";
    if (url.startsWith("wss:")) text += "; a node without TLS needs ws: in place of wss:";
    else if (detail?.endsWith(": 400")) text += "; a node with TLS needs wss: in place of ws:";
  }
  return new HyrouteError(reason === "superseded" ? reason : "no-message-node", text);
}

/** Reads the node's refusal of an open. The status `failed` is final; after `disconnected` the core tries again. */
export function openRefusal(
  url: string,
  answer: Json,
  renewable: boolean,
): { error: HyrouteError; status: Status; reason: string } {
  const status = answerCode(answer);
  // Valid tokens and keys are exempt from this limit, so the credentials are the cause.
  const code = status === 429 && answerText(answer).includes("limits.failedLogins") ? 401 : status;
  const reason = finalRefusals[code];
  const login = (code === 401 || code === 403) && !!answer.body?.error;
  const kind = login ? "unauthorized" : reason ? "refused" : code === 429 ? "too-many" : "no-message-node";
  return {
    error: new HyrouteError(kind, `the node at ${url} refused this runtime: ${status} ${answerText(answer)}`),
    status: reason && !(login && renewable) ? "failed" : "disconnected",
    reason: reason ?? "refused",
  };
}
