// Waiting, retrying and closing, on top of a port's clock. Layer traces run this code too.
import { aborted, deferred, onAbort } from "../base/async.ts";
import { type HyrouteError, rejection } from "../base/errors.ts";
import type { Layer, Port, TimeLimit } from "./port.ts";

/** How long closing waits for progress of a flush. */
const flushTime = 10_000;
/** How long it waits for anything else, and for a node that is away. */
export const closeTime = 1000;

/** The time limits of the flushes in progress. */
const flushes = new WeakMap<Port, Set<() => void>>();

/** Resolves after a delay, or earlier when `until` settles or the runtime stops. */
export function sleep(port: Port, delay: number, until?: Promise<unknown>): Promise<void> {
  const limit = timeLimit(port, delay);
  until?.then(limit.end, limit.end);
  return limit.over;
}

/** Starts a time limit, which is also over when the runtime stops or `end` is called. */
function timeLimit(port: Port, delay: number): TimeLimit & { end(): void } {
  const { promise: over, resolve } = deferred();
  let cancel: (() => void) | undefined = port.after(delay, end);
  const unwatch = port.watch((change) => change === "stop" && end());
  function end(): void {
    cancel?.();
    cancel = undefined;
    unwatch();
    resolve();
  }
  function renew(): void {
    cancel?.();
    cancel &&= port.after(delay, end);
  }
  if (port.stopped()) end();
  return { over, renew, end };
}

/**
 * Starts the time limit of a flush. The flushes of a runtime wait for one connection, so renewing one renews them all.
 */
export function flushLimit(port: Port): TimeLimit & { end(): void } {
  const { over, renew, end } = timeLimit(port, flushTime);
  const all = flushes.get(port) ?? new Set();
  flushes.set(port, all.add(renew));
  void over.then(() => all.delete(renew));
  function renewAll(): void {
    if (all.has(renew)) for (const renewOne of all) renewOne();
  }
  return { over, renew: renewAll, end };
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
  await sleep(port, closeTime, Promise.allSettled(layers.map((layer) => layer.leave())));
}
