const awaited = Symbol("awaited");

interface Watched extends Promise<unknown> {
  [awaited]: () => void;
}

let chaining = false;

function chain(method: "catch" | "finally"): PropertyDescriptor {
  function value(this: Watched, handler: () => void): Promise<unknown> {
    chaining = true;
    const next = Promise.prototype[method].call(this, handler);
    chaining = false;
    return onAwait(next, this[awaited]);
  }
  return { value };
}

function get(this: Watched): PromiseConstructor {
  if (!chaining) this[awaited]();
  return Promise;
}

// A `constructor` on a promise itself would make V8 leave its fast path for all promises of the process.
const prototype = Object.create(Promise.prototype, {
  constructor: { get },
  catch: chain("catch"),
  finally: chain("finally"),
});

/**
 * Calls `callback` when a promise is awaited, returned or chained with `then`, all of which read its `constructor`.
 * `catch` and `finally` count only if their result is awaited.
 */
export function onAwait<T>(promise: Promise<T>, callback: () => void): Promise<T> {
  (promise as unknown as Watched)[awaited] = callback;
  return Object.setPrototypeOf(promise, prototype);
}
