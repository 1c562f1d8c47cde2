import { type Code, HyrouteError } from "./hyroute-error.ts";

export { type Code, HyrouteError };

const texts: Partial<Record<string, string>> = {
  "bad-option": "the lane name is longer than 64 bytes",
  "unknown-sender": "the sending address is not registered in this runtime",
  "no-listener": "the receiver is not listening at this address",
  "not-found": "this address is not registered",
  "not-bound": "the receiver cannot verify that this runtime owns the sending address; await ready for the cause",
  "no-message-node": "no connection to the node",
  "no-such-runtime": "the receiver is not connected",
  "no-answer": "the receiver or the registry did not answer in time",
  "expired": "not delivered before the deadline",
  "too-many": "too much is pending (limits: 16,384 messages or 4 MiB per receiver, 10,000 local messages, 10,000 lookups); await earlier sends",
  "too-big": "the message is over the limit of 16 MiB (1 MiB for plain JSON receivers)",
  "closed": "this runtime is closed",
  "session-reset": "the session was reset by a restart",
  "superseded": "another runtime connected with the same key",
  "unsupported-address": "this kind of address cannot receive messages; for queues and topics use queue() or topic()",
  "unsupported-payload": "the receiver cannot read this value",
  "not-encrypted": "one side requires encryption, and the other side or the node does not offer it",
  "pin-mismatch": "the name belongs to another runtime than the one in the pins option",
  "receiver-full": "the receiver has reached its limit of peers and lanes; try again later",
  "listener-failed": "the receiver's listener threw, or had not finished when its runtime closed",
  "no-peer-connection": "the policy requires a direct connection and there is none",
};

/** The error for a rejected message. `node` is the state of the node connection, which may be the real cause. @internal */
export function rejection(code: string, to: string, maybe: boolean, node?: boolean | HyrouteError): HyrouteError {
  const cause = typeof node === "object" && /^(?:no-message-node|expired)$/.test(code) ? node : undefined;
  const text = `${texts[code] ?? code}${cause ? `: ${cause.message}` : ""}${maybe ? " (it may still have been delivered)" : ""}`;
  return new HyrouteError(cause?.code === "unauthorized" ? cause.code : (code as Code), `message to ${to}: ${text}`, { maybe, cause });
}

/** @internal */
export function messageOf(cause: unknown): string {
  try {
    return String(cause instanceof Error ? cause.message : cause);
  } catch {
    return ""; // an application can throw anything, even a value that has no text
  }
}

/** A problem that no caller is waiting to hear about. */
export interface Warning {
  /** See docs/errors.md, "Warnings". */
  readonly code:
    | "insecure-origin" | "key-not-kept" | "no-web-locks" | "name-taken" | "replaced" | "other-domain" | "open-refused"
    | "node-complaint" | "bad-input" | "trap" | "refused-event" | "listener"
    | "too-many" | "refused" | "unsupported-address" | "undelivered" | "token" | "session-not-kept"
    | "log-in-memory" | "encryption" | "missed"
    | "weak-secret" | "wrong-secret" | "slow-handler" | "mqtt-spelling";
  readonly text: string;
  /** For `missed`: the full name of the subscriber's topic or pattern. */
  readonly topic?: string;
  readonly cause?: unknown;
}
