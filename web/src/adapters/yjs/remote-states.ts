import {
  type Awareness,
  applyAwarenessUpdate,
  encodeAwarenessUpdate,
  modifyAwarenessUpdate,
  removeAwarenessStates,
} from "y-protocols/awareness";
import type { Member } from "../../index.ts";

/** The latest state that one provider has of one member. */
interface Entry {
  readonly origin: unknown;
  readonly member: Member;
  readonly clock: number;
  readonly update: Uint8Array;
  readonly json: string;
}

const instances = new WeakMap<Awareness, RemoteStates>();

/**
 * Keeps the states of other members in an Awareness for exactly as long as they are members. A client ID can have
 * several entries: a document's new provider joins before the old one is gone, and providers can share an Awareness.
 */
export class RemoteStates {
  readonly #awareness: Awareness;
  /** By client ID. The last entry is the one shown. */
  readonly #entries = new Map<number, Entry[]>();
  /** By provider and member ID, the client ID of the entry. A member has only one. */
  readonly #clients = new Map<unknown, Map<string, number>>();

  static of(awareness: Awareness): RemoteStates {
    if (!instances.has(awareness)) instances.set(awareness, new RemoteStates(awareness));
    return instances.get(awareness)!;
  }

  private constructor(awareness: Awareness) {
    this.#awareness = awareness;
    awareness.on("update", ({ added, updated }: Record<"added" | "updated", number[]>) => {
      for (const client of [...added, ...updated]) if (this.#entries.has(client)) this.#preventTimeout(client);
    });
  }

  /** Takes a member's update. Throws if it is malformed. */
  set(origin: unknown, member: Member, update: Uint8Array): void {
    let json = "";
    modifyAwarenessUpdate(update, (state) => {
      json = JSON.stringify(state);
      return state;
    });
    const [count, client = 0, clock = 0] = leadingNumbers(update);
    if (count !== 1) {
      // States that a member passes on for others end by the timeout.
      if (!member.readOnly) applyAwarenessUpdate(this.#awareness, without(this.#awareness.clientID, update), origin);
      return;
    }
    if (client === this.#awareness.clientID) return;
    const entries = this.#entries.get(client) ?? [];
    const own = entries.find((entry) => entry.origin === origin && entry.member.id === member.id);
    if (own && own.clock > clock) return;
    if (member.readOnly && entries.some((entry) => entry.member.user !== member.user)) return;
    const entry = { origin, member, clock, update, json };
    this.#entries.set(client, [...entries.filter((other) => other !== own), entry]);
    if (!own) this.#assign(origin, member.id, client);
    if (!this.#entries.get(client)?.includes(entry)) return;
    if (own && own === entries.at(-1)) applyAwarenessUpdate(this.#awareness, update, origin);
    else this.#replace(client, entry);
  }

  /** The member that has sent a provider the state shown for a client. Anybody may have passed on another state. */
  senderOf(origin: unknown, client: number): Member | undefined {
    const json = JSON.stringify(this.#awareness.states.get(client));
    return this.#entries.get(client)?.findLast((entry) => entry.origin === origin && entry.json === json)?.member;
  }

  /** Removes what a provider has of the members whose IDs are `gone`. */
  remove(origin: unknown, gone: (id: string) => boolean): void {
    const clients = this.#clients.get(origin) ?? new Map<string, number>();
    const affected = new Set<number>();
    for (const [id, client] of clients) {
      if (!gone(id)) continue;
      clients.delete(id);
      affected.add(client);
    }
    if (clients.size === 0) this.#clients.delete(origin);
    this.#removeEntries(origin, gone, affected);
  }

  /** Notes a member's client ID, and removes its entry for an earlier one. */
  #assign(origin: unknown, memberId: string, client: number): void {
    const clients = this.#clients.get(origin) ?? new Map<string, number>();
    const earlier = clients.get(memberId);
    clients.set(memberId, client);
    this.#clients.set(origin, clients);
    if (earlier !== undefined) this.#removeEntries(origin, (id) => id === memberId, [earlier]);
  }

  #removeEntries(origin: unknown, gone: (id: string) => boolean, clients: Iterable<number>): void {
    const removed: number[] = [];
    for (const client of clients) {
      const entries = this.#entries.get(client) ?? [];
      const kept = entries.filter((entry) => entry.origin !== origin || !gone(entry.member.id));
      const shown = kept.at(-1);
      if (shown) {
        this.#entries.set(client, kept);
        if (shown !== entries.at(-1)) this.#replace(client, shown);
      } else {
        this.#entries.delete(client);
        removed.push(client);
      }
    }
    removeAwarenessStates(this.#awareness, removed, origin);
    // Only now, because other providers read the clocks in their handlers.
    for (const client of removed) this.#awareness.meta.delete(client);
  }

  // The clocks of different members are unrelated, since each Awareness starts at 0.
  #replace(client: number, { update, origin }: Entry): void {
    const { meta, states } = this.#awareness;
    if (states.has(client)) meta.set(client, { clock: -1, lastUpdated: Date.now() });
    else meta.delete(client);
    applyAwarenessUpdate(this.#awareness, update, origin);
  }

  // An Awareness drops a state after 30 s without an update, and a hidden tab runs its timers only once a minute.
  #preventTimeout(client: number): void {
    const meta = this.#awareness.meta.get(client);
    if (meta) Object.defineProperty(meta, "lastUpdated", { get: Date.now, set: () => undefined });
  }
}

// An Awareness would take another's word for its own state, and then send that under its member's name.
function without(client: number, update: Uint8Array): Uint8Array {
  const scratch = { states: new Map(), meta: new Map(), emit: () => undefined } as unknown as Awareness;
  applyAwarenessUpdate(scratch, update, undefined);
  const others = [...scratch.meta.keys()].filter((other) => other !== client);
  return encodeAwarenessUpdate(scratch, others);
}

// An update begins with the number of states, a client ID and its clock, each in groups of 7 bits, lowest first.
function leadingNumbers(update: Uint8Array): number[] {
  const numbers: number[] = [];
  for (let start = 0, end = 0; end < update.length && numbers.length < 3; end++) {
    if (update[end]! >= 128) continue;
    numbers.push(update.subarray(start, end + 1).reduceRight((sum, byte) => sum * 128 + (byte % 128), 0));
    start = end + 1;
  }
  return numbers;
}
