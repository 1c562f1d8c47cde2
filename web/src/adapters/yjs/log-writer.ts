import { inMicrotask, type Timer, waitAtMost } from "../../base/async.ts";
import { HyrouteError } from "../../base/errors.ts";
import type { Room, RoomLog } from "../../index.ts";
import { Compactor } from "./compactor.ts";
import { sizeOfDocument } from "./log-entries.ts";
import { Turns } from "./turns.ts";
import { isCounted, type Pending, type Unsaved } from "./unsaved.ts";
import { lacksRoom, Upload } from "./upload.ts";

// Further edits share an entry.
const maxInFlight = 8;
// In milliseconds.
const firstRetry = 1000;
const retryAfterDeletion = 2000;
const longestRetry = 30_000;
const compactionOnLeaving = 5000;

export interface WriterHooks {
  /** Resolves when `done` is true, or when a new read has reached the log's end. */
  readBack(done: () => boolean): Promise<void>;
  /** Resolves when a new read has reached the log's end. */
  catchUp(): Promise<void>;
  /** The node has refused an entry, so `done` may have changed. */
  refused(): void;
  failed(error: HyrouteError): void;
}

interface Refusal {
  readonly error: HyrouteError;
  readonly time: number;
  /** Until the next attempt. It is 0 if there has been no attempt to make room, and so no report. */
  readonly pause: number;
}

/** Appends what a log lacks, for the duration of one membership. */
export class LogWriter {
  readonly #room: Room;
  readonly #log: RoomLog;
  readonly #unsaved: Unsaved;
  readonly #hooks: WriterHooks;
  readonly #compactor: Compactor;
  readonly #restoreTurns: Turns;
  /** The log has been read to its end, so it is known what it lacks. */
  #loaded = false;
  /** The transactions that are on their way to the log and back. */
  #sent = new Set<Pending>();
  #inFlight = 0;
  #scheduled = false;
  #restoring = false;
  #refusal: Refusal | undefined;
  #retryTimer: Timer | undefined;
  /** Calls of `handOver` that are running. */
  #handOvers = 0;
  /** Once the member leaves, later transactions stay in this copy. */
  #lastSerial = Infinity;
  #halted = false;

