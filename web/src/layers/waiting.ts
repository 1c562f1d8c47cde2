// Waiting, retrying and closing, on top of a port's clock. Layer traces run this code too.
import { aborted, deferred, onAbort } from "../base/async.ts";
import { backlogPause } from "../base/backlog.ts";
import { type HyrouteError, rejection } from "../base/errors.ts";
import type { Layer, Port, TimeLimit } from "./port.ts";

/** How long closing waits for progress of a flush. */
const flushTime = 10_000;
/** How long it waits for anything else, and for a node that is away. */
export const closeTime = 1000;

// After so many failed uploads in a row, moving bytes are retries, which buy a flush no time.
const maxFailedUploads = 3;

/**
 * What is left of a wait that began at `start`, and is for something that crosses the socket. The wait counts from when
 * the socket last moved a backlog, and has two round trips added.
 */
export function timeLeft(port: Port, start: number, delay: number): number {
  const { movedAt, roundTrip } = port.progress();
  return Math.max(start + delay, movedAt + Math.max(delay, backlogPause)) + 2 * roundTrip - port.now();
}

/** Like `port.after`, but waits as `timeLeft` says, up to `limit`. */
export function slidingTimer(port: Port, delay: number, callback: () => void, limit = Infinity): () => void {
  const start = port.now();
  const left = (): number => Math.min(timeLeft(port, start, delay), start + limit - port.now());
  return afterTimeLeft(port, delay, left, callback);
}

/** Calls back after a delay, or later, once `left` returns no more time. */
function afterTimeLeft(port: Port, delay: number, left: () => number, callback: () => void): () => void {
  let cancel = port.after(delay, check);
  function check(): void {
    const wait = left();
    if (wait >= 1) cancel = port.after(wait, check);
    else callback();
  }
  return () => cancel();
}

/** Resolves after a delay, or earlier when `until` settles or the runtime stops. */
export function sleep(port: Port, delay: number, until?: Promise<unknown>): Promise<void> {
  return timeLimit(port, (end) => port.after(delay, end), until).over;
}

/** Like `sleep`, with a `slidingTimer`. */
export function slidingSleep(port: Port, delay: number, until: Promise<unknown>): Promise<void> {
  return timeLimit(port, (end) => slidingTimer(port, delay, end), until).over;
}

/** Starts a time limit, which is also over when the runtime stops, `until` settles or `end` is called. */
function timeLimit(
  port: Port,
  schedule: (end: () => void) => () => void,
  until?: Promise<unknown>,
): { over: Promise<void>; end(): void } {
  const { promise: over, resolve } = deferred();
  const cancel = schedule(end);
  const unwatch = port.watch((change) => change === "stop" && end());
  function end(): void {
    cancel();
    unwatch();
    resolve();
  }
  until?.then(end, end);
  if (port.stopped()) end();
  return { over, end };
}

/** The progress of a runtime's flushes. They wait for one connection, so the progress of one counts for all. */
class Flushes {
  readonly #port: Port;
  #progressedAt = -Infinity;
  #failures = 0;

  constructor(port: Port) {
    this.#port = port;
  }

  /** A flush has delivered something. */
  readonly progressed = (): void => {
    this.#failures = 0;
    this.moved();
  };

  /** A part of a slow upload has left. Unlike the socket's progress, this shows with any node. */
  moved(): void {
    if (this.#failures < maxFailedUploads) this.#progressedAt = this.#port.now();
  }

  failed(): void {
    this.#failures++;
  }

  /** Begins a flush, for which earlier failures do not count. The result tells what is left of its time. */
  begin(): () => number {
    const port = this.#port;
    const start = port.now();
    this.#failures = 0;
    return () => {
      const since = Math.max(start, this.#progressedAt);
      return this.#failures < maxFailedUploads ? timeLeft(port, since, flushTime) : since + flushTime - port.now();
    };
  }
}

const flushes = new WeakMap<Port, Flushes>();

export function flushesOf(port: Port): Flushes {
  const found = flushes.get(port) ?? new Flushes(port);
  flushes.set(port, found);
  return found;
}

/** Starts the time limit of a flush. */
export function flushLimit(port: Port): TimeLimit & { end(): void } {
  const all = flushesOf(port);
  const limit = timeLimit(port, (end) => afterTimeLeft(port, flushTime, all.begin(), end));
  return { ...limit, renew: all.progressed };
}

/** Bounds a call by a deadline and a signal. The error of a missed deadline says why the node is away, if it is. */
export async function within<T>(
  port: Port,
  { label, deadline, signal }: { label: string; deadline: number; signal?: AbortSignal | undefined },
  work: (ended: Promise<never>) => Promise<T>,
): Promise<T> {
  if (signal?.aborted) throw aborted(label, signal);
  const { promise: ended, reject } = deferred<never>();
  const forget = signal && onAbort(signal, () => reject(aborted(label, signal)));
  const cancel = port.after(deadline, () => {
    const { connected, error } = port.node();
    reject(rejection(connected ? "expired" : "no-message-node", label, false, error));
  });
  try {
    return await work(ended);
  } finally {
    cancel();
    forget?.();
  }
}

/** Repeats an attempt after the delay that `pause` gives for its error. With undefined, the error is final. */
export async function retry<T>(
  port: Port,
  attempt: () => Promise<T>,
  pause: (error: HyrouteError) => number | undefined,
): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const delay = pause(error as HyrouteError);
      if (delay === undefined) throw error;
      await sleep(port, delay);
      if (port.stopped()) throw port.stopped();
    }
  }
}

/**
 * Repeats a forbidden request once with a fresh token, which may carry a newly granted permission. Sends do not use
 * this, because later ones would overtake them.
 */
export async function withFreshLogin<T>(port: Port, attempt: () => Promise<T>): Promise<T> {
  const since = port.now();
  try {
    return await attempt();
  } catch (error) {
    if ((error as HyrouteError).reason !== "forbidden" || !(await port.renewLogin(since))) throw error;
    return attempt();
  }
}

/** Whether an error is that of a node that is away or restarting. */
export function isPassing({ code }: HyrouteError): boolean {
  return /^(?:no-such-runtime|no-message-node|no-answer|expired|session-reset)$/.test(code);
}

/** Has all layers flush, and then leave. */
export async function closeLayers(port: Port, layers: Layer[]): Promise<void> {
  const limit = flushLimit(port);
  let cancel = port.node().connected ? undefined : port.after(closeTime, limit.end);
  const unwatch = port.watch((change) => {
    if (change === "down") cancel ??= port.after(closeTime, limit.end);
    if (change !== "up") return;
    cancel?.();
    cancel = undefined;
  });
  await Promise.allSettled(layers.map((layer) => layer.flush?.(limit)));
  limit.end();
  unwatch();
  await slidingSleep(port, closeTime, Promise.allSettled(layers.map((layer) => layer.leave())));
}

/** A timer can fire up to so many milliseconds before the clock has reached its time. */
export const timerSlack = 20;
