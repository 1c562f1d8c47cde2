import type { Room } from "../../index.ts";

// In milliseconds. Since the pause grows with the room, all members together send at most 100 times a second.
const pausePerMember = 10;
const longestPause = 1000;

/**
 * Lets the packets for newcomers share one message to the node while many members join. Otherwise each join would cost
 * every member a request. The packets for the first newcomer go at once, and begin a pause in which later ones wait.
 */
export class HeldPackets {
  readonly #room: Room;
  /** Each sends one packet. */
  readonly #sends: (() => void)[] = [];
  #pause: ReturnType<typeof setTimeout> | undefined;

  constructor(room: Room) {
    this.#room = room;
    room.on("close", () => clearTimeout(this.#pause));
  }

  add(sends: (() => void)[]): void {
    this.#sends.push(...sends);
    if (!this.#pause) this.#endPause();
  }

  /** Sends all that waits. To keep the order, this must come before any other packet. */
  release(): void {
    if (this.#sends.length === 0) return;
    for (const send of this.#sends.splice(0)) send();
  }

  readonly #endPause = (): void => {
    this.#pause = undefined;
    if (this.#sends.length === 0 || this.#room.status === "closed") return;
    this.release();
    const pause = Math.min(pausePerMember * this.#room.members.length, longestPause);
    this.#pause = setTimeout(this.#endPause, pause);
  };
}
