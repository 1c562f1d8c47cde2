import type { ObjectStorage } from "./platform.ts";

type Methods = Record<string, (...parameters: unknown[]) => unknown>;

/** Calls back whenever the application reads its storage. Returns a function that stops it. */
export function watchReads(storage: ObjectStorage, read: () => void): () => void {
  const { kv } = storage as { kv?: object };
  const selects = (query: unknown): boolean => /\bselect\b/i.test(String(query)) && !String(query).includes("_hyroute");
  const stops = [watch(storage.sql, "exec", (query) => selects(query) && read())];
  for (const api of kv ? [storage, kv] : [storage]) stops.push(watch(api, "get", read), watch(api, "list", read));
  return () => {
    for (const stop of stops) stop();
  };
}

function watch(api: object, name: string, called: (first: unknown) => void): () => void {
  const own = Object.getOwnPropertyDescriptor(api, name);
  const method = (api as Methods)[name]!;
  (api as Methods)[name] = (...parameters) => {
    called(parameters[0]);
    return method.apply(api, parameters);
  };
  return () => (own ? Object.defineProperty(api, name, own) : Reflect.deleteProperty(api, name));
}
