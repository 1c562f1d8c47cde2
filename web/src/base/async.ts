import { HyrouteError } from "./errors.ts";

export type Timer = ReturnType<typeof setTimeout>;

/** A promise with the functions that settle it. */
export interface Deferred<T> {
  promise: Promise<T>;
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** Creates a promise that never counts as an unhandled rejection. */
export function deferred<T = void>(): Deferred<T> {
  const result = {} as Deferred<T>;
  result.promise = new Promise((resolve, reject) => Object.assign(result, { resolve, reject }));
  result.promise.catch(() => undefined);
  return result;
}

/** Unlike `instanceof`, this also recognises another realm's promise, as WebCrypto returns in Next.js's edge routes. */
export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return !!(value as Partial<Promise<T>> | undefined)?.then;
}

/** Like queueMicrotask, which Jest's fake timers hold back. */
export function inMicrotask(task: () => unknown): void {
  void Promise.resolve().then(task);
}

/** Like setTimeout, which would fire at once for delays of 2^31 ms or more. */
export function startTimer(delay: number, action: () => void): Timer {
  return setTimeout(action, Math.min(delay, 2 ** 31 - 1));
}

/** Resolves when `promise` settles or `limit` milliseconds have passed, and leaves no timer behind. */
export function waitAtMost(limit: number, promise: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      resolve();
    };
    const timer = startTimer(limit, done);
    promise.then(done, done);
  });
}

export function aborted(operation: string, signal: AbortSignal, maybe = false): HyrouteError {
  return new HyrouteError("aborted", `${operation}: aborted by the caller`, { cause: signal.reason, maybe });
}

/** Calls `action` when `signal` aborts. Returns a function that removes the listener. */
export function onAbort(signal: AbortSignal, action: () => void): () => void {
  signal.addEventListener("abort", action);
  return () => signal.removeEventListener("abort", action);
}
