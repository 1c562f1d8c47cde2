import { concat, fromUtf8, utf8, type Bytes } from "../base/bytes.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import type { Event, Path } from "../base/lines.ts";
import { acquire, reloadWait } from "../base/lock.ts";
import type { User } from "../base/user.ts";
import type { Loop } from "../core/loop.ts";
import { Machine } from "../core/machine.ts";
import type { Door } from "../core/door.ts";
import { Refused } from "../core/module.ts";
import type { Outbox } from "../core/outbox.ts";
import { inContentScript, sharedWithSite } from "./content-script.ts";
import { type Former, minRunDistance, type Restored, restorePosted, resumedTrace } from "./saved-session.ts";
import { StateStore } from "./state-store.ts";
import { type Mark, markStale } from "./state-backup.ts";

// What stands before the bytes of the snapshot and of the contents.
interface Index {
  runtime: string;
  user?: string | undefined;
  now: number;
  next: number;
  nextId: number;
  snapshot: number;
  early: Event[];
  posted: { msg: number; from: string; to: string; id?: number | undefined; path?: Path | undefined; settled: boolean; size?: number | undefined }[];
}

/**
 * The last act of a page (session.md 3.5): when it goes or is put away, its whole state is stored, and nothing is stepped after that. A
 * page that comes back begins a new turn before its first step, and so does the next life, which goes on from that state. A state of
 * an earlier turn is never used. All of it is one transaction, so half a state does not exist.
 *
 * A browser gives up what a page that is gone wanted to write and had to wait with. So a state waits for nothing: each runtime has a database of its
 * own, and turns, whose begin is waited for until it is on the disk, a store of theirs.
 */
export class LastAct {
  /** Undefined: this life starts anew. */
  former: Former | undefined;
  /** What the former life had under way. */
  readonly restored: Restored[] = [];
  /** The wall clock, but above that of the former life. */
  readonly wall: number;

  readonly #life = crypto.randomUUID();
  readonly #storage: StateStore;
  readonly #release: () => void;
  readonly #stay = stay();
  readonly #user: User;
  #formerUser: string | undefined;
  #inherited: [raw: Bytes, wall: number] | undefined; // for `disown`
  #runtime = "";
  #turn: number;
  #raw: Bytes | undefined; // what is to be stored while nothing was stepped since: before there is a runtime, and at rest
  #rawWall = 0;
  #stepped = false;
  #resting = false;
  #loop!: Loop;
  #outbox!: Outbox;
  #hide!: () => void;
  #woken!: () => void;
  #end: ((error: HyrouteError) => void) | undefined;
  #lost = false;

