import type { Bytes } from "../base/bytes.ts";
import type { Port } from "./port.ts";

// The node ends the key after an hour, but cannot tell a client that is offline.
const maxKeyAge = 2 * 3_600_000;

export interface SocketFeedHooks {
  /** Applies a packet. See `Port.listenToFeed`. */
  receive(index: number, records: Bytes, prompt: boolean): boolean | Promise<void>;
  /** The key was too old, so the node must use the session until it has sent a new one. */
  keyDeleted?(): void;
}

/** Listens to the feed on the socket that the latest welcome has offered, and limits the age of its key. */
export class SocketFeed {
  readonly #port: Port;
  readonly #hooks: SocketFeedHooks;
  #stopListening: (() => void) | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(port: Port, hooks: SocketFeedHooks) {
    this.#port = port;
    this.#hooks = hooks;
  }

  /** Ends the previous feed, and begins the one that a welcome offers. */
  replace({ feed, key }: { feed?: number | undefined; key?: unknown }): void {
    this.stop();
    if (!feed) return;
    this.#stopListening = this.#port.listenToFeed?.(feed, key, this.#hooks.receive);
    if (key) this.#cancelTimer = this.#port.after(maxKeyAge, () => this.#deleteKey(), true);
  }

  stop(): void {
    this.#stopListening?.();
    this.#stopListening = undefined; // it refers to the key
    this.#cancelTimer?.();
  }

  #deleteKey(): void {
    this.stop();
    this.#hooks.keyDeleted?.();
  }
}
