import type { Awareness } from "y-protocols/awareness";
import type { HyrouteError } from "../../base/errors.ts";
import type { Room } from "../../index.ts";
import { type AwarenessHooks, AwarenessSync } from "./awareness-sync.ts";
import { Storage, type StorageHooks } from "./storage.ts";
import type { Unsaved } from "./unsaved.ts";

export interface SessionHooks extends Omit<StorageHooks, "unusable">, AwarenessHooks {
  /** The room's `status` or `readOnly` may have changed. */
  changed(): void;
  /** The room has closed, or the document cannot be loaded. */
  closed(error: HyrouteError | undefined): void;
}

/** One membership of a provider. The document travels in the room's log, and the awareness in its messages. */
export class Session {
  readonly room: Room;
  readonly storage: Storage;
  readonly #hooks: SessionHooks;
  readonly #awareness: AwarenessSync;
  readonly #subscriptions: (() => void)[];
  #stopped = false;

  /** `provider` is the origin of remote changes. */
  constructor(room: Room, provider: { awareness: Awareness }, unsaved: Unsaved, hooks: SessionHooks) {
    this.room = room;
    this.#hooks = hooks;
    this.#awareness = new AwarenessSync(room, provider.awareness, provider, hooks);
    this.storage = new Storage(room, unsaved, { ...hooks, unusable: hooks.closed });
    room.beforeLeave = () => this.storage.handOver();
    this.#subscriptions = [
      room.on("change", () => this.#changed()),
      room.on("close", ({ error }) => hooks.closed(error)),
    ];
  }

  start(): void {
    // Each step calls the application's handlers, which may disconnect.
    this.#changed();
    if (!this.#stopped) this.#awareness.start();
    if (!this.#stopped) this.storage.start();
  }

  /** Leaves the room. Resolves when the changes have been saved, or the room has given up. */
  async stop(): Promise<void> {
    this.#stopped = true;
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.storage.stop();
    const left = this.room.leave();
    this.#awareness.stop();
    await left;
    this.storage.halt();
  }

  #changed(): void {
    if (this.room.status === "closed") return;
    if (this.room.status === "joined") this.storage.resume();
    else this.storage.suspend();
    this.storage.schedule();
    this.#hooks.changed();
  }
}
