/**
 * Calls `awaited` when a promise is awaited, returned or chained with `then`, all of which read its `constructor`.
 * `catch` and `finally` count only if their result is awaited.
 */
export function onAwait<T>(promise: Promise<T>, awaited: () => void): Promise<T> {
  let chaining = false;
  const chain = (method: (handler: () => void) => Promise<unknown>): PropertyDescriptor => ({
    value(handler: () => void): Promise<unknown> {
      chaining = true;
      const next = method.call(promise, handler);
      chaining = false;
      return onAwait(next, awaited);
    },
  });
  const get = (): PromiseConstructor => {
    if (!chaining) awaited();
    return Promise;
  };
  return Object.defineProperties(promise, {
    constructor: { get },
    catch: chain(promise.catch),
    finally: chain(promise.finally),
  });
}
