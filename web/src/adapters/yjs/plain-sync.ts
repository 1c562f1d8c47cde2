import { type Doc, encodeStateAsUpdate, encodeStateVector } from "yjs";
import type { Room } from "../../index.ts";
import { type Channel, Kind, type Packet } from "./channel.ts";
import { emptyUpdate } from "./log-entries.ts";
import type { Peer, Peers } from "./peers.ts";
import { preloadedContents } from "./preloaded.ts";

export interface PlainHooks {
  isSynced(): boolean;
  /** Whether this member has compared its document with a source. */
  isReady(): boolean;
  /** Whether this member is not ready, and waits for that one's answer. */
  isLoadingFrom(peer: Peer): boolean;
  /** A member was sent everything that it lacked. */
  answered(peer: Peer): void;
}

/**
 * Syncs with the providers of 0.4.0 and earlier, whose packets have no notes. Each of them expects one pull from every
 * member, and only then counts its changes as delivered. Every answer repeats all deletions of the document.
 */
export class PlainSync {
  readonly #room: Room;
  readonly #channel: Channel;
  readonly #doc: Doc;
  readonly #peers: Peers;
  readonly #hooks: PlainHooks;
  readonly #pulled = new WeakSet<Peer>();
  // How many more pulls each may send to this member alone: one on meeting it, and one for each exchange.
  readonly #expectedPulls = new WeakMap<Peer, number>();

  constructor(room: Room, channel: Channel, doc: Doc, peers: Peers, hooks: PlainHooks) {
    this.#room = room;
    this.#channel = channel;
    this.#doc = doc;
    this.#peers = peers;
    this.#hooks = hooks;
  }

  /** Pulls from a member that may write, unless that was done. */
  pullOnce(peer: Peer): void {
    if (peer.isPlainWriter && !this.#pulled.has(peer)) this.#ask(Kind.pull, peer);
  }

  /** Pulls from all members that may write. */
  pullAll(): void {
    for (const peer of this.#peers.all) if (peer.isPlainWriter) this.#ask(Kind.pull, peer);
  }

  /** Notes that a member was pulled from, by a request with a note. */
  pulled(peer: Peer): void {
    this.#pulled.add(peer);
  }

  /** Notes that a member needs another pull. */
  reset(peer: Peer): void {
    this.#pulled.delete(peer);
  }

  /** Syncs both ways, as far as this member may write. */
  exchange(peer: Peer): void {
    if (peer.usesNotes !== false) return;
    if (this.#room.self.readOnly) {
      this.#ask(Kind.pull, peer);
      return;
    }
    this.#expect(peer, 1);
    this.#ask(Kind.exchange, peer);
  }

  /** Takes a pull or an exchange. */
  respond(peer: Peer, { kind, payload, broadcast }: Packet): void {
    const isOldest = peer === this.#peers.oldest;
    const ready = this.#hooks.isReady();
    // The oldest member broadcasts an exchange after each leave. The hub takes it for all members that use notes.
    const { hub } = this.#peers;
    if (kind === Kind.exchange && broadcast && ready && hub && this.#pulled.has(peer)) {
      // It may be the one that has left.
      hub.doubtful = true;
      return;
    }

    if (!this.#room.self.readOnly) {
      // A member that is still loading must not make another believe that it has everything.
      const reply = this.#hooks.isSynced() ? Kind.answer : Kind.update;
      const update = preloadedContents(this.#doc) ? emptyUpdate : encodeStateAsUpdate(this.#doc, payload);
      this.#channel.send(reply, update, peer.member);
      this.#hooks.answered(peer);
    } else if (isOldest && !broadcast) {
      // Version 0.2.0 would wait forever for the answer of an older member. compat(0.2.0)
      this.#channel.send(Kind.answer, emptyUpdate, peer.member);
    }

    if (kind === Kind.pull && !broadcast) this.#countPull(peer);
    if (kind === Kind.exchange) this.#pullAgain(peer);
    else if (ready) this.pullOnce(peer);
  }

  // A pull before the first answer would fetch the whole document twice, so it waits until this member is ready.
  #pullAgain(peer: Peer): void {
    if (this.#hooks.isLoadingFrom(peer)) this.reset(peer);
    else this.#ask(Kind.pull, peer);
  }

  // An unexpected pull may mean that the member has seen this one leave and return, and has forgotten the earlier pull.
  #countPull(peer: Peer): void {
    if (this.#expectedPulls.get(peer) === 0) this.reset(peer);
    else this.#expect(peer, -1);
  }

  #expect(peer: Peer, change: number): void {
    this.#expectedPulls.set(peer, (this.#expectedPulls.get(peer) ?? 1) + change);
  }

  #ask(kind: number, peer: Peer): void {
    this.#pulled.add(peer);
    this.#channel.send(kind, encodeStateVector(this.#doc), peer.member);
  }
}
