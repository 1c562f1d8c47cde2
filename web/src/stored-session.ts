import type { Client } from "./api/client.ts";
import type { ConnectOptions } from "./api/connect-options.ts";
import { deferred } from "./base/async.ts";
import { type Bytes, fromUtf8, utf8 } from "./base/bytes.ts";
import { HyrouteError } from "./base/errors.ts";
import type { Event } from "./base/lines.ts";
import { badOption, defaultDeadline } from "./base/options.ts";
import type { Hibernation } from "./base/resource.ts";
import type { User } from "./base/user.ts";
import type { Door } from "./core/door.ts";
import type { Loop } from "./core/loop.ts";
import { hasAllParts, Machine } from "./core/machine.ts";
import type { Outbox, Posted } from "./core/outbox.ts";
import type { Runtime } from "./runtime.ts";
import { type NodeUrls, start } from "./startup.ts";
import { Committer } from "./storage/committer.ts";
import { SavedKeys } from "./storage/saved-keys.ts";
import {
  type Former,
  minRunDistance,
  type Restored,
  resumedTrace,
  type SavedSession,
} from "./storage/saved-session.ts";
import { type CommitHeader, SessionRecords, type SessionState } from "./storage/session-records.ts";
import { type Store, storeError } from "./storage/store.ts";

const farewell = '"to":"mn:/session"}';

/** Lets an idle core continue its run from the snapshot stored at `wall`, unnoticed by its peers. */
export interface ResumePoint {
  wall: number;
  /** Of the stored record, since several can have one `wall`. Undefined up to format 2. */
  serial?: number | undefined;
  stub: number;
  wake: number;
}

/** Additions for a platform that suspends programs. */
export interface SessionHooks {
  resume?: ResumePoint | undefined;
  hibernation?: Hibernation;
  /** Stores the prekeys and receive keys with the sessions, so that peers need no new keys after a suspension. */
  keepsKeys?: boolean;
  /** An event is about to be queued for the core. */
  active?(event: Event): void;
  /** Nothing is written or sent while this is true. Call `release` afterwards. */
  held?(): boolean;
  /** Whether a message to the node tells nothing that is not stored already. */
  repeats?(data: string | Bytes): boolean;
  /** The state was written, and the output that waited for it is about to leave. */
  stored?(): void;
}

/** Connects a runtime to its store: restores the previous run, and saves this one. */
export class StoredSession implements SavedSession {
  /** Set by `connect`. */
  client!: Client;
  former: Former | undefined;
  /** @internal */
  keys: SavedKeys | undefined;
  /** @internal */
  previous: Pick<SessionState, "runtime" | "domain" | "wall" | "now" | "keys" | "resources"> | undefined;
  /** @internal */
  readonly hibernation: Hibernation | undefined;
  readonly restored: Restored[] = [];
  /** Also the time of the latest snapshot, once this run has stored one. */
  wall = Date.now();
  readonly #store: Store;
  readonly #hooks: SessionHooks;
  readonly #records: SessionRecords;
  readonly #committer: Committer;
  readonly #started = deferred();
  #taken: number[] = [];
  #previousSerial: number | undefined;
  #outbox!: Outbox;
  #open = false;
  #storing = true;

