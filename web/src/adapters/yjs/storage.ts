import { type Doc, encodeStateAsUpdate } from "yjs";
import { deferred, type Timer, waitAtMost } from "../../base/async.ts";
import { slowestRate } from "../../base/backlog.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import type { Room, RoomLog, RoomLogItem } from "../../index.ts";
import { collectExceptions } from "./callbacks.ts";
import { emptyUpdate, isEssential } from "./log-entries.ts";
import { LogWriter } from "./log-writer.ts";
import { verifyPreloaded } from "./preloaded.ts";
import { damaged } from "./snapshot.ts";
import { isClaimed } from "./turns.ts";
import { isCounted, type Unsaved } from "./unsaved.ts";

// An entry that takes longer to come back may have been lost together with the node's data.
const readBackTime = 5000;
// On a long link, entries wait for their session's window to grow, while the socket shows no backlog. They get so many
// round trips, and the time that the slowest link would need for them.
const readBackRoundTrips = 16;
// How often a newcomer looks whether a lost log is back.
const restoreCheck = 250;
const finalReasons = /^(?:log-damaged|log-deleted|wrong-secret)$/;

export interface StorageHooks {
  /** The provider has `store`. */
  readonly stores: boolean;
  /** The content of a new document. Undefined if there is none, or if the document has been loaded before. */
  initialContent(): Promise<Doc> | undefined;
  /** The document has all that the log has. */
  synced(): void;
  failed(error: HyrouteError): void;
  /** The stored document cannot be loaded. */
  unusable(error: HyrouteError): void;
}

/** Loads a document from the room's log and follows that, for the duration of one membership. */
export class Storage {
  /** Undefined until it is open. */
  log: RoomLog | undefined;
  readonly #room: Room;
  readonly #unsaved: Unsaved;
  readonly #hooks: StorageHooks;
  #writer: LogWriter | undefined;
  #opening: Promise<void> | undefined;
  #reading = new AbortController();
  // Reads are numbered: the latest one, the latest that has reached the end, and the one that somebody waits for.
  #begun = 0;
  #caughtUp = 0;
  #wanted = 0;
  #progress = deferred();
  // The size of the log's entries when the last one was read.
  #readBytes = 0;
  #loading = true;
  #returnTimer: Timer | undefined;
  #wasSynced = false;
  #suspended = false;
  #offeredContent = false;
  #askedToStore = false;
  #leaving = false;
  #halted = false;

  constructor(room: Room, unsaved: Unsaved, hooks: StorageHooks) {
    this.#room = room;
    this.#unsaved = unsaved;
    this.#hooks = hooks;
  }

  start(): void {
    this.#opening = this.#open().catch((error) => this.#fail(error));
  }

