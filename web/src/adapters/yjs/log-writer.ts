import { type Timer, waitAtMost } from "../../base/async.ts";
import { HyrouteError } from "../../base/errors.ts";
import type { Member, Room, RoomLog } from "../../index.ts";
import type { AwaitedEntries } from "./awaited-entries.ts";
import { Compactor, type CompactorHooks } from "./compactor.ts";
import { isCounted, type Pending, type Unsaved } from "./unsaved.ts";
import { lacksRoom, Upload } from "./upload.ts";

// In milliseconds. Each is stretched at random, so that one member usually saves for all and the others see its entry.
const entryPause = 500;
const waitForAuthor = 2000;
// The node sends each entry to every member.
const pausePerMember = 200;
const longestRetry = 30_000;
const compactionOnLeaving = 5000;
const roundsOnLeaving = 10;

export interface WriterHooks extends Omit<CompactorHooks, "failed"> {
  /** Resolves when a new read has reached the log's end. */
  catchUp(): Promise<void>;
  /** The node has refused an entry. */
  refused(): void;
  failed(error: HyrouteError): void;
}

interface Refusal {
  readonly time: number;
  readonly pause: number;
  /** Undefined if only the edits of other members were refused. */
  readonly error: HyrouteError | undefined;
}

/**
 * Returns a factor from 1 to 2. The more members may write, the rarer low ones are, so that the first member to save is
 * well ahead of the second however many there are.
 */
export function randomStretch(members: readonly Pick<Member, "readOnly">[], random = Math.random): number {
  const writers = Math.max(1, members.filter(({ readOnly }) => !readOnly).length);
  return 1 + Math.log1p(writers * random()) / Math.log1p(writers);
}

/** Decides when to store what a log lacks, for the duration of one membership. */
export class LogWriter {
  readonly #room: Room;
  readonly #log: RoomLog;
  readonly #unsaved: Unsaved;
  readonly #awaited: AwaitedEntries;
  readonly #hooks: WriterHooks;
  readonly #compactor: Compactor;
  /** The log has been read to its end, so it is known what it lacks. */
  #loaded = false;
  #saving: { readonly serial: number; readonly done: Promise<void> } | undefined;
  #timer: Timer | undefined;
  #due = Infinity;
  #lastEntry = -Infinity;
  #stretch: number;
  #refusal: Refusal | undefined;
  #hasGrown = false;
  #leaving = false;
  #halted = false;

