// Compares what a store holds with the state in memory, for the models of commits.
import assert from "node:assert/strict";
import { hex } from "../src/base/bytes.ts";
import { SessionRecords, type SessionState } from "../src/storage/session-records.ts";
import type { Changes, Store } from "../src/storage/store.ts";

export class MemoryStore implements Store {
  readonly records: Map<string, Uint8Array>;
  /** The size of all values so far. */
  written = 0;
  begin?: () => void;

  constructor(transactions: boolean, records = new Map<string, Uint8Array>()) {
    this.records = records;
    if (transactions) this.begin = () => {};
  }

  get(key: string): Uint8Array | undefined {
    return this.records.get(key);
  }

  write(changes: Changes): void {
    for (const [key, value] of changes) {
      if (value) this.records.set(key, value);
      else this.records.delete(key);
      this.written += value?.length ?? 0;
    }
  }

  keys(prefix: string): string[] {
    return [...this.records.keys()].filter((key) => key.startsWith(prefix));
  }
}

type HostState = Pick<SessionState, "posted" | "next" | "nextId" | "keys" | "resources">;

/** Fails unless a new run would read this state of the host. Returns all that it would read. */
export function assertStored(store: Store, live: HostState): SessionState {
  const stored = new SessionRecords(store).read([])!;
  assert.deepEqual(describe(stored), describe(live));
  return stored;
}

function describe({ posted, next, nextId, keys, resources }: HostState): unknown {
  const messages = [...posted].map(([msg, { from, to, id, path, settled, content, at, size }]) => {
    return { msg, from, to, id, path, settled, content: content && Buffer.from(content.subarray(at, at + size)) };
  });
  const prekeys = keys && { ...keys, peers: new Map(keys.peers) };
  return { messages, next, nextId, prekeys, resources: JSON.stringify(resources ?? null) };
}

/** Those of the secrets that some record has. */
export function secretsIn(store: MemoryStore, secrets: Uint8Array<ArrayBuffer>[]): string[] {
  const all = Buffer.concat([...store.records.values()]);
  return secrets.map(hex).filter((secret) => all.includes(secret));
}
