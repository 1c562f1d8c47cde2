import type { Doc, Transaction } from "yjs";
import type { Room } from "../../index.ts";
import { applyRemotely } from "./callbacks.ts";
import { type Channel, Kind } from "./channel.ts";
import { Summary } from "./summary.ts";

export interface ReplicaHooks {
  /** A change was broadcast. */
  sent(): void;
  /** Whether this member will store an update itself, and the others should wait for that. */
  saves(update: Uint8Array): boolean;
  /** The copy of a read-only member has changed. */
  keptLocal(transaction: Transaction): void;
  /** Whether this member has to broadcast what it reads from the log. */
  passesOnLog(): boolean;
  /** The log has brought something new, which was not broadcast. */
  keptLog(): void;
}

/** A member's copy of the document. It applies the updates of others, and numbers and broadcasts its own. */
export class Replica {
  readonly doc: Doc;
  /** The number of the latest broadcast. */
  count = 0;
  readonly #room: Room;
  readonly #channel: Channel;
  readonly #origin: unknown;
  readonly #hooks: ReplicaHooks;
  #summary: Summary | undefined;
  // Set while an update from a member is applied.
  #passingOn: boolean | undefined;

  constructor(room: Room, channel: Channel, doc: Doc, origin: unknown, hooks: ReplicaHooks) {
    this.#room = room;
    this.#channel = channel;
    this.doc = doc;
    this.#origin = origin;
    this.#hooks = hooks;
  }

  get summary(): Summary {
    this.#summary ??= new Summary(this.doc);
    return this.#summary;
  }

  get isEmpty(): boolean {
    const { clients, pendingStructs, pendingDs } = this.doc.store;
    return clients.size === 0 && !pendingStructs && !pendingDs;
  }

  start(): void {
    this.doc.on("update", this.#updated);
  }

  stop(): void {
    this.doc.off("update", this.#updated);
  }

  /** With `passOn`, what is new in the update is broadcast. */
  apply(update: Uint8Array, passOn: boolean): void {
    this.#passingOn = passOn;
    try {
      applyRemotely(this.doc, this.#origin, update);
    } finally {
      this.#passingOn = undefined;
    }
  }

  broadcast(update: Uint8Array): void {
    this.count++;
    const note = { count: this.count, saves: this.#hooks.saves(update) };
    // A broadcast reaches only the members that are listed now. A later one sees the count, and asks for the update.
    if (this.#room.others.length > 0) this.#channel.send(Kind.update, update, undefined, note);
    this.#hooks.sent();
  }

  readonly #updated = (update: Uint8Array, origin: unknown, _: Doc, transaction: Transaction): void => {
    this.#summary = undefined;
    if (this.#room.self.readOnly) this.#hooks.keptLocal(transaction);
    else if (origin !== this.#origin || (this.#passingOn ?? this.#hooks.passesOnLog())) this.broadcast(update);
    else if (this.#passingOn === undefined) this.#hooks.keptLog();
  };
}
