import { type Deferred, deferred, waitAtMost } from "../../base/async.ts";
import { backlogPause, slowestRate } from "../../base/backlog.ts";
import type { Room } from "../../index.ts";

/** In bytes. Such a document costs little if two members upload it. */
export const smallDocument = 16 << 10;

// In milliseconds: between the turns of the first two writers, besides two round trips.
const step = 1000;
// What an uplink may have queued, besides the round trip.
const shortQueue = 50;

/** Why a writer uploads. That is also its member state while it uploads a larger document. */
type Purpose = "compacting" | "restoring";

/** Whether another writer is uploading the document for that purpose. */
export function isClaimed(room: Room, purpose: Purpose): boolean {
  return room.others.some(({ readOnly, state }) => !readOnly && state === purpose);
}

/**
 * Lets one writer upload the whole document, when each of them could. Older members go first. The others wait,
 * and follow only if the upload is still needed then.
 */
export class Turns {
  readonly #room: Room;
  readonly #purpose: Purpose;
  #interrupted: Deferred<void> | undefined;
  #cancellations = 0;

  constructor(room: Room, purpose: Purpose) {
    this.#room = room;
    this.#purpose = purpose;
  }

  /** How many members that may write have joined before this one. */
  get rank(): number {
    const { members, self } = this.#room;
    return members.filter(({ readOnly }) => !readOnly).indexOf(self);
  }

  /** Calls `upload` in this member's turn, unless it is no longer needed. `size` is that of the document. */
  async run(size: number, isNeeded: () => boolean, upload: () => Promise<void>): Promise<void> {
    const cancellations = this.#cancellations;
    const isDue = (): boolean => cancellations === this.#cancellations && isNeeded();
    const { roundTrip, packetSize } = this.#room.progress();
    const place = (step + 2 * roundTrip) * Math.log2(1 + Math.max(0, this.rank));
    if (size <= smallDocument) {
      await this.#sleep(place);
      if (isDue()) await upload();
      return;
    }
    // Only a compaction waits for a faster link: until a lost log is claimed, a newcomer takes it for empty.
    const uploadTime = (size * (roundTrip + shortQueue)) / (4 * packetSize);
    await this.#sleep(place + (this.#purpose === "compacting" ? uploadTime : 0));
    // Only against a member that never ends its claim.
    const latest = performance.now() + size / slowestRate;
    const mayGo = (): boolean => !this.#othersUpload || performance.now() > latest;
    while (isDue()) {
      if (mayGo() && (await this.#claim(() => isDue() && mayGo(), upload))) return;
      if (isDue()) await this.#sleep(step + place);
    }
  }

  /** Ends the wait of `run`. An upload that has begun goes on. */
  cancel(): void {
    this.#cancellations++;
    this.#interrupted?.resolve();
  }

  // A backlog on the socket may be what another member has uploaded.
  get #othersUpload(): boolean {
    const { idleFor, roundTrip } = this.#room.progress();
    return isClaimed(this.#room, this.#purpose) || idleFor < backlogPause + roundTrip;
  }

  /** Of two members that claim together, the later one hears of the other before its own claim is confirmed. */
  async #claim(holds: () => boolean, upload: () => Promise<void>): Promise<boolean> {
    const setState = (state: unknown): Promise<void> => this.#room.setState(state).catch(() => undefined);
    try {
      await setState(this.#purpose);
      if (!holds()) return false;
      await upload();
      return true;
    } finally {
      void setState(null);
    }
  }

  async #sleep(time: number): Promise<void> {
    this.#interrupted = deferred();
    if (time > 0) await waitAtMost(time, this.#interrupted.promise);
  }
}