  constructor(room: Room, log: RoomLog, unsaved: Unsaved, hooks: WriterHooks) {
    this.#room = room;
    this.#log = log;
    this.#unsaved = unsaved;
    this.#hooks = hooks;
    this.#restoreTurns = new Turns(room, "restoring");
    this.#compactor = new Compactor(room, log, unsaved, {
      readBack: (done) => hooks.readBack(() => done() || !!this.#refusal),
      failed: (error) => lacksRoom(error) || this.#report(error as HyrouteError),
    });
  }

  /** The log has been read to its end. */
  resume(): void {
    this.#loaded = true;
    this.sawEntry();
    this.schedule();
  }

  /** The log is read from the start again. What was sent may have gone into the one that is lost. */
  pause(): void {
    this.#loaded = false;
    this.#sent = new Set();
    this.#compactor.reset();
  }

  sawEntry(): void {
    if (this.#loaded) this.#compactor.watch();
  }

  /** Appends what is due. Not within a transaction's events, so that the edits of one task share an entry. */
  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    inMicrotask(() => {
      this.#scheduled = false;
      this.#send();
    });
  }

  /** Saves the rest before this member leaves. It appends before its first `await`, since the page may be closing. */
  async handOver(): Promise<void> {
    if (this.#room.self.readOnly || this.#halted) return;
    this.#refusal &&= { ...this.#refusal, time: -Infinity }; // one more attempt, at once
    const [{ serial }, earlier] = [this.#unsaved, this.#refusal];
    const isRefused = (): boolean => this.#refusal !== earlier && !!this.#refusal?.pause;
    const isSaved = (): boolean => !this.#unsaved.pending.some((one) => one.serial <= serial && isCounted(one));
    const isOver = (): boolean => this.#halted || this.#room.self.readOnly || isRefused() || isSaved();
    this.#handOvers++;
    this.#send();
    while (!isOver()) await this.#hooks.readBack(isOver);
    this.#handOvers--;
    if (this.#loaded && !this.#halted && isSaved()) await waitAtMost(compactionOnLeaving, this.#compactor.finish());
  }

  /** From now on, only `handOver` saves. */
  stop(): void {
    this.#lastSerial = Math.min(this.#lastSerial, this.#unsaved.serial);
    clearTimeout(this.#retryTimer);
    this.#restoreTurns.cancel();
    this.#compactor.stop();
  }

  halt(): void {
    this.#halted = true;
    this.stop();
  }

  #send(): void {
    const { pending, awaited } = this.#unsaved;
    const leaving = this.#handOvers > 0;
    clearTimeout(this.#retryTimer);
    if (pending.length === 0) this.#refusal = undefined;
    if (pending.length === 0 || this.#halted) return;
    if (this.#room.self.readOnly) {
      const text = `this member of the room ${this.#room.name} is read-only, so its edits are not saved`;
      if (awaited && this.#loaded && pending.some(({ own }) => own))
        this.#unsaved.reject(new HyrouteError("refused", text, { reason: "read-only" }));
      return;
    }
    // While the node is away, edits wait to share one entry.
    if (!leaving && (!this.#loaded || this.#room.status !== "joined" || this.#lastSerial < Infinity)) return;
    let due = pending.filter((one) => one.serial <= this.#lastSerial && !this.#sent.has(one));
    // Until the log is loaded, it may have anything but an edit.
    if (!this.#loaded) due = this.#refusal ? [] : due.filter(({ edit }) => edit);
    else if (this.#refusal) due = this.#mayRetry(this.#refusal, awaited) ? due : [];
    else if (!leaving && this.#inFlight >= maxInFlight) due = [];
    else if (!leaving && !awaited && due[0]?.serial === 0) {
      void this.#restore();
      due = due.filter(({ serial }) => serial > 0);
    }
    if (due.length > 0) void this.#save(due);
  }

  #mayRetry({ time, pause }: Refusal, hurried: boolean): boolean {
    if (this.#inFlight > 0) return false;
    const wait = this.#unsaved.deletedAt > time ? Math.min(pause, retryAfterDeletion) : pause;
    const left = time + wait - performance.now();
    if (hurried || left <= 0) return true;
    this.#retryTimer = setTimeout(() => this.#send(), left);
    return false;
  }

  /** Stores what a lost log had. Every writer has that, so they take turns. */
  async #restore(): Promise<void> {
    if (this.#restoring) return;
    this.#restoring = true;
    const lost = (): Pending[] => this.#unsaved.pending.filter((one) => one.serial === 0 && !this.#sent.has(one));
    const isNeeded = (): boolean => this.#loaded && !this.#room.self.readOnly && !this.#refusal && lost().length > 0;
    await this.#restoreTurns.run(sizeOfDocument(this.#unsaved.doc), isNeeded, () => this.#save(lost()));
    this.#restoring = false;
    this.schedule();
  }

  async #save(transactions: readonly Pending[]): Promise<void> {
    const [unsaved, sent, refusal] = [this.#unsaved, this.#sent, this.#loaded ? this.#refusal : undefined];
    const upload = new Upload(this.#room, this.#log, unsaved, this.#hooks.failed);
    for (const one of transactions) sent.add(one);
    // A cached copy has the deletions of the log too.
    const deletes = ({ own, deletions }: Pending): boolean =>
      own && !unsaved.stored.ids.has({ insertions: [], deletions });
    if (transactions.some(deletes)) this.#compactor.noteDeletion();
    this.#inFlight++;
    try {
      if (refusal) await upload.store(transactions, refusal.pause ? undefined : refusal.error);
      else await upload.append(transactions);
      if (this.#refusal === refusal) this.#refusal = undefined;
      await this.#hooks.readBack(() => transactions.every((one) => unsaved.stored.ids.has(one)));
    } catch (cause) {
      const error = cause as HyrouteError;
      // Another member has rewritten the log, or it is gone.
      if (error.reason === "log-lost") await this.#hooks.catchUp();
      else if (this.#refusal === refusal) this.#noteRefusal(error);
    }
    for (const one of transactions) sent.delete(one);
    this.#inFlight--;
    this.schedule();
  }

  #noteRefusal(error: HyrouteError): void {
    const earlier = this.#refusal;
    const mayMakeRoom = !earlier && lacksRoom(error);
    const pause = mayMakeRoom ? 0 : Math.min(Math.max(firstRetry, 2 * (earlier?.pause ?? 0)), longestRetry);
    this.#refusal = { error, pause, time: performance.now() };
    this.#hooks.refused();
    if (mayMakeRoom || error.code === "closed" || this.#halted) return;
    this.#unsaved.reject(error);
    const isKnown = earlier?.pause && earlier.error.code === error.code && earlier.error.reason === error.reason;
    if (!isKnown) this.#report(error);
  }

  // The reader deals with a lost log, and the provider with a closed room.
  #report(error: HyrouteError): void {
    if (error.code !== "closed" && error.reason !== "log-lost") this.#hooks.failed(error);
  }
}
