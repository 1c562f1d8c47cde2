import type { Timer } from "../../base/async.ts";
import { backlogPause } from "../../base/backlog.ts";
import type { Room } from "../../index.ts";

/**
 * When to stop waiting for something that has been due since `since` and should take at most `limit` ms. It may be
 * behind a backlog on the socket, so the time counts from when that last moved. Times are those of `performance.now`.
 */
export function stallsAt(room: Room, since: number, limit: number): number {
  const { idleFor, roundTrip } = room.progress();
  const movedAt = performance.now() - idleFor;
  return Math.max(since + limit, movedAt + Math.max(limit, backlogPause)) + 2 * roundTrip;
}

/** Calls back when neither the awaited thing nor the socket's backlog has made progress for some time. */
export class StallTimer {
  readonly #room: Room;
  readonly #limit: number;
  readonly #stalled: () => void;
  readonly #began = performance.now();
  #progressedAt = this.#began;
  #timer: Timer;

  constructor(room: Room, limit: number, stalled: () => void) {
    this.#room = room;
    this.#limit = limit;
    this.#stalled = stalled;
    this.#timer = setTimeout(this.#check, limit);
  }

  /** Notes that a part has arrived. */
  progressed(): void {
    this.#progressedAt = performance.now();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  readonly #check = (): void => {
    // The next part may be as large as all earlier ones, and share its packet with the one after it.
    const nextPart = 3 * (this.#progressedAt - this.#began);
    const left = stallsAt(this.#room, this.#progressedAt, this.#limit + nextPart) - performance.now();
    if (left > 0) this.#timer = setTimeout(this.#check, left);
    else this.#stalled();
  };
}
