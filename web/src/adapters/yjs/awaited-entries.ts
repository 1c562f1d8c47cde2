import type { Room } from "../../index.ts";
import { stallsAt } from "./stall-timer.ts";
import type { Pending, Unsaved } from "./unsaved.ts";

// A backlog that has not moved for this long is over.
const backlogPause = 1000;

/**
 * Decides how long a member leaves the edits of others to them. Storing such an edit while its entry is in flight, from
 * its author or from the node, would send it over the slow link again.
 */
export class AwaitedEntries {
  readonly #room: Room;
  readonly #unsaved: Unsaved;
  readonly #othersStore: () => boolean;
  /** The edits that their authors have promised to store, with the author's member ID. */
  readonly #promised = new Map<Pending, string>();
  /** No entry may be coming for the edits up to this serial number. */
  #orphaned = 0;

  /** `othersStore` tells whether another member would store any edit before this one has to. */
  constructor(room: Room, unsaved: Unsaved, othersStore: () => boolean) {
    this.#room = room;
    this.#unsaved = unsaved;
    this.#othersStore = othersStore;
  }

  /** Notes that a member will store what `apply` adds to the document, however long that takes. */
  promise(memberId: string, apply: () => void): void {
    const { serial } = this.#unsaved;
    apply();
    const added = this.#unsaved.pending.find((one) => one.serial > serial && !one.own);
    if (added) this.#promised.set(added, memberId);
  }

  /** Ends the promises of a member. */
  release(memberId: string): void {
    for (const [pending, id] of this.#promised) if (id === memberId) this.#promised.delete(pending);
  }

  /** A member was lost, or messages were missed, so the edits so far may have no entry coming. */
  releaseAll(): void {
    this.#promised.clear();
    this.#orphaned = this.#unsaved.serial;
  }

  /** When to store an edit that would be due after `wait` ms on a fast link. Infinity while it is promised. */
  dueAt(pending: Pending, wait: number): number {
    if (pending.own || pending.serial <= this.#orphaned) return pending.time + wait;
    // Later edits may build on a promised one.
    if (pending.serial >= this.#firstPromised()) return Infinity;
    return this.#othersStore() ? stallsAt(this.#room, pending.time, wait) : pending.time + wait;
  }

  /** The edits to store along with this member's own: all, except those that a slow link may be holding up. */
  withoutDelayed(): Pending[] {
    const { idleFor, roundTrip } = this.#room.progress();
    const behindBacklog = idleFor < backlogPause + roundTrip && this.#othersStore();
    const firstDelayed = behindBacklog ? this.#orphaned + 1 : this.#firstPromised();
    return this.#unsaved.needed(({ serial }) => serial < firstDelayed);
  }

  #firstPromised(): number {
    for (const pending of this.#promised.keys()) {
      if (this.#unsaved.pending.includes(pending)) return pending.serial;
      this.#promised.delete(pending);
    }
    return Infinity;
  }
}
