import { encodeStateAsUpdate } from "yjs";
import type { Timer } from "../../base/async.ts";
import type { Room, RoomLog, RoomLogItem } from "../../index.ts";
import { clocksOf, contentsOfDocument, holdsBack } from "./contents.ts";
import { hasHistory, historyOf, sizeOfDocument } from "./log-entries.ts";
import { indexOf } from "./log-state.ts";
import { makeSnapshot, readAll, type Snapshot } from "./snapshot.ts";
import { smallDocument, Turns } from "./turns.ts";
import type { Unsaved } from "./unsaved.ts";

// A log may be this many times as large as its document, plus some bytes. Many entries make opening slow.
const maxGrowth = 2;
const whileEditing: Allowance = { bytes: 16 << 10, entries: 1000 };
const onLeaving: Allowance = { bytes: 0, entries: 100 };
// The least that an entry costs on the wire. A snapshot is due only when the entries have cost as much as it will.
const bytesPerEntry = 64;
// Measuring a document means encoding it, so it gets a small share of the time.
const shortestPause = 1000;
const pausePerMeasuring = 200;
const pauseAfterFailure = 30_000;

// Deleted content is removed when no entry has come for the first time, and from a small document after the second.
const editingPause = 2000;
const longestDirty = 6000;
// What that may cost a link, in bytes per millisecond. Up to this size, its author removes it anyway on leaving.
const cleaningRate = 2;
const maxCleanedOnLeaving = 256 << 10;

interface Allowance {
  readonly bytes: number;
  readonly entries: number;
}

export interface CompactorHooks {
  /** Resolves when `done` is true, or when it may never be. */
  readBack(done: () => boolean): Promise<void>;
  failed(error: unknown): void;
}

/** Replaces a log by a snapshot when it has outgrown its document, or has deleted content that readers would get. */
export class Compactor {
  readonly #room: Room;
  readonly #log: RoomLog;
  readonly #unsaved: Unsaved;
  readonly #hooks: CompactorHooks;
  readonly #turns: Turns;
  /** The document's encoded size when it was last measured, and the log's before that. */
  #size: number;
  #isMeasured = false;
  #pause = shortestPause;
  #timer: Timer | undefined;
  #checkAt = Infinity;
  /** Where the log's snapshot ends. Undefined until the log is loaded. */
  #start: number | undefined;
  // By `performance.now`. The log has had no snapshot since `#compactedAt`.
  #compactedAt = 0;
  #entryAt = 0;
  #dirtySince: number | undefined;
  #failedAt = -Infinity;
  /** The log's end when this member last sent a deletion of its own. */
  #deletedAfter = -1;
  #hasGrown = false;
  #running: Promise<void> | undefined;
  #stopped = false;

  constructor(room: Room, log: RoomLog, unsaved: Unsaved, hooks: CompactorHooks) {
    this.#room = room;
    this.#log = log;
    this.#unsaved = unsaved;
    this.#hooks = hooks;
    this.#turns = new Turns(room, "compacting");
    this.#size = this.#logSize;
  }

