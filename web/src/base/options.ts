import type { MessageType } from "./content.ts";
import { HyrouteError } from "./errors.ts";
import type { Message, Sent, Untyped } from "./message.ts";

export const defaultDeadline = 30_000;
// About 35 years. It stands for Infinity, which the core cannot read.
const maxDuration = 2 ** 40;

export type { Sent };

/** Options of `send`. */
export interface SendOptions {
  /** Milliseconds from the call within which the message must be delivered. Default 30,000. */
  deadline?: number;
  /** Stops waiting. A message that has already left may still be delivered. */
  signal?: AbortSignal;
  /** `never` keeps the message off direct connections. */
  wish?: "never";
  /**
   * Names a separate stream to the receiver, in at most 64 bytes of UTF-8. Order is kept only within a lane, and lanes
   * take turns on the path, so a large message in its own lane delays nothing else.
   */
  lane?: string;
  /** The message type that plain JSON receivers see. */
  type?: MessageType;
}

/** Options of `request`. */
export interface RequestOptions<Progress = Untyped> extends SendOptions {
  /** Milliseconds to wait for the response after the request has left or progress was reported. Default 15,000. */
  timeout?: number;
  /** Called with each provisional response (a code below 200). */
  progress?: (answer: Message<Progress>) => unknown;
  /** The deadline covers the response too. @internal */
  total?: boolean;
}

/** Options of a listener. */
export interface ListenOptions {
  /** How many messages the endpoint handles at once. Each sender's are still handled one at a time. Default 1. */
  concurrency?: number;
}

export function badOption(name: string, expected: string, value: unknown): HyrouteError {
  return new HyrouteError(
    "bad-option",
    `${name} must be ${expected}, got ${typeof value === "string" ? JSON.stringify(value) : String(value)}`,
  );
}

/** Validates a duration and rounds it up to whole milliseconds. */
export function duration(name: string, value: number | undefined, allowZero = false): number | undefined {
  if (value === undefined) return undefined;
  if (allowZero ? value >= 0 : value > 0) return Math.min(Math.ceil(value), maxDuration);
  throw badOption(name, "a positive number of milliseconds", value);
}

/** Validates the `concurrency` option. */
export function concurrencyOf(options: ListenOptions | undefined): number | undefined {
  const value = options?.concurrency;
  if (value === undefined || (value >= 1 && Math.floor(value) === value)) return value;
  throw badOption("concurrency", "an integer of at least 1", value);
}
