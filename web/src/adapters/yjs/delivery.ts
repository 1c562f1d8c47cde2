import type { Doc } from "yjs";
import { inMicrotask } from "../../base/async.ts";
import type { Member, Room } from "../../index.ts";
import type { Changes } from "./changes.ts";
import { type Channel, Kind } from "./channel.ts";
import { preloadedContents } from "./preloaded.ts";

export interface DeliveryHooks {
  /** False if changes stay unsynced until something else says that they have arrived. */
  readonly confirms: boolean;
  /** Whether some changes wait for their broadcast. */
  holds(): boolean;
  /** All that the other members may lack. */
  whole(): Uint8Array;
}

/**
 * Finds out when the other members have the local changes, for the duration of one membership. A member must have been
 * answered first: it then has all earlier changes, and later ones are broadcast.
 */
export class Delivery {
  readonly #room: Room;
  readonly #channel: Channel;
  readonly #doc: Doc;
  readonly #changes: Changes;
  readonly #hooks: DeliveryHooks;
  /** The members that were answered since they joined, by ID. */
  readonly #answered = new Map<string, Member>();
  #waiting = false;
  #due = false;
  /** The last change that this membership has sent, once it is over. */
  #final = Infinity;

  constructor(room: Room, channel: Channel, doc: Doc, changes: Changes, hooks: DeliveryHooks) {
    this.#room = room;
    this.#channel = channel;
    this.#doc = doc;
    this.#changes = changes;
    this.#hooks = hooks;
  }

  /** The other members that can keep the document. A read-only member has nothing to give them. */
  get writers(): Member[] {
    return this.#room.self.readOnly ? [] : this.#room.others.filter(({ readOnly }) => !readOnly);
  }

  /** Notes that a member was sent everything that it lacked. */
  answered(member: Member): void {
    if (!this.#answered.has(member.id)) this.#answered.set(member.id, member);
    this.watch();
  }

  /** Notes that a member has left, or that edits no longer go to anyone. */
  forget(member?: Member): void {
    if (member) this.#answered.delete(member.id);
    else this.#answered.clear();
    this.watch();
  }

  /** Follows everything sent so far. Calls that come meanwhile share the next round. */
  watch(): void {
    this.#due = true;
    if (this.#waiting) return;
    this.#waiting = true;
    // Not within a transaction's events, where a change can be counted but not yet sent.
    inMicrotask(async () => {
      this.#due = false;
      await this.#confirm();
      this.#waiting = false;
      if (this.#due) this.watch();
    });
  }

  /** Hands the rest to the room before this member leaves. There is no time to wait for requests. */
  handOver(): Promise<void> {
    const { writers } = this;
    const missing = writers.filter(({ id }) => !this.#answered.has(id));
    const isOnlyCopy = missing.length === writers.length;
    // The log keeps what is saved, and younger members load from an older one.
    const { confirms } = this.#hooks;
    const needed = this.#changes.unsynced > 0 ? isOnlyCopy || !this.#olderAreAnswered() : isOnlyCopy && confirms;
    if (missing.length > 0 && needed && !preloadedContents(this.#doc)) {
      this.#channel.send(Kind.update, this.#hooks.whole());
      for (const member of missing) this.#answered.set(member.id, member);
    }
    return this.#channel.flush();
  }

  /** Resolves when the outcome of everything sent is known. The room must be leaving or closed. */
  stop(): Promise<void> {
    this.#final = this.#changes.last;
    return this.#confirm();
  }

  async #confirm(): Promise<void> {
    if (!this.#hooks.confirms || this.#changes.unsynced === 0 || this.#hooks.holds()) return;
    const last = Math.min(this.#changes.last, this.#final);
    const holders = this.writers.flatMap(({ id }) => this.#answered.get(id) ?? []);
    if (holders.length === 0 || !this.#olderAreAnswered() || !(await this.#channel.delivered())) return;
    // A member that left, even if it is back, was not waited for.
    if (this.writers.some(({ id }) => holders.includes(this.#answered.get(id)!))) this.#changes.delivered(last);
  }

  // Younger members load from the oldest one, and may ask this one much later.
  #olderAreAnswered(): boolean {
    const { members, self } = this.#room;
    return members.slice(0, members.indexOf(self)).every(({ id, readOnly }) => readOnly || this.#answered.has(id));
  }
}
