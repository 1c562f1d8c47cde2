import type { Awareness } from "y-protocols/awareness";
import { type Doc, encodeStateAsUpdate } from "yjs";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import type { Room, RoomMessage } from "../../index.ts";
import { AwarenessSync } from "./awareness-sync.ts";
import { collectExceptions } from "./callbacks.ts";
import type { Changes } from "./changes.ts";
import { Channel, Kind, type Packet } from "./channel.ts";
import { Delivery } from "./delivery.ts";
import { DocumentSync } from "./document-sync.ts";
import { encodeRanges } from "./log-entries.ts";
import { decodeStatus } from "./status.ts";
import { Storage, type StorageHooks } from "./storage.ts";
import type { Unsaved } from "./unsaved.ts";

export interface SessionHooks extends Pick<StorageHooks, "initialContent"> {
  /** The application has brought the Awareness, so other providers may use it too. */
  readonly sharesAwareness: boolean;
  synced(): void;
  /** The room's `status` or `readOnly` may have changed. */
  changed(): void;
  /** A read-only member has edited its own copy. */
  editKeptLocal(): void;
  failed(error: HyrouteError): void;
  /** The room has closed, or the stored document cannot be loaded. */
  closed(error: HyrouteError | undefined): void;
}

/** What a provider knows of its changes. `unsaved` is set if it stores the document. */
export interface Progress {
  readonly changes: Changes;
  readonly unsaved: Unsaved | undefined;
}

/** One membership of a provider. It passes the room's events to the document and the awareness. */
export class Session {
  readonly room: Room;
  readonly storage: Storage | undefined;
  readonly #hooks: SessionHooks;
  readonly #channel: Channel;
  readonly #delivery: Delivery;
  readonly #document: DocumentSync;
  readonly #awareness: AwarenessSync;
  readonly #subscriptions: (() => void)[];
  #stopped = false;
  // Whether the room's list of members was current when it was last open.
  #connected = true;

  /** `provider` is the origin of remote changes. */
  constructor(room: Room, provider: { doc: Doc; awareness: Awareness }, progress: Progress, hooks: SessionHooks) {
    const { changes, unsaved } = progress;
    this.room = room;
    this.#hooks = hooks;
    this.#channel = new Channel(room, (error) => hooks.failed(error as HyrouteError));
    this.#delivery = new Delivery(room, this.#channel, provider.doc, changes, {
      confirms: !unsaved,
      holds: () => this.#document.holds,
      whole: () => this.#encodeForOthers(provider.doc, unsaved),
    });
    this.#awareness = new AwarenessSync(room, this.#channel, provider.awareness, provider, hooks.sharesAwareness);
    this.#document = new DocumentSync(room, this.#channel, provider.doc, provider, {
      stores: !!unsaved,
      synced: () => {
        this.#awareness.release();
        hooks.synced();
      },
      show: (member) => this.#awareness.show(member),
      keptLocal: (transaction) => transaction.local && changes.counts(transaction) && hooks.editKeptLocal(),
      answered: (member) => this.#delivery.answered(member),
      unanswered: (member) => this.#delivery.forget(member),
      saves: (update) => !!this.storage?.promises(update),
      stored: () => this.storage?.stored,
      saveIfLarge: () => this.storage?.saveIfLarge(),
      sent: () => this.#delivery.watch(),
    });
    this.storage =
      unsaved &&
      new Storage(room, unsaved, {
        initialContent: hooks.initialContent,
        loaded: (found) => this.#document.load(found),
        othersStore: () => this.#document.log.othersStore,
        rank: () => this.#document.rank,
        setCompacting: (compacts) => this.#document.setCompacting(compacts),
        withdrawPromises: () => this.#document.withdrawPromises(),
        failed: hooks.failed,
        unusable: hooks.closed,
      });
    room.beforeLeave = async () => {
      this.#document.release();
      await Promise.all([this.#delivery.handOver(), this.storage?.handOver()]);
    };
    this.#subscriptions = this.#subscribe(room);
  }

  /** Whether it is known that nobody could take this member's changes. */
  get alone(): boolean {
    if (this.storage) return false;
    return this.#connected && this.room.incompleteFor === 0 && this.#delivery.writers.length === 0;
  }

  start(): void {
    // Each step calls the application's handlers, which may disconnect.
    this.#changed();
    if (!this.#stopped) this.#awareness.start();
    if (this.#stopped) return;
    this.#document.start();
    if (this.storage) this.storage.start();
    else this.#document.load(false);
  }

  /** Leaves the room. Resolves when the changes have been delivered, or the room has given up. */
  async stop(): Promise<void> {
    this.#stopped = true;
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.#document.stop();
    this.storage?.stop();
    const done = [this.room.leave(), this.#delivery.stop()];
    this.#awareness.stop();
    await Promise.all(done);
    this.storage?.halt();
  }

  /** The document, or for members that follow the log, only what that lacks. */
  #encodeForOthers(doc: Doc, unsaved: Unsaved | undefined): Uint8Array {
    if (!unsaved || this.#document.log.someLackLog) return encodeStateAsUpdate(doc);
    const { insertions, deletions } = unsaved.select(unsaved.pending);
    return encodeRanges(doc, insertions, deletions);
  }

  #subscribe(room: Room): (() => void)[] {
    return [
      room.on("change", () => {
        if (room.status !== "closed") this.#document.changed(room.self);
        this.#changed();
      }),
      room.on("state", (member) => {
        this.#document.changed(member);
        if (member.readOnly) this.storage?.release(member);
        this.#delivery.watch();
      }),
      room.on("close", ({ error }) => this.#hooks.closed(error)),
      room.on("message", (message) => this.#receive(message)),
      room.on("join", (member) => this.#document.joined(member)),
      room.on("leave", (member) => {
        this.#delivery.forget(member);
        this.#document.left(member, member.reason);
        if (member.reason === "left") this.storage?.release(member);
        else this.storage?.missed();
        this.#awareness.forget((id) => id === member.id);
      }),
      room.on("gap", ({ member }) => {
        this.#document.missed(member);
        if (!member) this.storage?.refresh();
        this.storage?.missed();
        // A gap can stand for leave events too.
        const present = new Set(room.others.map(({ id }) => id));
        this.#awareness.forget((id) => !present.has(id));
      }),
    ];
  }

  #changed(): void {
    if (this.room.status === "closed") return;
    if (!this.#connected && this.room.status === "joined") {
      this.#document.reconnected();
      // The node may have restarted with less than it had confirmed.
      this.storage?.refresh();
    }
    if (this.#connected && this.room.status !== "joined") this.storage?.suspend();
    this.#connected = this.room.status === "joined";
    if (this.room.self.readOnly) this.#delivery.forget();
    this.storage?.schedule();
    this.#hooks.changed();
  }

  #passToDocument(packet: Packet): void {
    const { kind, member, note, payload } = packet;
    const receive = (): void => this.#document.receive(packet);
    if (kind === Kind.status && decodeStatus(payload).refused) this.storage?.release(member);
    if (note?.saves && this.storage) this.storage.awaited.promise(member.id, receive);
    else receive();
  }

  #receive(message: RoomMessage): void {
    const exceptions = collectExceptions(() => {
      const packet = this.#channel.receive(message);
      if (!("payload" in packet)) return this.#document.receivePart(packet);
      this.#awareness.receive(packet);
      this.#passToDocument(packet);
    });
    for (const cause of exceptions) {
      const text = `applying a message from ${message.from} in the room ${this.room.name} threw: ${messageOf(cause)}`;
      this.#hooks.failed(new HyrouteError("unsupported-payload", text, { cause }));
    }
  }
}