  /** Notes that the log has been loaded, or has grown. The document may have shrunk, too. */
  watch(): void {
    this.#entryAt = performance.now();
    this.#hasGrown ||= this.#start !== undefined;
    if (this.#start === undefined) this.#begin();
    this.#noteSnapshot(this.#log.start);
    if (this.#isDirty) this.#dirtySince ??= this.#entryAt;
    if (!this.#mayRun) return;
    // The timer may not run in time, as in a hidden tab.
    if (this.#outgrown(whileEditing) && this.#entryAt > this.#failedAt + pauseAfterFailure) this.#check();
    else this.#checkWithin(this.#pause);
  }

  /** Notes that this member is sending a deletion of its own. */
  noteDeletion(): void {
    this.#deletedAfter = this.#log.end;
  }

  /**
   * Leaves the log small and clean for the time in which nobody is there. That is the oldest writer's job. But it may
   * be leaving too, before it has read this member's last entries, so each writer does a cleaning that costs little.
   */
  async finish(): Promise<void> {
    this.#turns.cancel();
    await this.#running;
    const isOldest = this.#turns.rank <= 0;
    if (!this.#isDirty && !(isOldest && this.#hasGrown)) return;
    this.#measure();
    const hasDeleted = this.#deletedAfter >= this.#log.start;
    const isCheap = this.#size <= (hasDeleted ? maxCleanedOnLeaving : smallDocument);
    const mayClean = isCheap || (isOldest && performance.now() >= this.#affordableAt);
    const isDue = (): boolean => (isOldest && this.#outgrown(onLeaving)) || (this.#isDirty && mayClean);
    if (isDue()) await this.#compact(isDue);
  }

  /** Forgets the log, until the next `watch`. */
  reset(): void {
    this.#stopTimer();
    this.#turns.cancel();
    this.#start = this.#dirtySince = undefined;
  }

  /** From now on, only `finish` compacts. */
  stop(): void {
    this.#stopped = true;
    this.#stopTimer();
    this.#turns.cancel();
  }

  get #mayRun(): boolean {
    return !this.#stopped && !this.#running && this.#start !== undefined && !this.#room.self.readOnly;
  }

  get #logSize(): number {
    return this.#log.info.snapshotBytes + this.#log.info.entryBytes;
  }

  /** Whether the log has content that a snapshot would leave out as deleted. */
  get #isDirty(): boolean {
    const { doc, stored } = this.#unsaved;
    return doc.gc && (stored.lastDeletion?.[0] ?? 0) > Math.max(this.#start ?? Infinity, this.#log.start);
  }

  get #affordableAt(): number {
    return this.#compactedAt + this.#size / cleaningRate;
  }

  /** When to remove the deleted content. */
  get #cleanAt(): number {
    if (!this.#isDirty) return Infinity;
    const latest = this.#size <= smallDocument ? (this.#dirtySince ?? Infinity) + longestDirty : Infinity;
    return Math.max(this.#affordableAt, Math.min(this.#entryAt + editingPause, latest));
  }

  // The node does not tell the time of its snapshot. That is before any deletion that the log still has.
  #begin(): void {
    this.#start = this.#log.start;
    const age = this.#isDirty ? Date.now() - this.#unsaved.stored.lastDeletion![1] : 0;
    this.#compactedAt = performance.now() - Math.max(age, smallDocument / cleaningRate);
  }

  #noteSnapshot(index: number): void {
    if (this.#start === undefined || index <= this.#start) return;
    this.#start = index;
    this.#compactedAt = performance.now();
    this.#dirtySince = this.#isDirty ? this.#compactedAt : undefined;
  }

  #outgrown(allowance: Allowance): boolean {
    const { entries, maxBytes } = this.#log.info;
    if (entries > Math.max(allowance.entries, this.#size / bytesPerEntry)) return true;
    return entries > 0 && this.#logSize > maxGrowth * this.#size + Math.min(allowance.bytes, maxBytes / 8);
  }

  #measure(): void {
    const began = performance.now();
    this.#size = sizeOfDocument(this.#unsaved.doc);
    this.#isMeasured = true;
    this.#pause = Math.max(shortestPause, pausePerMeasuring * (performance.now() - began));
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#checkAt = Infinity;
  }

  #checkWithin(wait: number): void {
    const time = performance.now() + wait;
    if (time >= this.#checkAt) return;
    this.#stopTimer();
    this.#checkAt = time;
    this.#timer = setTimeout(() => this.#check(), wait);
  }

  /** Begins a compaction if one is due, and otherwise plans the next check. */
  #check(): void {
    this.#stopTimer();
    if (!this.#mayRun) return;
    // Without a deletion the document has only grown, and so has what the log is allowed.
    if (!this.#isMeasured || this.#isDirty || this.#outgrown(whileEditing)) this.#measure();
    const wait = this.#timeLeft();
    if (wait > 0) {
      this.#checkWithin(Math.max(wait, this.#pause - shortestPause));
      return;
    }
    const isDue = (): boolean => this.#timeLeft() <= 0 && !this.#room.self.readOnly;
    this.#running = this.#turns.run(this.#size, isDue, () => this.#compact(isDue));
    void this.#running.then(() => {
      this.#running = undefined;
      if (this.#mayRun) this.#checkWithin(this.#pause);
    });
  }

  #timeLeft(): number {
    this.#noteSnapshot(this.#log.start);
    const due = this.#outgrown(whileEditing) ? 0 : this.#cleanAt;
    return Math.max(due, this.#failedAt + pauseAfterFailure) - performance.now();
  }

  async #compact(isDue: () => boolean): Promise<void> {
    const { stored } = this.#unsaved;
    const start = this.#log.start;
    // Another member may compact during any of these steps.
    const isNeeded = (): boolean => this.#log.start <= start || isDue();
    try {
      let snapshot = await this.#snapshotFromCopy();
      if (!snapshot && isNeeded()) snapshot = await this.#snapshotFromLog();
      if (!snapshot || !isNeeded()) return;
      await this.#log.snapshotWith(snapshot.position, snapshot.value, snapshot.terms);
      if (this.#unsaved.stored === stored) this.#noteSnapshot(indexOf(snapshot.position));
    } catch (error) {
      if (this.#unsaved.stored === stored) this.#failedAt = performance.now();
      this.#hooks.failed(error);
    }
  }

  /**
   * Saves the download. The copy has all of the log, and also unsaved edits. Once the log has those too, the copy as it
   * was and the items since then are exactly the log. Undefined if that is not sure.
   */
  async #snapshotFromCopy(): Promise<Snapshot | undefined> {
    const unsaved = this.#unsaved;
    const { doc, stored, serial } = unsaved;
    const { position, payers } = stored;
    if (!position || holdsBack(doc) || (this.#room.self.user && !payers)) return undefined;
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
    return snapshot.value.length <= this.#logSize || !hasHistory(doc) ? snapshot : undefined;
  }

  async #snapshotFromLog(): Promise<Snapshot | undefined> {
    const items = await readAll(this.#log);
    return items.some(({ type }) => type === "entry") ? makeSnapshot(items, historyOf(this.#unsaved.doc)) : undefined;
  }
}
