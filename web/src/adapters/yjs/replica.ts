import type { Doc, Transaction } from "yjs";
import type { Timer } from "../../base/async.ts";
import type { Room } from "../../index.ts";
import { applyRemotely } from "./callbacks.ts";
import { type Channel, Kind } from "./channel.ts";
import { contentsOfTransaction, contentsOfUpdate } from "./contents.ts";
import { type Difference, IdSet, isEmpty } from "./id-set.ts";
import { encodeRanges, largeUpdate } from "./log-entries.ts";
import { Summary } from "./summary.ts";

// A direct path that works acknowledges before so many messages are in flight.
const maxUnreached = 64;
// No event tells that a direct path works again, so held changes are tried after so many milliseconds.
const retryInterval = 1000;

export interface ReplicaHooks {
  /** A change was broadcast, or needs no broadcast. */
  sent(): void;
  /** Whether this member will store an update itself, and the others should wait for that. */
  saves(update: Uint8Array): boolean;
  /** What the log has, if this member has read it to its end. */
  stored(): IdSet | undefined;
  /** The copy of a read-only member has changed. */
  keptLocal(transaction: Transaction): void;
  /** Whether this member has to broadcast what it reads from the log. */
  passesOnLog(): boolean;
  /** Something that the log has was not broadcast. */
  keptLog(): void;
  isSynced(): boolean;
  /** Sends the held changes, if nothing else keeps them back. */
  retry(): void;
}

/** Changes that wait for their broadcast. */
interface Held {
  readonly changes: IdSet;
  /** What other members have sent while the document was loading. They need no copy of it. */
  readonly received: IdSet;
}

/**
 * A member's copy of the document. It applies the updates of others, and numbers and broadcasts its own. It holds those
 * back while they would reach nobody, and later sends them as one update, without what they have overwritten.
 */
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
  #held: Held | undefined;
  #retryTimer: Timer | undefined;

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

  /** Whether some changes wait for `release`. */
  get holds(): boolean {
    return !!this.#held;
  }

  /** Whether neither the node nor a direct path takes broadcasts. */
  get isCutOff(): boolean {
    return this.#room.status === "reconnecting" && this.#room.progress().unreached > maxUnreached;
  }

  start(): void {
    this.doc.on("update", this.#updated);
  }

  stop(): void {
    this.doc.off("update", this.#updated);
  }

  /** With `passOn`, what is new in the update is broadcast. */
  apply(update: Uint8Array, passOn: boolean): void {
    if (this.#held && !this.#hooks.isSynced()) this.#held.received.add(contentsOfUpdate(update));
    this.#passingOn = passOn;
    try {
      applyRemotely(this.doc, this.#origin, update);
    } finally {
      this.#passingOn = undefined;
    }
  }

  /**
   * Encodes a part of the document, unless that is empty. A large update leaves out what its recipient gets anyway: the
   * held changes, and what the log has if the recipient `followsLog`.
   */
  encode(part: Difference, followsLog: boolean): Uint8Array | undefined {
    const whole = this.#encodeAll(part);
    if (!whole || whole.length <= largeUpdate) return whole;
    // The release leaves out what was received.
    const held = this.#held?.received.isEmpty ? this.#held.changes : undefined;
    let rest = held?.before(part) ?? part;
    const stored = followsLog && this.#hooks.stored();
    if (stored) {
      this.#hooks.keptLog();
      rest = stored.lacks([{ insertions: rest.insertions, deletions: rest.deletions.ranges }]);
    }
    return rest === part ? whole : this.#encodeAll(rest);
  }

  broadcast(update: Uint8Array): void {
    this.count++;
    const note = { count: this.count, saves: this.#hooks.saves(update) };
    // A broadcast reaches only the members that are listed now. A later one sees the count, and asks for the update.
    if (this.#room.others.length > 0) this.#channel.send(Kind.update, update, undefined, note);
    this.#hooks.sent();
  }

  /** Broadcasts the held changes. */
  release(othersFollowLog: boolean): void {
    const held = this.#held;
    this.forgetHeld();
    if (!held || this.#room.self.readOnly) return;
    const update = this.encode(held.received.lacks([held.changes.contents]), othersFollowLog);
    if (update) this.broadcast(update);
    else this.#hooks.sent();
  }

  /** Drops the held changes, because a comparison is yet to begin. */
  forgetHeld(): void {
    this.#held = undefined;
    clearInterval(this.#retryTimer);
  }

  #encodeAll(part: Difference): Uint8Array | undefined {
    return isEmpty(part) ? undefined : encodeRanges(this.doc, part.insertions, part.deletions);
  }

  #share(update: Uint8Array, transaction: Transaction): void {
    // A cache may load just after the join, and the others probably have all of it.
    const mayBeCopy = !transaction.local && update.length > largeUpdate && !this.#hooks.isSynced();
    if (!this.#held && (mayBeCopy || this.isCutOff)) {
      this.#held = { changes: new IdSet(), received: new IdSet() };
      this.#retryTimer = setInterval(this.#hooks.retry, retryInterval);
    }
    if (this.#held) this.#held.changes.add(contentsOfTransaction(transaction));
    else this.broadcast(update);
  }

  readonly #updated = (update: Uint8Array, origin: unknown, _: Doc, transaction: Transaction): void => {
    this.#summary = undefined;
    if (this.#room.self.readOnly) this.#hooks.keptLocal(transaction);
    else if (origin !== this.#origin || (this.#passingOn ?? this.#hooks.passesOnLog()))
      this.#share(update, transaction);
    else if (this.#passingOn === undefined) this.#hooks.keptLog();
  };
}
