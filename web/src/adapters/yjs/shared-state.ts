/**
 * Returns the one value of a name in this program. hyroute/yjs and hyroute/yjs/preload each have a copy of some files,
 * because neither may wait for the other's download. A name ends with a number, which changes with the value's format.
 */
export function sharedByScripts<T>(name: string, create: () => T): T {
  const shared = globalThis as Record<symbol, T | undefined>;
  const key = Symbol.for(`hyroute.yjs.${name}`);
  shared[key] ??= create();
  return shared[key];
}
