import { backlogPause } from "../../base/backlog.ts";
import type { Room } from "../../index.ts";
import { stallsAt } from "./stall-timer.ts";
import type { Pending, Unsaved } from "./unsaved.ts";

// Only against a faulty author. The room reports one that is gone.
const longestPromise = 600_000;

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

  /** Notes that a member will store what `apply` adds to the document. */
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

  /** When to store an edit that would be due at `due` on a fast link. */
  dueAt(pending: Pending, due: number): number {
    const promised = this.#firstPromised();
    const follows = promised && pending.serial >= promised.serial;
    if (follows && (!pending.own || this.#buildsOnPromised())) return Math.max(due, promised.time + longestPromise);
    if (pending.own || pending.serial <= this.#orphaned || !this.#othersStore()) return due;
    return stallsAt(this.#room, pending.time, due - pending.time);
  }

  /** The edits to store now: all, except those of others that a slow link may be holding up. */
  withoutDelayed(): Pending[] {
    const { idleFor, roundTrip } = this.#room.progress();
    const behindBacklog = idleFor < backlogPause + roundTrip && this.#othersStore();
    const firstPromised = this.#firstPromised()?.serial ?? Infinity;
    const othersEnd = behindBacklog ? Math.min(this.#orphaned + 1, firstPromised) : firstPromised;
    // Earlier edits never wait, so two authors cannot wait for each other.
    const ownEnd = this.#buildsOnPromised() ? firstPromised : Infinity;
    return this.#unsaved.needed(({ own, serial }) => serial < (own ? ownEnd : othersEnd));
  }

  // An edit of this copy cannot count as saved before the promised one anyway.
  #buildsOnPromised(): boolean {
    return this.#promised.size > 0 && this.#unsaved.needed().some((pending) => this.#promised.has(pending));
  }

  /** Also forgets the promises that are kept or too old. */
  #firstPromised(): Pending | undefined {
    for (const pending of this.#promised.keys()) {
      const current = performance.now() < pending.time + longestPromise;
      if (current && this.#unsaved.pending.includes(pending)) return pending;
      this.#promised.delete(pending);
    }
    return undefined;
  }
}
