// The platform has no hook for RPC. But it must not expose own properties, so it checks for one right before it reads a
// method, which an ordinary call does not. A proxy can see that. Development servers and test runners take the method
// from the class's prototype instead, so the methods there wait too, unless they were read from the object.
import { DurableObject } from "cloudflare:workers";
import { inMicrotask } from "../base/async.ts";
import { platformObject } from "./stand-ins.ts";

/** What a call of the method has to wait for, if anything. */
type Gate = (method: PropertyKey) => Promise<unknown> | false;
type Method = (...parameters: unknown[]) => unknown;

const gates = new WeakMap<object, Gate>();
// The names of the gated methods, by the prototype of a class.
const gatedNames = new WeakMap<object, Set<PropertyKey>>();
// For a function in such a place, the one that does the same without waiting.
const ungated = new WeakMap<Method, () => Method>();
// How many calls through `withoutGate` are on the stack.
let ownCalls = 0;

function ProxiedObject(...parameters: unknown[]): object {
  return watchRpc(Reflect.construct(DurableObject, parameters, new.target));
}
ProxiedObject.prototype = DurableObject.prototype;

/** A DurableObject that `gateRpc` applies to. In a subclass, `this` is a proxy, which also gets the private fields. */
export const GatedObject: typeof DurableObject = Object.setPrototypeOf(ProxiedObject, DurableObject);

/** Makes RPC calls wait. The object's calls of its own methods do not: they may be synchronous, or made by `onStart`. */
export function gateRpc(object: object, ctx: object, gate: Gate): void {
  gates.set(object, gate);
  if (platformObject(ctx) === ctx) gatePrototype(object);
  // A tool that instruments the class does so next, and Sentry would skip the methods that a constructor has replaced.
  else inMicrotask(() => gatePrototype(object));
}

function gatePrototype(object: object): void {
  const prototype = Object.getPrototypeOf(object);
  if (gatedNames.has(prototype)) return;
  const names = methodNames(object).filter((name) => name !== "constructor" && !Object.hasOwn(object, name));
  gatedNames.set(prototype, new Set(names));
  for (const name of names) {
    Reflect.defineProperty(prototype, name, { value: gateMethod(prototype, name), writable: true, configurable: true });
  }
}

function gateMethod(prototype: object, name: string): Method {
  const own: Method | undefined = Object.getOwnPropertyDescriptor(prototype, name)?.value;
  const current = (): Method => own ?? Object.getPrototypeOf(prototype)[name];
  const gated = new Proxy(current(), {
    apply(_, object, parameters) {
      const call = () => Reflect.apply(current(), object, parameters);
      // An instance of a subclass gets here through `super`.
      const isRpc = ownCalls === 0 && gates.has(object) && Object.getPrototypeOf(object) === prototype;
      const waiting = isRpc && gates.get(object)!(name);
      return waiting ? waiting.then(call) : call();
    },
  });
  ungated.set(gated, current);
  return gated;
}

/** The method for the object's own calls. A spy, a tracer or `bind` may have wrapped the gated one. */
function withoutGate(method: Method): Method {
  const known = ungated.get(method);
  if (known) return known();
  const direct = new Proxy(method, {
    apply(_, object, parameters) {
      ownCalls++;
      try {
        return Reflect.apply(method, object, parameters);
      } finally {
        ownCalls--;
      }
    },
  });
  ungated.set(method, () => direct);
  return direct;
}

function readOwn(target: object, name: PropertyKey, receiver: object): unknown {
  const value = Reflect.get(target, name, receiver);
  if (typeof value !== "function") return value;
  return gatedNames.get(Object.getPrototypeOf(target))?.has(name) ? withoutGate(value) : value;
}

function watchRpc(object: object): object {
  let checked: PropertyKey | undefined;
  return new Proxy(object, {
    getOwnPropertyDescriptor(target, name) {
      checked = name;
      return Reflect.getOwnPropertyDescriptor(target, name);
    },
    get(target, name, receiver) {
      const method = checked === name && !Object.hasOwn(target, name) && findMethod(target, name);
      checked = undefined;
      if (!method) return readOwn(target, name, receiver);
      return (...parameters: unknown[]) => {
        const call = () => Reflect.apply(withoutGate(method), receiver, parameters);
        const waiting = gates.get(receiver)?.(name);
        return waiting ? waiting.then(call) : call();
      };
    },
  });
}

function methodNames(object: object): string[] {
  const names: string[] = [];
  for (let at = Object.getPrototypeOf(object); at && at !== Object.prototype; at = Object.getPrototypeOf(at)) {
    names.push(...Object.getOwnPropertyNames(at));
  }
  return [...new Set(names)].filter((name) => findMethod(object, name));
}

// Getters are left alone, because a caller may go on to a member of the value without waiting for it.
function findMethod(object: object, name: PropertyKey): Method | undefined {
  const parent = Object.getPrototypeOf(object);
  if (!parent || parent === Object.prototype) return undefined;
  const found = Object.getOwnPropertyDescriptor(parent, name);
  if (!found) return findMethod(parent, name);
  return typeof found.value === "function" ? found.value : undefined;
}
