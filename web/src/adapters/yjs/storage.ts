import { type Doc, encodeStateAsUpdate } from "yjs";
import { deferred, waitAtMost } from "../../base/async.ts";
import { slowestRate } from "../../base/backlog.ts";
import type { HyrouteError } from "../../base/errors.ts";
import type { Member, Room, RoomLog, RoomLogItem } from "../../index.ts";
import { AwaitedEntries } from "./awaited-entries.ts";
import type { CompactorHooks } from "./compactor.ts";
import type { IdSet } from "./id-set.ts";
import { encodeRanges, isEssential, largeUpdate } from "./log-entries.ts";
import { LogWriter } from "./log-writer.ts";
import { verifyPreloaded } from "./preloaded.ts";
import { damaged } from "./snapshot.ts";
import { StallTimer } from "./stall-timer.ts";
import type { Unsaved } from "./unsaved.ts";

// An entry that takes longer to come back may have been lost together with the node's data.
const readBackTime = 5000;
// On a long link, entries wait for their session's window to grow, while the socket shows no backlog. They get so many
// round trips, and the time that the slowest link would need for them.
const readBackRoundTrips = 16;
const finalReasons = /^(?:log-damaged|log-deleted|wrong-secret)$/;

export interface StorageHooks extends Pick<CompactorHooks, "rank" | "setCompacting"> {
  /** The content of a new document. Undefined if there is none, or if the document has been loaded before. */
  initialContent(): Promise<Doc> | undefined;
  /** The document has all that is stored. `found` is false if there is no log. It comes again after `refresh`. */
  loaded(found: boolean): void;
  /** Whether another member would store any edit before this one has to. */
  othersStore(): boolean;
  /** The node has refused an entry, so the others must not wait for it. */
  withdrawPromises(): void;
  failed(error: HyrouteError): void;
  /** The stored document cannot be loaded. */
  unusable(error: HyrouteError): void;
}

/** Loads a document from the room's log and follows that, for the duration of one membership. */
export class Storage {
  /** Undefined until it is open. */
  log: RoomLog | undefined;
  readonly awaited: AwaitedEntries;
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
  // A read has reached the end since the last `suspend`.
  #following = false;
  #suspended = false;
  #offeredContent = false;
  #promised = false;
  #leaving = false;
  #halted = false;

  constructor(room: Room, unsaved: Unsaved, hooks: StorageHooks) {
    this.#room = room;
    this.#unsaved = unsaved;
    this.#hooks = hooks;
    this.awaited = new AwaitedEntries(room, unsaved, hooks.othersStore);
  }

  /** What the log has. Undefined while the log may have lost some of that. */
  get stored(): IdSet | undefined {
    return this.#following && !this.#loading && !this.#halted ? this.#unsaved.stored.ids : undefined;
  }

  start(): void {
    this.#opening = this.#open().catch((error) => this.#fail(error));
  }

  /**
   * Leads to `loaded`, after a return or a gap. Only after `suspend` does that take a new read, which would otherwise
   * download again what is in flight.
   */
  refresh(): void {
    if (this.#suspended) this.#readAgain();
    else if (this.stored && this.#caughtUp === this.#begun) this.#reportLoaded();
    this.#suspended = false;
  }

  /** Stops following until `refresh`. On a new socket, both reads would otherwise download what was missed. */
  suspend(): void {
    this.#following = false;
    this.#suspended = true;
    if (this.#writer && this.#caughtUp === this.#begun) this.#reading.abort();
  }

  /** A member was lost, or messages were missed. */
  missed(): void {
    this.awaited.releaseAll();
    this.schedule();
  }

  /** A member no longer promises to store its updates. */
  release({ id }: Member): void {
    this.awaited.release(id);
    this.schedule();
  }

  /** Whether to promise the others an update's entry. They could not tell a slow entry from a missing one. */
  promises(update: Uint8Array): boolean {
    const promises = update.length > largeUpdate && !!this.#writer?.willSave;
    this.#promised ||= promises;
    return promises;
  }

  /** If much is unsaved, as after a time offline, it saves at once, and resolves when that has ended either way. */
  saveIfLarge(): Promise<void> | undefined {
    const unsaved = this.#unsaved;
    if (!unsaved.firstCounted || !this.#writer?.willSave || this.#room.self.readOnly) return undefined;
    const { insertions, deletions } = unsaved.select(unsaved.needed());
    if (encodeRanges(unsaved.doc, insertions, deletions).length <= largeUpdate) return undefined;
    return unsaved.wait().catch(() => undefined);
  }

  /** There is more to save, somebody waits for it, or the member's `readOnly` has changed. */
  schedule(): void {
    this.#writer?.schedule();
  }

  async handOver(): Promise<void> {
    if (this.#reading.signal.aborted) this.refresh();
    if (!this.#writer && this.#unsaved.firstCounted) await this.#opening;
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
    this.#progressed();
  }

  async #open(): Promise<void> {
    // Edits travel as broadcasts, which members without storage understand too.
    const log = await this.#room.openLog({ trim: false, deadline: Infinity });
    if (this.#halted || (this.#leaving && this.#unsaved.reader)) return;
    this.#unsaved.reader?.halt();
    this.#unsaved.reader = this;
    this.#unsaved.opened = true;
    this.log = log;
    this.#writer = new LogWriter(this.#room, log, this.#unsaved, this.awaited, {
      readBack: (done) => this.#readBack(done),
      catchUp: () => this.#catchUp(),
      rank: this.#hooks.rank,
      setCompacting: this.#hooks.setCompacting,
      refused: () => this.#withdrawPromises(),
      failed: (error) => (finalReasons.test(error.reason ?? "") ? this.#fail(error) : this.#hooks.failed(error)),
    });
    if (this.#leaving) this.#writer.stop();
    this.#read();
  }

  #withdrawPromises(): void {
    if (this.#promised) this.#hooks.withdrawPromises();
    this.#promised = false;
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
    const unread = Math.max(0, this.log!.info.entryBytes - this.#readBytes);
    const limit = readBackTime + readBackRoundTrips * this.#room.progress().roundTrip + unread / slowestRate;
    const timer = new StallTimer(this.#room, limit, () => this.#readAgain());
    await this.#readUntil(done);
    timer.stop();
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
      this.#progressed();
    }
  }

  #reachedEnd(number: number): void {
    this.#caughtUp = number;
    this.#loading = false;
    this.#following = true;
    this.#writer!.resume();
    if (this.#wanted > number) this.#read();
    this.#reportLoaded();
  }

  #reportLoaded(): void {
    if (!this.#leaving) this.#hooks.loaded(this.log!.info.id !== 0);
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
    if (this.#halted) return true;
    await this.log!.appendWith(encodeStateAsUpdate(content), { create: true }).catch((error: HyrouteError) => {
      if (error.reason !== "log-exists") throw error;
    });
    return true;
  }

  /** Throws if too much is unreadable to show the document. */
  #apply(items: RoomLogItem[]): void {
    const unsaved = this.#unsaved;
    let [error, fatal]: [HyrouteError | undefined, boolean] = [undefined, false];
    if (items.some(({ type }) => type !== "current")) {
      unsaved.apply(items, (item, why) => {
        error ??= damaged(why, `the log of the room ${this.#room.name}`);
        fatal ||= isEssential(item, item === items[0] && !unsaved.stored.position);
      });
    }
    if (error && (fatal || (this.#loading && unsaved.doc.store.clients.size === 0))) throw error;
    unsaved.reached(items.at(-1)!.position);
    if (error) this.#hooks.failed(error);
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
