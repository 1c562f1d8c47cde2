import { encodeStateAsUpdate } from "yjs";
import type { Timer } from "../../base/async.ts";
import { slowestRate } from "../../base/backlog.ts";
import type { RoomLog, RoomLogItem } from "../../index.ts";
import { clocksOf, contentsOfDocument, holdsBack } from "./contents.ts";
import { historyOf, largeUpdate } from "./log-entries.ts";
import { indexOf } from "./log-state.ts";
import { makeSnapshot, readAll, type Snapshot } from "./snapshot.ts";
import type { Unsaved } from "./unsaved.ts";

// A log may be this many times as large as its document, plus some bytes. Many entries make opening slow.
const maxGrowth = 2;
const whileEditing: Allowance = { bytes: 2048, entries: 1000 };
const onLeaving: Allowance = { bytes: 0, entries: 100 };
// The least that an entry costs on the wire. A snapshot is due only when the entries have cost as much as it will.
const bytesPerEntry = 64;
// Measuring a document means encoding it, so it gets a small share of the time.
const shortestPause = 1000;
const pausePerMeasuring = 200;
// In milliseconds, besides the time that the slowest link needs for the snapshot.
const shortestTurn = 5000;

interface Allowance {
  readonly bytes: number;
  readonly entries: number;
}

export interface CompactorHooks {
  /** How many members would compact before this one. */
  rank(): number;
  /** Tells the other members, because one that has just joined or returned may put itself first too. */
  setCompacting(compacts: boolean): void;
  /** Resolves when `done` is true, or when a new read has reached the log's end. */
  readBack(done: () => boolean): Promise<void>;
  failed(error: unknown): void;
}

/** Replaces a log by a snapshot when it has outgrown its document. The members take turns, in the order of `rank`. */
export class Compactor {
  readonly #log: RoomLog;
  readonly #unsaved: Unsaved;
  readonly #needsPayers: boolean;
  readonly #hooks: CompactorHooks;
  /** The document's encoded size when it was last measured, and the log's before that. */
  #size: number;
  #pause = shortestPause;
  #timer: Timer | undefined;
  /**
   * When this member's turn begins. Undefined while no snapshot is due. It is fixed, because a member that was before
   * this one may be uploading already.
   */
  #turnAt: number | undefined;
  #running: Promise<void> | undefined;
  #stopped = false;

  /** `needsPayers` is false on a node without logins. */
  constructor(log: RoomLog, unsaved: Unsaved, needsPayers: boolean, hooks: CompactorHooks) {
    this.#log = log;
    this.#unsaved = unsaved;
    this.#needsPayers = needsPayers;
    this.#hooks = hooks;
    this.#size = this.#logSize;
  }

  /** Notes that the log has grown. The document may have shrunk, too. */
  watch(): void {
    if (this.#stopped) return;
    const outgrown = this.#outgrown(whileEditing);
    // Another member has compacted. The timer may not run before the next snapshot is due, as in a hidden tab.
    if (!outgrown) this.#turnAt = undefined;
    if (!this.#running && this.#turnAt === undefined && outgrown) this.#check();
    else this.#timer ??= setTimeout(() => this.#check(), this.#pause);
  }

  /** Leaves the log small for the time in which nobody is there. */
  async finish(): Promise<void> {
    await this.#running;
    if (this.#hooks.rank() > 0) return;
    this.#measure();
    if (this.#outgrown(onLeaving)) await this.#run(onLeaving);
  }

  /** Forgets what was due, until the next `watch`. */
  pause(): void {
    this.#stopTimer();
    this.#turnAt = undefined;
  }

  stop(): void {
    this.#stopped = true;
    this.pause();
  }

  get #logSize(): number {
    return this.#log.info.snapshotBytes + this.#log.info.entryBytes;
  }

  get #turnLength(): number {
    return shortestTurn + this.#size / slowestRate;
  }

  #outgrown(allowance: Allowance): boolean {
    const { entries } = this.#log.info;
    if (entries > Math.max(allowance.entries, this.#size / bytesPerEntry)) return true;
    return entries > 0 && this.#logSize > maxGrowth * this.#size + allowance.bytes;
  }

  #measure(): void {
    const began = performance.now();
    this.#size = encodeStateAsUpdate(this.#unsaved.doc).length;
    this.#pause = Math.max(shortestPause, pausePerMeasuring * (performance.now() - began));
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #check(): void {
    this.#stopTimer();
    this.#measure();
    if (!this.#outgrown(whileEditing)) {
      this.#turnAt = undefined;
      return;
    }
    this.#turnAt ??= this.#nextTurn();
    if (performance.now() >= this.#turnAt) void this.#run(whileEditing);
    else this.watch();
  }

  #nextTurn(): number {
    return performance.now() + this.#hooks.rank() * this.#turnLength;
  }

  #run(allowance: Allowance): Promise<void> {
    this.#running ??= this.#compactOrBackOff(allowance).finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #compactOrBackOff(allowance: Allowance): Promise<void> {
    // Another member may compact during any of these steps.
    const isDue = (): boolean => this.#outgrown(allowance);
    this.#hooks.setCompacting(this.#size > largeUpdate);
    try {
      let snapshot = await this.#snapshotFromCopy();
      if (!snapshot && isDue()) snapshot = await this.#snapshotFromLog();
      if (snapshot && isDue()) await this.#log.snapshotWith(snapshot.position, snapshot.value, snapshot.terms);
      this.#turnAt = undefined;
    } catch (error) {
      this.#turnAt = this.#nextTurn() + this.#turnLength;
      this.#hooks.failed(error);
    }
    this.#hooks.setCompacting(false);
  }

  /**
   * Saves the download. The copy has all of the log, and also unsaved edits. Once the log has those too, the copy as it
   * was and the items since then are exactly the log. Undefined if that is not sure.
   */
  async #snapshotFromCopy(): Promise<Snapshot | undefined> {
    const unsaved = this.#unsaved;
    const { doc, stored, serial } = unsaved;
    const { position, payers } = stored;
    if (!position || holdsBack(doc) || (this.#needsPayers && !payers)) return undefined;
    const contents = contentsOfDocument(doc);
    const update = encodeStateAsUpdate(doc);
    const value = payers?.appendTo(update, doc, clocksOf(doc)) ?? update;
    const items: RoomLogItem[] = [{ type: "snapshot", value, position }];
    const { end } = this.#log;
    const isSaved = (): boolean => unsaved.pending.every((pending) => pending.serial > serial);
    const stopRecording = unsaved.record(items);
    await this.#hooks.readBack(() => isSaved() && indexOf(stored.position!) >= end);
    stopRecording();
    // The IDs decide, because an edit after the provider's end is not pending.
    if (unsaved.stored !== stored || !stored.ids.has(contents)) return undefined;
    const snapshot = makeSnapshot(items, historyOf(doc));
    // The copy may have history for which the log had no room.
    return snapshot.value.length <= this.#logSize ? snapshot : undefined;
  }

  async #snapshotFromLog(): Promise<Snapshot | undefined> {
    const items = await readAll(this.#log);
    return items.some(({ type }) => type === "entry") ? makeSnapshot(items, historyOf(this.#unsaved.doc)) : undefined;
  }
}
