import type { Client } from "../api/client.ts";
import { isPublishAddress, nameOf } from "../base/address.ts";
import { messageOf } from "../base/errors.ts";
import type { SqlStore } from "./sql-store.ts";

const firstCheck = 2000;
const longestCheck = 15 * 60_000;
// Each pause is a part of the outage so far.
const checksPerOutage = 4;
// The node gives up after the same time.
const longestOutage = 7 * 24 * 60 * 60_000;
// How a failed request for a dial quotes the answer of a node at which an operator has removed the object.
const removedStatus = ": 410 ";

/** The record `listening`. It exists while the object is listening. */
interface Stored {
  /** When the object next asks the node for a dial. Absent if it need not, or has given up. */
  checkAt?: number | undefined;
  /** When its socket last ended. */
  lostAt?: number | undefined;
  /** Since when it has not been both started and logged in. A dial alone may lead to the next failure. */
  downSince?: number | undefined;
}

export interface ListeningHooks {
  connected(): boolean;
  /** Whether the node that has last dialled also does so after its restart. */
  durable(): boolean;
  tellNode(listening: boolean): void;
  requestDial(): Promise<void>;
  /** `checkAt` has a new time. */
  rescheduled(): void;
}

/**
 * Keeps an object connected whose messages do not come by its name, so that no sender would have it dialled. The node
 * dials such an object by itself. An alarm asks for a dial wherever the node may have forgotten that.
 */
export class Listening {
  readonly #store: SqlStore;
  readonly #hooks: ListeningHooks;
  // The node has dialled, and holds the object's grace periods until it hears that the start is over.
  #awaited = false;

  constructor(store: SqlStore, hooks: ListeningHooks) {
    this.#store = store;
    this.#hooks = hooks;
  }

  get active(): boolean {
    return !!this.#stored;
  }

  get checkAt(): number {
    return this.#stored?.checkAt ?? Infinity;
  }

  get lostAt(): number {
    return this.#stored?.lostAt ?? 0;
  }

  set(active: boolean): void {
    if (active === this.active) return;
    if (active) this.#schedule({});
    else this.#store.write(new Map([["listening", undefined]]));
    this.#hooks.tellNode(active);
  }

  dialled(): void {
    this.#awaited = this.active;
    if (this.active) this.#schedule(this.#stored);
  }

  socketEnded(): void {
    if (this.active && !this.#hooks.connected()) this.#schedule({ ...this.#stored, lostAt: Date.now() });
  }

  /** The runtime has started, and the node has accepted it. */
  working(): void {
    if (this.#awaited) this.#hooks.tellNode(true);
    this.#awaited = false;
    const stored = this.#stored;
    if (!stored?.downSince) return;
    if (stored.checkAt) this.#change({ downSince: undefined });
    else this.#schedule({ lostAt: stored.lostAt }); // it may have given up
  }

  /** Asks also while the socket is open, because a node can vanish without closing it. */
  async check(): Promise<void> {
    this.#schedule(this.#stored);
    const connected = this.#hooks.connected();
    try {
      await this.#hooks.requestDial();
      if (connected && this.#stored?.downSince) this.#change({ downSince: undefined });
    } catch (error) {
      if (messageOf(error).includes(removedStatus)) this.#change({ checkAt: undefined });
      else if (!this.#stored?.downSince) this.#change({ downSince: Date.now() }); // the next check tries again
    }
  }

  #change(fields: Stored): void {
    if (this.active) this.#store.putJson("listening", { ...this.#stored, ...fields });
  }

  get #stored(): Stored | undefined {
    return this.#store.getJson("listening");
  }

  #schedule({ lostAt, downSince }: Stored = {}): void {
    if (!this.#hooks.connected()) downSince ??= Date.now();
    const delay = this.#delay(downSince ? Date.now() - downSince : 0);
    const checkAt = delay && Math.ceil(Date.now() + delay);
    this.#store.putJson("listening", { checkAt, lostAt, downSince } satisfies Stored);
    if (checkAt) this.#hooks.rescheduled();
  }

  #delay(outage: number): number | undefined {
    if (outage > longestOutage) return undefined;
    if (this.#hooks.connected()) return this.#hooks.durable() ? undefined : longestCheck;
    return Math.min(Math.max(firstCheck, outage / checksPerOutage), longestCheck);
  }
}

/** Whether the application listens at a publish address, or under another name than the object's. */
export function listensElsewhere({ endpoints, own, options }: Client): boolean {
  const ownNames = [own.address, options.home.url];
  return endpoints.list().some(({ address }) => isPublishAddress(address) || !ownNames.includes(nameOf(address)));
}