  constructor(room: Room, log: RoomLog, unsaved: Unsaved, awaited: AwaitedEntries, hooks: WriterHooks) {
    this.#room = room;
    this.#log = log;
    this.#unsaved = unsaved;
    this.#awaited = awaited;
    this.#hooks = hooks;
    this.#stretch = randomStretch(room.members);
    this.#compactor = new Compactor(log, unsaved, !!room.self.user, {
      ...hooks,
      failed: (error) => lacksRoom(error) || this.#report(error as HyrouteError),
    });
  }

  /** Whether nothing is known that would keep a new edit from being saved. */
  get willSave(): boolean {
    return !this.#refusal && !this.#halted;
  }

  /** The log has been read to its end. */
  resume(): void {
    this.#loaded = true;
    this.#watchSize();
    this.schedule();
  }

  /** The log is read from the start again. */
  pause(): void {
    this.#loaded = false;
    this.#cancel();
    this.#compactor.pause();
  }

  /** The log has a new entry, which probably has this member's edits too. */
  sawEntry(): void {
    this.#lastEntry = performance.now();
    this.#stretch = randomStretch(this.#room.members);
    this.#hasGrown = true;
    this.#cancel();
    this.schedule();
    this.#watchSize();
  }

  /** Plans the next append, if there is something to save. */
  schedule(): void {
    const { pending, awaited } = this.#unsaved;
    if (pending.length === 0) this.#refusal = undefined;
    if (pending.length === 0 || !this.#loaded || this.#saving || this.#leaving) return;
    if (this.#room.self.readOnly) {
      const text = `this member of the room ${this.#room.name} is read-only, so its edits are not saved`;
      if (awaited && pending.some(({ own }) => own))
        this.#unsaved.reject(new HyrouteError("refused", text, { reason: "read-only" }));
      return;
    }
    // The return to the room would repeat the upload.
    if (this.#room.status === "reconnecting") return;
    const due = this.#nextDue();
    if (due >= this.#due) return;
    this.#cancel();
    this.#due = due;
    this.#timer = setTimeout(() => this.#saveIfDue(), Math.max(0, due - performance.now()));
  }

  /** Saves the rest before this member leaves. It appends before its first `await`, since the page may be closing. */
  async handOver(): Promise<void> {
    if (this.#room.self.readOnly || this.#halted) return;
    const { serial } = this.#unsaved;
    const isDue = (pending: Pending): boolean =>
      pending.serial <= serial && (isCounted(pending) || (this.#loaded && !this.#refusal));
    if (!this.#loaded || this.#saving) await this.#sendAhead(isDue);
    // More than once only if the log is replaced meanwhile.
    for (let round = 0; round < roundsOnLeaving && !this.#halted && this.#unsaved.pending.some(isDue); round++) {
      const earlier = this.#refusal;
      await (this.#loaded ? this.#save() : this.#hooks.catchUp());
      if (this.#refusal?.error && this.#refusal !== earlier) return;
    }
    if (this.#hasGrown && !this.#halted) await waitAtMost(compactionOnLeaving, this.#compactor.finish());
  }

  /** From now on, only `handOver` saves. */
  stop(): void {
    this.#leaving = true;
    this.#cancel();
    this.#compactor.stop();
  }

  halt(): void {
    this.#halted = true;
    this.stop();
  }

  #nextDue(): number {
    const { awaited, pending, deletedAt, firstCounted: own } = this.#unsaved;
    if (awaited) return 0;
    const refusal = this.#refusal;
    if (refusal && (refusal.error || !own))
      return refusal.time + (deletedAt > refusal.time ? Math.min(refusal.pause, waitForAuthor) : refusal.pause);
    const wait = waitForAuthor * this.#stretch;
    const overdue = refusal ? Infinity : this.#awaited.dueAt(pending[0]!, pending[0]!.time + wait);
    if (!own) return overdue;
    const pause = Math.max(entryPause, pausePerMember * this.#room.members.length);
    const ownDue = Math.min(own.time + wait, this.#lastEntry + pause * this.#stretch);
    return Math.min(overdue, this.#awaited.dueAt(own, ownDue));
  }

  #cancel(): void {
    clearTimeout(this.#timer);
    this.#due = Infinity;
  }

  /** Sends the latest edits without waiting for the load or the upload that is in progress, and then waits for both. */
  async #sendAhead(isDue: (pending: Pending) => boolean): Promise<void> {
    const sent = this.#saving?.serial ?? 0;
    const latest = this.#unsaved.pending.filter(({ serial, edit }) => serial > sent && (edit || this.#loaded));
    await Promise.allSettled([latest.length > 0 && this.#upload().append(latest), this.#saving?.done]);
    if (this.#unsaved.pending.some(isDue)) await this.#hooks.catchUp();
  }

  // Progress of the socket, or a promise, may have put the time off.
  #saveIfDue(): void {
    const planned = this.#due;
    this.#cancel();
    if (this.#unsaved.pending.length === 0 || this.#room.status === "reconnecting") return;
    if (this.#nextDue() <= Math.max(planned, performance.now())) void this.#save();
    else this.schedule();
  }

  #save(): Promise<void> {
    this.#cancel();
    if (this.#saving) return this.#saving.done;
    const { serial } = this.#unsaved;
    const done = this.#store()
      .catch((error) => this.#failed(error))
      .then(() => {
        this.#saving = undefined;
        this.sawEntry();
      });
    this.#saving = { serial, done };
    return done;
  }

  async #store(): Promise<void> {
    const unsaved = this.#unsaved;
    const { serial } = unsaved;
    const hurried = unsaved.awaited || this.#leaving || !!this.#refusal;
    let sent = hurried ? [...unsaved.pending] : this.#awaited.withoutDelayed();
    if (sent.length === 0 || this.#room.self.readOnly) return;
    const needed = unsaved.needed();
    const upload = this.#upload();
    // What the node has just refused is not sent again with each keystroke.
    const refusal = this.#refusal;
    let all = !refusal || needed.length === sent.length || performance.now() >= refusal.time + refusal.pause;
    all ||= needed.length === 0;
    try {
      if (all) await upload.store(sent);
      if (all) this.#refusal = undefined;
    } catch (error) {
      if (!lacksRoom(error) || needed.length === sent.length) throw error;
      this.#backOff(refusal?.error);
      all = false;
    }
    if (!all) {
      unsaved.leaveToAuthors(serial);
      sent = needed;
      if (sent.length > 0) await upload.store(sent);
      this.#refusal &&= { ...this.#refusal, error: undefined };
    }
    const awaited = new Set(sent);
    await this.#hooks.readBack(() => !unsaved.pending.some((one) => awaited.has(one)));
  }

  #watchSize(): void {
    if (this.#loaded && !this.#room.self.readOnly) this.#compactor.watch();
    else this.#compactor.pause();
  }

  #upload(): Upload {
    return new Upload(this.#room, this.#log, this.#unsaved, this.#hooks.failed);
  }

  async #failed(error: HyrouteError): Promise<void> {
    // Another member has rewritten the log, or it is gone.
    if (error.reason === "log-lost") return this.#hooks.catchUp();
    const earlier = this.#refusal?.error;
    this.#backOff(error);
    if (error.code === "closed" || this.#halted) return;
    this.#unsaved.reject(error);
    if (earlier?.code !== error.code || earlier.reason !== error.reason) this.#report(error);
  }

  #backOff(error: HyrouteError | undefined): void {
    const pause = Math.min(2 * (this.#refusal?.pause ?? entryPause), longestRetry);
    this.#refusal = { error, pause, time: performance.now() };
    this.#hooks.refused();
  }

  // The reader deals with a lost log, and the provider with a closed room.
  #report(error: HyrouteError): void {
    if (error.code !== "closed" && error.reason !== "log-lost") this.#hooks.failed(error);
  }
}
