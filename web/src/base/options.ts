import type { MessageType } from "./content.ts";
import { HyrouteError } from "./errors.ts";
import type { Message, Sent, Untyped } from "./message.ts";

export const defaultDeadline = 30_000;
// About 35 years. It stands for Infinity, which the core cannot read.
const maxDuration = 2 ** 40;

export type { Sent };

/**
 * Options of `send`. The call rejects with `not-found` or `no-listener` if nobody listens at the address, with
 * `expired` at the deadline, and with `too-big` or `unsupported-payload` for its value. All codes are in
 * docs/errors.md.
 *
 * @example
 * ```ts
 * import { connect, HyrouteError } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * try {
 *   await me.send("bob", { text: "hello" }, { deadline: 5000 });
 * } catch (error) {
 *   if (error instanceof HyrouteError) console.log(error.code, error.maybe ? "may have arrived" : "did not arrive");
 * }
 * ```
 */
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

/**
 * Options of `request`. The call rejects like `send`, with `no-answer` after `timeout`, and with `refused` if the
 * response has a code of 400 or more (404: `not-found`). The error's `cause` is then the response.
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * const response = await me.request("render", "a page", {
 *   timeout: 60_000,
 *   progress: ({ value }) => console.log("progress:", value),
 * });
 * console.log(response.value);
 * ```
 */
export interface RequestOptions<Progress = Untyped> extends SendOptions {
  /** Milliseconds to wait for the response after the request has left or progress was reported. Default 15,000. */
  timeout?: number;
  /** Called with each provisional response (a code below 200). */
  progress?: (answer: Message<Progress>) => unknown;
  /** The deadline covers the response too. @internal */
  total?: boolean;
}

/**
 * Options of a listener, for `register`, `listen` and `on("message")`.
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * const doubler = me.register("doubler", (message) => message.reply(message.value * 2), { concurrency: 8 });
 * await doubler.ready;
 * ```
 */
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