  /** Reads on after `suspend`. The node may have restarted with less than it had confirmed. */
  resume(): void {
    if (this.#suspended) this.#readAgain();
    this.#suspended = false;
  }

  /** Stops following until `resume`. On a new socket, both reads would otherwise download what was missed. */
  suspend(): void {
    this.#suspended = true;
    if (this.#writer && this.#caughtUp === this.#begun) this.#reading.abort();
  }

  /** There is more to save, somebody waits for it, or the member's `readOnly` has changed. */
  schedule(): void {
    this.#writer?.schedule();
  }

  async handOver(): Promise<void> {
    if (this.#reading.signal.aborted) this.resume();
    if (!this.#writer && this.#unsaved.pending.some(isCounted)) await this.#opening;
    await this.#writer?.handOver();
  }

  /** The member leaves. Reading goes on until `halt`, because only that tells what is saved. */
  stop(): void {
    this.#leaving = true;
    this.#writer?.stop();
  }

  halt(): void {
    this.#halted = true;
    if (this.#unsaved.reader === this) this.#unsaved.reader = undefined;
    this.#reading.abort();
    this.#writer?.halt();
    clearTimeout(this.#returnTimer);
    this.#progressed();
  }

  async #open(): Promise<void> {
    const log = await this.#room.openLog({ trim: false, deadline: Infinity });
    if (this.#halted || (this.#leaving && this.#unsaved.reader)) return;
    this.#unsaved.reader?.halt();
    this.#unsaved.reader = this;
    this.#unsaved.opened = true;
    this.log = log;
    this.#writer = new LogWriter(this.#room, log, this.#unsaved, {
      readBack: (done) => this.#readBack(done),
      catchUp: () => this.#catchUp(),
      refused: () => this.#progressed(),
      failed: (error) => (finalReasons.test(error.reason ?? "") ? this.#fail(error) : this.#hooks.failed(error)),
    });
    if (this.#leaving) this.#writer.stop();
    this.#read();
  }

  #readAgain(): void {
    if (!this.#writer) return;
    this.#wanted = this.#begun + 1;
    if (this.#caughtUp === this.#begun) this.#read();
  }

  #catchUp(): Promise<void> {
    const done = this.#readUntil(() => false);
    this.#readAgain();
    return done;
  }

  async #readBack(done: () => boolean): Promise<void> {
    if (done()) return;
    const unread = Math.max(0, this.log!.info.entryBytes - this.#readBytes);
    const limit = readBackTime + readBackRoundTrips * this.#room.progress().roundTrip + unread / slowestRate;
    // The entry may be behind a backlog on the socket.
    const timer = setInterval(() => this.#room.progress().idleFor > limit && this.#readAgain(), limit);
    await this.#readUntil(done);
    clearInterval(timer);
  }

  /** Also ends when a read that begins after this call has reached the end. */
  async #readUntil(done: () => boolean): Promise<void> {
    const earlier = this.#begun;
    while (!this.#halted && this.#caughtUp <= earlier && !done()) await this.#progress.promise;
  }

  #progressed(): void {
    this.#progress.resolve();
    this.#progress = deferred();
  }

  #read(): void {
    if (this.#halted) return;
    this.#reading.abort();
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    this.#follow(++this.#begun, signal).then(
      () => signal.aborted || this.halt(),
      (error: HyrouteError) => {
        if (signal.aborted) return;
        if (error.reason === "log-lost") this.#readAnew();
        else this.#fail(error);
      },
    );
  }

  #readAnew(): void {
    this.#loading = true;
    this.#askedToStore = false;
    this.#writer!.pause();
    this.#unsaved.lost(!this.#room.self.readOnly);
    this.#read();
  }

  /** A snapshot that no provider has made may lack what this member has read, and a newcomer would get only that. */
  #hasSkippedSnapshot(): boolean {
    const { stored } = this.#unsaved;
    const id = this.log!.uncheckedSnapshot;
    if (!stored.position) stored.checkedSnapshot = id;
    return id !== 0 && id !== stored.checkedSnapshot;
  }

  async #follow(number: number, signal: AbortSignal): Promise<void> {
    let current = false;
    const items: RoomLogItem[] = [];
    for await (const item of this.log!.read({ after: this.#unsaved.stored.position, signal })) {
      if (signal.aborted) return;
      items.push(item);
      // The application sees what was stored as one change.
      current ||= item.type === "current";
      if (!current) continue;
      if (this.#hasSkippedSnapshot()) return this.#readAnew();
      const outdated = verifyPreloaded(this.#unsaved.doc, this.#unsaved.stored, items, this.#room.name);
      if (outdated) return this.#fail(outdated);
      this.#readBytes = this.log!.info.entryBytes;
      this.#apply(items.splice(0));
      if (signal.aborted) return;
      if (item.type !== "current") this.#writer!.sawEntry();
      else if (this.#loading && (await this.#create())) return this.#read();
      else if (!signal.aborted) this.#reachedEnd(number);
      if (!this.#halted && !this.#loading) {
        if (this.log!.temporary && this.#hooks.stores && !this.#room.self.readOnly) this.#replaceTemporary();
        else this.#reportSynced();
      }
      this.#progressed();
    }
  }

  #reachedEnd(number: number): void {
    this.#caughtUp = number;
    this.#loading = false;
    this.#writer!.resume();
    if (this.#wanted > number) this.#read();
  }

  /** A node that has restarted gets a log that was only in its memory back from the members that return. */
  #reportSynced(): void {
    if (this.#leaving) return;
    const { id, durable } = this.log!.info;
    const wait = id === 0 && !(durable && this.#hooks.stores) ? this.#room.incompleteFor : 0;
    clearTimeout(this.#returnTimer);
    if (!this.#wasSynced && isClaimed(this.#room, "restoring")) this.#awaitRestore();
    else if (wait > 0) this.#returnTimer = setTimeout(() => this.#reportSynced(), wait);
    else {
      this.#wasSynced = true;
      this.#hooks.synced();
    }
  }

  /** The end of the claim may overtake the entry, so only a new read tells that this member has it. */
  #awaitRestore(): void {
    if (isClaimed(this.#room, "restoring")) this.#returnTimer = setTimeout(() => this.#awaitRestore(), restoreCheck);
    else this.#readAgain();
  }

  /** Any entry of this member begins a stored log. The temporary one is then lost, so its content counts as unsaved. */
  #replaceTemporary(): void {
    if (this.#askedToStore) return;
    this.#askedToStore = true;
    this.log!.append(emptyUpdate).catch((error) => this.#fail(error));
  }

  /** Offers the starting content as the log's first entry, and tells whether it has. The node takes only one offer. */
  async #create(): Promise<boolean> {
    const { doc, own } = this.#unsaved;
    const isCopy = [...own.keys()].some((client) => client !== doc.clientID);
    if (this.log!.info.id !== 0 || isCopy || this.#offeredContent || this.#room.self.readOnly) return false;
    const content = await this.#hooks.initialContent();
    if (!content) return false;
    this.#offeredContent = true;
    // A node that has lost its logs gets them back from the members that return.
    await waitAtMost(this.#room.incompleteFor, this.#progress.promise);
    if (this.#halted || isClaimed(this.#room, "restoring")) return true;
    await this.log!.appendWith(encodeStateAsUpdate(content), { create: true }).catch((error: HyrouteError) => {
      if (error.reason !== "log-exists") throw error;
    });
    return true;
  }

  /** Throws if too much is unreadable to show the document. */
  #apply(items: RoomLogItem[]): void {
    const unsaved = this.#unsaved;
    let [error, fatal]: [HyrouteError | undefined, boolean] = [undefined, false];
    if ((unsaved.stored.lastDeletion?.[0] ?? 0) <= this.log!.start) unsaved.stored.lastDeletion = undefined;
    const label = `the log of the room ${this.#room.name}`;
    const unreadable = (item: RoomLogItem, why: string): void => {
      error ??= damaged(why, label);
      fatal ||= isEssential(item, item === items[0] && !unsaved.stored.position);
    };
    const exceptions = items[0]!.type === "current" ? [] : collectExceptions(() => unsaved.apply(items, unreadable));
    if (error && (fatal || (this.#loading && unsaved.doc.store.clients.size === 0))) throw error;
    unsaved.reached(items.at(-1)!.position);
    if (error) this.#hooks.failed(error);
    for (const cause of exceptions)
      this.#hooks.failed(
        new HyrouteError("unsupported-payload", `applying ${label} threw: ${messageOf(cause)}`, { cause }),
      );
  }

  #fail(error: HyrouteError): void {
    if (this.#halted) return;
    this.halt();
    if (error.code === "closed") return;
    if (/^log-/.test(error.reason ?? "")) this.#unsaved.lost(false);
    if (this.#leaving) this.#hooks.failed(error);
    else this.#hooks.unusable(error);
  }
}
