import type { ObjectStorage } from "./platform.ts";

type Methods = Record<string, (...parameters: unknown[]) => unknown>;

const maxReads = 32;
const singleSelect = /^\s*select\b[^;]*;?\s*$/i;

/** What the application reads from its storage while it starts. That tells what its next start may set up. */
export class StorageReads {
  readonly #reads: (() => unknown)[] = [];
  readonly #stops: (() => void)[] = [];

  /** Notes the reads from now until `stop`. */
  constructor(storage: ObjectStorage) {
    const { kv } = storage as { kv?: object };
    this.#watch(storage.sql, "exec", (query) => singleSelect.test(String(query)) && !/_hyroute/.test(String(query)));
    for (const api of kv ? [storage, kv] : [storage]) {
      this.#watch(api, "get");
      this.#watch(api, "list");
    }
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Repeats the reads, and returns the words of all strings and numbers in their results. */
  async words(): Promise<Set<string>> {
    const words = new Set<string>();
    const visited = new Set<unknown>();
    const collect = (value: unknown): void => {
      if (typeof value === "string" || typeof value === "number") for (const word of wordsOf(value)) words.add(word);
      if (typeof value !== "object" || !value || ArrayBuffer.isView(value) || visited.has(value)) return;
      visited.add(value);
      for (const item of Symbol.iterator in value ? (value as Iterable<unknown>) : Object.values(value)) collect(item);
    };
    for (const read of this.#reads) {
      try {
        collect(await read());
      } catch {
        // Its table is gone, so the next start will find nothing there either.
      }
    }
    return words;
  }

  #watch(api: object, name: string, isRead: (first: unknown) => boolean = () => true): void {
    const own = Object.getOwnPropertyDescriptor(api, name);
    const method = (api as Methods)[name]!;
    (api as Methods)[name] = (...parameters) => {
      const call = (): unknown => method.apply(api, parameters);
      if (this.#reads.length < maxReads && isRead(parameters[0])) this.#reads.push(call);
      return call();
    };
    this.#stops.push(() => (own ? Object.defineProperty(api, name, own) : Reflect.deleteProperty(api, name)));
  }
}

export function wordsOf(text: string | number): string[] {
  return String(text).match(/[\p{L}\p{N}]+/gu) ?? [];
}
