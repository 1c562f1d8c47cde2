import { applyUpdate, type Doc, encodeStateAsUpdate, encodeStateVector } from "yjs";
import type { Member, Room } from "../../index.ts";
import { type Channel, Kind, type Packet } from "./channel.ts";

// How long a newcomer waits for the oldest member's copy before it asks everyone for theirs.
const firstAnswerTimeout = 3000;

/** Keeps a document equal to those of the other members, for the duration of one membership. */
export class DocumentSync {
  readonly #room: Room;
  readonly #channel: Channel;
  readonly #doc: Doc;
  readonly #origin: unknown;
  readonly #onSynced: () => void;
  #synced = false;
  #forwarding = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(room: Room, channel: Channel, doc: Doc, origin: unknown, onSynced: () => void) {
    this.#room = room;
    this.#channel = channel;
    this.#doc = doc;
    this.#origin = origin;
    this.#onSynced = onSynced;
  }

  start(): void {
    this.#doc.on("update", this.#updated);
    if (this.#oldest) {
      // Asking one member first avoids downloading the document from each of them.
      this.pull(this.#oldest);
      this.#timer = setTimeout(() => this.pull(), firstAnswerTimeout);
    }
    this.#syncIfOldest();
  }

  stop(): void {
    this.#doc.off("update", this.#updated);
    clearTimeout(this.#timer);
  }

  /** Asks one member, or all, for what this document lacks. */
  pull(from?: Member): void {
    this.#channel.send(Kind.pull, encodeStateVector(this.#doc), from);
  }

  /**
   * The last updates of a member that left may have reached only some of the others. Everyone compares with the oldest
   * member, which passes on what it learns, so the cost is linear in the size of the room.
   */
  repair(): void {
    this.#channel.send(Kind.exchange, encodeStateVector(this.#doc), this.#oldest);
    this.#syncIfOldest();
  }

  receive({ kind, payload, member, broadcast }: Packet): void {
    if (kind === Kind.pull || kind === Kind.exchange) {
      // A member that is still loading must not make another believe that it has everything.
      this.#channel.send(this.#synced ? Kind.answer : Kind.update, encodeStateAsUpdate(this.#doc, payload), member);
      if (kind === Kind.exchange) this.pull(member);
    } else if (kind === Kind.answer || kind === Kind.update) {
      this.#forwarding = !broadcast && !this.#oldest;
      applyUpdate(this.#doc, payload, this.#origin);
      if (kind === Kind.answer) this.#setSynced();
    }
  }

  /** The member that joined first, or undefined if that is this one. */
  get #oldest(): Member | undefined {
    const [first] = this.#room.members;
    return first?.id === this.#room.self.id ? undefined : first;
  }

  readonly #updated = (update: Uint8Array, origin: unknown): void => {
    if (origin !== this.#origin || this.#forwarding) this.#channel.send(Kind.update, update);
  };

  /** The oldest member has nobody to load from, unless an older one is still reconnecting to a restarted node. */
  #syncIfOldest(): void {
    if (this.#oldest || this.#synced) return;
    const wait = this.#room.incompleteUntil - performance.now();
    clearTimeout(this.#timer);
    if (wait > 0) this.#timer = setTimeout(() => this.#syncIfOldest(), wait);
    else this.#setSynced();
  }

  #setSynced(): void {
    if (this.#synced) return;
    this.#synced = true;
    clearTimeout(this.#timer);
    // Others may have edits that were still on their way to the member that answered.
    this.pull();
    // Younger members may be waiting for this one. An exchange makes them ask again.
    if (!this.#oldest) this.#channel.send(Kind.exchange, encodeStateVector(this.#doc));
    this.#onSynced();
  }
}