  constructor(store: Store, hooks: SessionHooks = {}) {
    this.#store = store;
    this.#hooks = hooks;
    this.hibernation = hooks.hibernation;
    this.#records = new SessionRecords(store);
    this.#committer = new Committer(store, {
      flush: () => this.client.loop.flush(),
      writeState: () => this.#writeState(),
      // Finishing a message from the runtime to itself also changes the outbox.
      writeTaken: (deliveries) =>
        this.#records.messages.local.size === 0 && this.#tryWrite(() => this.#records.writeTaken(deliveries)),
    });
  }

  /** The core continues the previous run, on that run's socket. */
  get continues(): boolean {
    const { resume } = this.#hooks;
    return !!this.previous && resume?.wall === this.previous.wall && resume.serial === this.#previousSerial;
  }

  /** Identifies the latest stored record. */
  get serial(): number | undefined {
    return this.#records.series.serial;
  }

  /** Whether the stored state has unsettled messages. */
  get hasStoredMessages(): boolean {
    return this.#records.messages.unsettled.size > 0;
  }

  /** Resolves once the core runs, so that every message is stored in the task that sends it. */
  async connect(url: NodeUrls, options: ConnectOptions): Promise<Runtime> {
    checkOptions(this.#store, options);
    const WebSocket = gated(options.WebSocket!, this.#committer, this.#hooks);
    try {
      // No listener can exist yet, and a loss must not pass unseen.
      const { warning = ({ text }) => console.warn(`hyroute: ${text}`) } = options;
      await this.#store.open?.((text) => warning({ code: "session-not-kept", text }));
      this.#open = true;
      this.#read();
      if (this.#hooks.keepsKeys && options.encryption !== "off") this.keys = new SavedKeys(this.previous?.keys);
      const seed = options.seed ?? this.#records.seed();
      const domain = options.domain ?? this.previous?.domain;
      const runtime = await start(
        url,
        { ...options, store: this.#store, seed, domain, WebSocket, direct: false },
        this,
      );
      await this.#started.promise;
      if (this.client.ended) throw this.client.ended;
      return runtime;
    } catch (cause) {
      this.close();
      throw storeError("open", cause);
    }
  }

  /** Ties the store to a user. Throws if it is another user's. @internal */
  openFor(user: User): this {
    if (this.hibernation) return this; // the node decides whose a HyrouteObject is
    const record = this.#store.get("user");
    const stored = record && fromUtf8(new Uint8Array(record));
    if (user.excludes(stored)) throw new Error("it belongs to another user; give each user a store");
    user.resume(stored, (mark) => mark && this.#open && this.#store.write(new Map([["user", utf8(mark)]])));
    return this;
  }

  /** The unsettled messages, each with the wall-clock time of its deadline. */
  pending(): [Posted, number][] {
    const unsettled = [...this.#outbox.state().posted].filter(([, posted]) => !posted.settled);
    return unsettled.map(([msg, posted]) => [posted, this.#records.messages.expiry(msg)]);
  }

  name(runtime: string): void {
    const before = this.previous?.runtime ?? runtime;
    if (before === runtime) return;
    if (before.split("/").pop() !== runtime.split("/").pop()) throw new Error(`it needs the key of ${before}`);
    const text = `the stored message was sent as ${before}, but the node now has another domain`;
    const error = new HyrouteError("session-reset", text, { maybe: true });
    for (const [msg, posted] of this.former?.posted ?? []) {
      if (posted.call) continue;
      posted.reject(error);
      this.former?.posted.delete(msg);
    }
    this.former = this.previous = undefined;
  }

  begun(): void {
    this.#started.resolve();
  }

  revive(door: Door): [Machine, string, string] | undefined {
    if (!this.former || !this.previous) return undefined;
    const { now, domain } = this.previous;
    const { resume } = this.#hooks;
    let { snapshot } = this.former;
    try {
      // Nothing left the previous run after its snapshot, so any version of the core may apply these.
      if (this.#taken.length > 0) {
        door.begin(snapshot);
        door.step(`at now=${Math.max(1, now)}\n${this.#taken.map((id) => `delivery-taken delivery=${id}\n`).join("")}`);
        snapshot = door.snapshot();
      }
      const [core] = Machine.open(door, snapshot);
      if (!resume || !this.continues) return [core, resumedTrace, ""];
      return [
        core,
        resumedTrace,
        `deploy-node-stub stub=${resume.stub} domain=${domain}\nwake at=${resume.wake || 1}\n`,
      ];
    } catch (cause) {
      door.close();
      throw storeError("open", cause);
    }
  }

  attach(loop: Loop, outbox: Outbox): void {
    this.#outbox = outbox;
    loop.observer = {
      intercept: (event) => this.#intercept(event),
      queued: (event) => this.#committer.queued(event),
      stepped: () => this.#committer.stepped(),
      performed: () => this.#committer.performed(),
    };
  }

  /** With `changed`, it writes even if the core has taken no step since the last commit. */
  save(changed?: boolean): void {
    if (changed) this.#committer.stepped();
    this.#committer.commit();
  }

  /** See `Hibernation.ignored`. */
  ignored(): void {
    this.#committer.ignored();
  }

  /** The store is being deleted. The runtime goes on from memory until it has closed. */
  stopStoring(): void {
    this.#storing = false;
  }

  /** The hook `held` no longer holds. */
  release(): void {
    this.#committer.retry();
  }

  close(): void {
    this.#committer.stop();
    this.#started.resolve();
    if (this.#open) this.#store.close?.();
    this.#open = false;
  }

  #read(): void {
    const state = this.#records.read(this.restored);
    if (!state) return;
    this.previous = state;
    this.#previousSerial = this.serial;
    this.#taken = this.#records.readTaken();
    this.wall = Math.max(Date.now(), state.wall + minRunDistance);
    this.former = { ...state, now: state.now + Math.max(0, Date.now() - state.wall), early: [] };
  }

  // The core never learns of a close, so what is pending in either direction is left to the next run.
  #intercept(event: Event): boolean {
    this.#hooks.active?.(event);
    if (event.verb === "message-posted") {
      this.#records.messages.setExpiry(event.msg, Date.now() + (event.deadline ?? defaultDeadline));
    } else if (event.verb === "closing") {
      this.client.loop.hurry();
      this.save();
      this.#end(
        new HyrouteError("closed", "the runtime was closed; its next run resumes this message", { maybe: true }),
      );
      return true;
    }
    return event.verb === "delivery-refused" && !!this.client.ended;
  }

  #writeState(): boolean {
    if (!this.#storing) return true;
    const { loop, options } = this.client;
    const take = (machine: Machine): Bytes => machine.changes(this.#wantsAll());
    // With events queued, the outbox is ahead of the core.
    const core = loop.waiting.length === 0 && !this.#hooks.held?.() && loop.checkpoint(take);
    if (!core) return false;
    const { url, domain, confirmed } = options.home;
    const outbox = this.#outbox;
    const { posted, next, nextId } = outbox.state();
    const all = hasAllParts(core.snapshot);
    this.wall = Date.now();
    return this.#tryWrite(() => {
      const header: CommitHeader = {
        now: core.now,
        next,
        nextId,
        runtime: url,
        domain: confirmed ? domain : undefined,
        wall: this.wall,
        keys: all ? this.keys?.save() : undefined,
        resources: all ? this.hibernation?.save() : undefined,
        keyChanges: all ? undefined : this.keys?.changes(),
        resourceEdits: all ? undefined : this.hibernation?.saveEdits(),
      };
      this.#records.write(core.snapshot, header, posted, outbox.changed ?? []);
      outbox.changed = new Set();
      this.keys?.markStored();
      this.#hooks.stored?.();
    });
  }

  #wantsAll(): boolean {
    const { series } = this.#records;
    // Without the hook, nothing keeps a commit out of the application's transactions.
    const mayRollBack = !!this.#store.begin && !this.#hooks.held;
    return series.wantsAll || !!this.keys?.wantsAll || (mayRollBack && !series.intact);
  }

  #tryWrite(write: () => void): boolean {
    try {
      write();
      return true;
    } catch (cause) {
      const error = new HyrouteError("store", storeError("write to", cause).message, { cause, maybe: true });
      this.#end(error);
      this.client.warn({ code: "session-not-kept", text: `${error.message}; the runtime is closed`, cause });
      void this.client.stop(error);
      return false;
    }
  }

  #end(error: HyrouteError): void {
    this.client.loop.stop();
    this.#committer.stop();
    for (const [posted] of this.pending()) this.#outbox.fail(posted, error);
  }
}

function checkOptions(store: Store, { keep, direct, RTCPeerConnection }: ConnectOptions): void {
  if (typeof store.get !== "function" || typeof store.write !== "function") {
    throw badOption("store", 'a Store, such as fileStore(directory) from "hyroute/node"', store);
  }
  if (keep) throw new HyrouteError("bad-option", "use either keep or store, not both");
  if (direct ?? RTCPeerConnection) throw new HyrouteError("bad-option", "a runtime with a store uses only the relay");
}

/** A WebSocket class whose output waits for the committer. */
function gated(Socket: typeof WebSocket, committer: Committer, hooks: SessionHooks): typeof WebSocket {
  return class extends Socket {
    override send(data: Parameters<WebSocket["send"]>[0]): void {
      // What was being encrypted when the state was given up must not leave either.
      if (committer.abandoned && !(typeof data === "string" && data.endsWith(farewell))) return;
      committer.output(() => this.readyState === 1 && super.send(data), hooks.repeats?.(data as string | Bytes));
    }
  };
}
