// Tools such as error trackers pass a class stand-ins for the platform's objects: proxies, or objects that inherit from
// the real one. Each instance of the class may get new stand-ins, and a proxy may return a new one at each read.

/** The platform's object behind any stand-ins. It keeps its identity, and its calls are not traced. */
export function platformObject<T extends object>(given: T): T {
  // A proxy has to call methods on its target, or the platform would refuse them, and this one returns its receiver.
  const target = given.valueOf() as T;
  const parent = Object.getPrototypeOf(target);
  const inheritsFromInstance = parent && !Object.hasOwn(parent, "constructor");
  return inheritsFromInstance ? platformObject(parent) : target;
}

/** Replaces methods of a platform object, and of its stand-in, which may have copied them. */
export function replaceMethods<T extends object>(given: T, methods: Partial<T>): void {
  Object.assign(platformObject(given), methods);
  Object.assign(given, methods);
}

/**
 * A value that is made once, and lasts as long as a platform object. It is a property of that object, because a
 * development server can load this module again.
 */
export function attached<T>(given: object, name: string, create: () => T): T {
  const holder = platformObject(given) as Record<symbol, T>;
  const key = Symbol.for(`hyroute.${name}`);
  if (!(key in holder)) Object.defineProperty(holder, key, { value: create() });
  return holder[key]!;
}