  /**
   * Opens the saved state of a runtime. Where storage fails it warns once, and nothing is saved from then on. Rejects with
   * `bad-option` where the storage APIs do not exist, and with `superseded` if another page has the runtime.
   */
  static async restore(
    { id, stable }: { id: string; stable: boolean },
    user: User,
    warn: (warning: Warning) => void,
  ): Promise<LastAct | undefined> {
    const locks = globalThis.navigator?.locks;
    if (!("indexedDB" in globalThis) || !locks) {
      throw new HyrouteError("bad-option", "keep needs IndexedDB and Web Locks, which exist only in browsers, on HTTPS or localhost");
    }
    if (!stable) return undefined;
    if (inContentScript) {
      warn({ code: "session-not-kept", text: `keep is off, because ${sharedWithSite}` });
      return undefined;
    }
    let self: LastAct | undefined;
    let lost = false;
    const take = (options: LockOptions) =>
      acquire(locks, `hyroute runtime ${id}`, options, () => {
        lost = true;
        if (self) self.#lose();
      });
    const off = (api: string, cause: unknown): void =>
      warn({ code: "session-not-kept", text: `keep is off, because ${api} cannot be used: ${cause}`, cause });
    let release: (() => void) | undefined;
    try {
      release = (await take({ ifAvailable: true })) ?? (await take({ signal: AbortSignal.timeout(reloadWait) }));
    } catch (cause) {
      markStale(id, true);
      off("Web Locks", cause);
      return undefined;
    }
    if (!release) throw new HyrouteError("superseded", "keep: another page is using this runtime's key");
    const storage = new StateStore(id, (cause) => off("IndexedDB", cause));
    const { mark, state, tooLarge } = await storage.open();
    if (tooLarge) warn({ code: "session-not-kept", text: "keep: the previous page's pending messages exceeded the localStorage quota and were not saved" });
    try {
      self = new LastAct(storage, release, user, mark, state);
    } catch (cause) {
      storage.giveUp(cause);
      self = new LastAct(storage, release, user, mark, undefined);
    }
    user.assume(self.#formerUser);
    // Users share a key only if the application gives them the same seed.
    if (user.excludes(self.#formerUser)) {
      if (self.restored.length > 0) {
        warn({ code: "session-not-kept", text: "keep is off, because another user of this seed has pending messages" });
        self.close();
        return undefined;
      }
      self.forget();
    }
    if (lost) self.#lose();
    return self;
  }

  private constructor(storage: StateStore, release: () => void, user: User, last?: Mark, bytes?: Bytes) {
    this.#user = user;
    this.#storage = storage;
    this.#release = release;
    this.#turn = last?.turn ?? 0;
    this.wall = Math.max(Date.now(), last ? last.wall + minRunDistance : 0);
    if (!last || !bytes) return;
    this.#raw = bytes;
    this.#rawWall = last.wall;
    const [index, body] = split(bytes);
    this.#runtime = index.runtime;
    this.#formerUser = index.user;
    this.#inherited = [bytes, last.wall];
    const snapshot = body(index.snapshot);
    const posted = new Map(index.posted.map((p) => [p.msg, restorePosted(p, p.size === undefined ? undefined : body(p.size), this.restored)]));
    this.former = { now: index.now + Math.max(0, Date.now() - last.wall), snapshot, early: index.early, next: index.next, nextId: index.nextId, posted };
  }

  /** Says who this is. A state of another runtime (the node changed its domain) is of no use. */
  name(runtime: string): void {
    if (this.#runtime !== runtime) this.forget();
    this.#runtime = runtime;
  }

  /** The machine of the former life, with what its trace begins with and no effects; undefined if there is none that this version can use. */
  revive(door: Door): [Machine, string, string] | undefined {
    if (!this.former?.snapshot.length) return undefined;
    try {
      const [machine] = Machine.open(door, this.former.snapshot);
      return [machine, resumedTrace, ""];
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      this.forget();
      return undefined;
    }
  }

  /** Gives the former state up: what it had under way may have arrived. */
  forget(): void {
    const cause = new HyrouteError("session-reset", "the previous page's saved session cannot be used; the message may have been delivered", { maybe: true });
    for (const [msg, posted] of this.former?.posted ?? []) {
      if (posted.call) continue; // this page's own
      posted.reject(cause);
      this.former?.posted.delete(msg);
    }
    this.former = this.#raw = this.#inherited = undefined;
  }

  /** Begins a turn: from now on the stored state is not used again. To be waited for before the first step. */
  async begin(): Promise<void> {
    const mark: Mark = { life: this.#life, wall: this.wall, turn: ++this.#turn };
    await this.#storage.writeTurn(mark);
    if (this.#resting) return; // what is stored now is of this turn
    this.#storage.remove();
  }

  /** The first step is near: the state is this life's now. */
  begun(): void {
    this.#stepped = true;
    if (!this.#resting) this.#raw = undefined;
  }

  /** Watches the page. `hide` is to say goodbye, step all that waits, and call `save`; `woken`, to go on where the page lives on. */
  attach(loop: Loop, outbox: Outbox, hide: () => void, woken: () => void, end: (error: HyrouteError) => void): void {
    this.#loop = loop;
    this.#outbox = outbox;
    this.#hide = hide;
    this.#woken = woken;
    this.#end = end;
    const early = this.former?.early ?? [];
    // No core has seen their senders yet, and this page registers its endpoints only after these events.
    const senders = new Set(early.flatMap((event) => (event.verb === "message-posted" ? [event.from] : [])));
    for (const address of senders) loop.push({ verb: "endpoint-registered", address });
    for (const event of early) loop.push(event);
    globalThis.addEventListener("pageshow", this.#wake);
    globalThis.document?.addEventListener("freeze", hide);
    globalThis.document?.addEventListener("resume", this.#wake);
    if (this.#lost) this.#lose();
  }

  /** Stores the state, all at once, and ends stepping until the page comes back. */
  save(): void {
    if (this.#resting || !this.#storage.working) return;
    if (!this.#stepped) {
      // What was posted waits for the machine, whose former state is the latest there is.
      const early = this.#loop.waiting.filter((event) => event?.verb === "message-posted" || event?.verb === "answer-received") as Event[];
      this.#keep(this.former?.now ?? 0, this.former?.snapshot ?? new Uint8Array(), early);
    }
    if (!this.#raw) {
      const state = this.#loop.checkpoint();
      if (!state) return;
      this.#keep(state.now, state.snapshot, []);
    }
    this.#store();
  }

  /**
   * Leaves the restored session to the next `connect`. It is for a runtime that is closed as soon as it is connected, as under
   * React's StrictMode, and must come before the core hears of the close.
   */
  handOver(): void {
    if (!this.former || this.#resting || this.#lost || !this.#storage.working) return;
    if (!this.#stepped) this.#store();
    else if (this.#outbox.state().next === this.former.next) this.#hide();
    else return; // its own messages are about to be rejected, so the next runtime must not send them
    const closed = new HyrouteError("closed", "the runtime was closed; the next one resumes this message", { maybe: true });
    for (const [msg, posted] of this.#outbox.state().posted) if (msg < this.former.next) posted.reject(closed);
  }

  /** The former life was another user's. No socket was open since, so its state is still true, and is stored again. */
  disown(): void {
    if (!this.#inherited) return;
    [this.#raw, this.#rawWall] = this.#inherited;
    this.#store();
  }

  #store(): void {
    this.#resting = true;
    this.#loop.pause(); // a machine that comes yet takes no step
    this.#storage.write({ life: this.#life, wall: this.#rawWall, turn: this.#turn }, this.#raw!);
  }

  /** Lets another page have the runtime. */
  close(): void {
    globalThis.removeEventListener("pageshow", this.#wake);
    globalThis.document?.removeEventListener("freeze", this.#hide);
    globalThis.document?.removeEventListener("resume", this.#wake);
    this.#end = undefined;
    this.#stay();
    this.#storage.close();
    this.#release();
  }

  // The page lives on. If somebody else has gone on from the state meanwhile, this life is over.
  readonly #wake = async (): Promise<void> => {
    if (!this.#resting) return;
    this.#resting = false;
    const { mark: last } = await this.#storage.read();
    if (last && last.life !== this.#life) return this.#lose();
    if (this.#resting) return; // it went again, and the state stands for good
    await this.begin();
    if (this.#resting) return;
    if (this.#stepped) this.#raw = undefined;
    this.#woken();
  };

  #lose(): void {
    this.#lost = true;
    this.#end?.(new HyrouteError("superseded", "another page took over this runtime"));
  }

  #keep(now: number, snapshot: Bytes, early: Event[]): void {
    this.#rawWall = Date.now();
    this.#raw = this.#join(now, snapshot, early);
  }

  #join(now: number, snapshot: Bytes, early: Event[]): Bytes {
    const { posted, next, nextId } = this.#outbox.state();
    const index: Index = {
      runtime: this.#runtime, user: this.#user.mark, now, next, nextId, snapshot: snapshot.length, early,
      posted: [...posted].map(([msg, { from, to, id, path, settled, content, size }]) => ({ msg, from, to, id, path, settled, size: content && size })),
    };
    const text = utf8(JSON.stringify(index));
    const length = new Uint8Array(4);
    new DataView(length.buffer).setUint32(0, text.length);
    return concat([length, text, snapshot, ...[...posted.values()].map((p) => p.content?.subarray(p.at, p.at + p.size) ?? new Uint8Array())]);
  }
}

// When Firefox closes the last page of a process it ends the process's scripts at once, in the middle of `pagehide` too. A process with a
// shared worker lives until that one is gone, and it goes after the page.
function stay(): () => void {
  if (!/ Gecko\//.test(navigator.userAgent) || !globalThis.SharedWorker) return () => undefined;
  let worker: SharedWorker | undefined;
  // The file is for a Content-Security-Policy that forbids blob:. Without a worker the last act is tried all the same.
  const urls = [
    () => URL.createObjectURL(new Blob([], { type: "text/javascript" })),
    () => new URL("./stay.js", import.meta.url),
  ];
  const start = (): void => {
    const url = urls.shift();
    if (!url) return;
    try {
      worker = new SharedWorker(url(), "hyroute stay");
      worker.onerror = start;
    } catch {
      start();
    }
  };
  start();
  return () => {
    urls.length = 0;
    worker?.port.close();
  };
}

/** Reads the index, and gives what takes the bytes behind it, one piece after the other. */
function split(bytes: Bytes): [Index, (size: number) => Bytes] {
  let at = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  const index = JSON.parse(fromUtf8(bytes.subarray(4, at))!) as Index;
  return [index, (size) => bytes.slice(at, (at += size))];
}
