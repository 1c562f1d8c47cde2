import { decode } from "../../base/cbor.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import { parseJson } from "../../base/exact-json.ts";
import type { Delivered, Properties, PropertyValue } from "./destinations.ts";
import { readProperty } from "./properties.ts";

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Where a non-durable subscription can continue. */
export interface Place {
  /** Identifies the series of positions. */
  readonly history: number;
  /** The client needs no message up to this position. */
  readonly after: number;
  /** Nor these later ones. Each range is how far it begins beyond the previous one, and how far it ends beyond that. */
  readonly handled?: readonly number[] | undefined;
  /** Proves that it may read the later ones. */
  readonly ticket?: string | undefined;
}

/** A delivery from a queue or topic as the node sends it. */
export interface Job extends Omit<Properties, "headers" | "ttl"> {
  delivery: number;
  epoch?: number;
  /** The unsettled delivery before this one in its group. */
  follows?: number;
  /** The session's acknowledgement accepts this delivery. */
  receipt?: boolean;
  /** The consumer's age up to which it keeps its messages. */
  leaseEnd?: number;
  /** Set if a loss precedes this delivery. */
  revision?: number;
  /** In its topic's history, or 0. */
  position?: number;
  /** Set if this is no message. */
  place?: Place;
  /** It has replaced or removed its topic's retained message. */
  retains?: boolean;
  /** The node's time from which no handler may get the message. */
  expires?: number;
  from: string;
  user?: string;
  redelivered?: boolean;
  headers?: [string, string][];
  types?: string[];
  messagePriority?: number;
  text?: boolean;
  body: Uint8Array;
}

export function isCborType(contentType = ""): boolean {
  return /^application\/(?:[^;]*\+)?cbor\s*(?:;|$)/i.test(contentType);
}

/** Splits a delivery into its JSON head line and its body. */
export function readJob(bytes: Uint8Array): Job {
  const end = bytes.indexOf(10);
  const job: Job = JSON.parse(decoder.decode(bytes.subarray(0, end)));
  job.body = bytes.slice(end + 1);
  return job;
}

/** Builds the message for a handler. For CBOR the codec must be loaded. Throws `unsupported-payload`. */
export function toDelivered(job: Job, value: unknown = readValue(job)): Delivered {
  const { delivery: _delivery, epoch: _epoch, follows: _follows, text: _text, ...withoutNumbers } = job;
  const { receipt: _receipt, leaseEnd: _leaseEnd, revision: _revision, ...withoutMarks } = withoutNumbers;
  const { position: _position, place: _place, ...properties } = withoutMarks;
  const { headers = [], types, messagePriority, expires: _expires, retains: _retains, ...rest } = properties;
  const first = new Map<string, string>();
  const typed: [string, PropertyValue][] = [];
  for (const [i, [key, text]] of headers.entries()) {
    if (first.has(key)) continue;
    first.set(key, text);
    typed.push([key, readProperty(text, types?.[i])]);
  }
  const delivered: Delivered = {
    redelivered: false,
    ...rest,
    headers: Object.fromEntries(first),
    value,
    text: () => decoder.decode(job.body),
  };
  if (messagePriority !== undefined) delivered.priority = messagePriority;
  // Not enumerable, or it would override the edited headers in send(value, { ...message, headers }).
  return Object.defineProperty(delivered, "properties", { value: Object.fromEntries(typed), writable: true });
}

function readValue({ from, contentType = "", text, body }: Job): unknown {
  if (isCborType(contentType)) {
    try {
      return decode(body);
    } catch {
      return body; // other producers may use tags that only the application understands
    }
  }
  if (!/^application\/(?:[^;]*\+)?json\s*(?:;|$)/i.test(contentType))
    return text || /^text\//i.test(contentType) ? decoder.decode(body) : body;
  try {
    return parseJson(decoder.decode(body).replace(/^\ufeff/, ""));
  } catch (cause) {
    throw new HyrouteError("unsupported-payload", `message from ${from} is not valid JSON: ${messageOf(cause)}`, {
      cause,
    });
  }
}
