import type { Room } from "../../index.ts";
import { type Channel, Kind, type Packet } from "./channel.ts";
import { emptyUpdate } from "./log-entries.ts";
import type { Counts, Note } from "./note.ts";
import type { Peer, Peers } from "./peers.ts";
import type { Replica } from "./replica.ts";
import { blockedUpdates } from "./summary.ts";

const emptyVector = Uint8Array.of(0);

export interface ComparisonHooks {
  /** The provider has `store`. */
  readonly stores: boolean;
  /** Applies a packet's update. */
  apply(packet: Packet): void;
  /** Whether this member will see to it that an update is stored. */
  saves(update: Uint8Array): boolean;
  /** A member was sent everything that it lacked. */
  answered(peer: Peer): void;
  /** The document has all that a member had. `remainder` is what that member lacks, if anything. */
  completed(peer: Peer, remainder: Uint8Array | undefined): void;
}

/** A comparison that waits for the other member. */
interface Open {
  readonly awaits: "digest" | "updates";
  /** The counts that came with the digest. Later ones may cover changes in the buckets that were equal. */
  readonly has?: Counts;
  /** Something has happened since that calls for another comparison. */
  again?: boolean;
  /** The document comes from another member, so a large answer is `unwanted`, and `declined` once it begins. */
  spare?: "unwanted" | "declined";
}

/**
 * Compares the document with those of members that use notes: first the digests, then the clients in the buckets that
 * differ. Equal documents cost one digest, whatever their size.
 */
export class Comparisons {
  readonly #room: Room;
  readonly #channel: Channel;
  readonly #replica: Replica;
  readonly #peers: Peers;
  readonly #hooks: ComparisonHooks;
  readonly #open = new Map<Peer, Open>();

  constructor(room: Room, channel: Channel, replica: Replica, peers: Peers, hooks: ComparisonHooks) {
    this.#room = room;
    this.#channel = channel;
    this.#replica = replica;
    this.#peers = peers;
    this.#hooks = hooks;
  }

  isOpen(peer: Peer): boolean {
    return this.#open.has(peer);
  }

  /** Stops waiting for a member, and tells whether a comparison was open. */
  cancel(peer: Peer): boolean {
    return this.#open.delete(peer);
  }

  begin(peer: Peer): void {
    const open = this.#open.get(peer);
    if (open) {
      open.again = true;
      return;
    }
    const want = this.#replica.isEmpty ? "updates" : "digest";
    this.#open.set(peer, { awaits: want });
    this.request(peer, { want });
  }

  /** Notes that the document comes from this member, or has come, so that the others need not answer. */
  prefer(source?: Peer): void {
    for (const [peer, open] of this.#open) if (peer !== source) open.spare ??= "unwanted";
  }

  /** Whether a member's answer is awaited, and not merely a second copy. */
  isWanted(peer: Peer): boolean {
    return this.isOpen(peer) && !this.#open.get(peer)?.spare;
  }

  /** Tells a member whose answer has begun whether the rest is wanted. */
  confirmOrDecline(peer: Peer): void {
    const open = this.#open.get(peer);
    if (open?.spare) open.spare = "declined";
    this.request(peer, { want: open?.spare ? "nothing" : "rest" });
  }

  /** Takes any member's answer again, because the preferred one has stalled. */
  preferNone(): void {
    this.takeDeclined();
    for (const open of this.#open.values()) open.spare = undefined;
  }

  /** Closes the comparisons whose answers were declined, and returns their members. */
  takeDeclined(): Peer[] {
    const declined = [...this.#open.keys()].filter((peer) => this.#open.get(peer)?.spare === "declined");
    for (const peer of declined) this.cancel(peer);
    return declined;
  }

  request({ member }: Peer, note: Note): void {
    const confirms = note.want === "updates";
    this.#channel.send(Kind.pull, emptyVector, member, { ...note, confirms, stores: confirms && this.#hooks.stores });
  }

  /** Sends the digest to one member, or to all. Those whose own digest differs ask for updates. */
  sendDigest(to: Peer | undefined, note?: Note): void {
    this.#sendBlocked(to);
    const has = this.#peers.counts(this.#replica.count);
    this.#channel.send(Kind.digest, this.#replica.summary.digest, to?.member, { ...note, has });
  }

  respond(peer: Peer, request: Note): void {
    if (request.want === "digest") {
      this.sendDigest(peer);
      return;
    }
    const { lacking, clients } = this.#replica.summary.answer(request);
    const update = this.#replica.encode(lacking, !!request.stores || !!peer.status?.stores) ?? emptyUpdate;
    const has = request.buckets ? undefined : this.#peers.counts(this.#replica.count);
    this.#sendBlocked(peer);
    if (request.confirms) this.#channel.expectConfirmations(peer.member);
    this.#channel.send(Kind.answer, update, peer.member, { clients, has, saves: this.#hooks.saves(update) });
    this.#hooks.answered(peer);
  }

  receiveDigest(peer: Peer, digest: Uint8Array, { has }: Note): void {
    const open = this.#open.get(peer);
    if (open?.awaits === "updates") {
      open.again = true;
      return;
    }
    const { summary } = this.#replica;
    const buckets = summary.differingBuckets(digest);
    if (buckets.length === 0) {
      this.#complete(peer, has, undefined);
      return;
    }
    this.#open.set(peer, { ...open, awaits: "updates", has });
    this.request(peer, { want: "updates", buckets, clients: summary.statesIn(buckets) });
  }

  receiveAnswer(peer: Peer, packet: Packet, { clients = [], has }: Note): void {
    const hasMore = clients.length > 0 && !this.#room.self.readOnly;
    const ranges = hasMore ? this.#replica.summary.remainder(clients, packet.payload) : undefined;
    const remainder = ranges && this.#replica.encode(ranges, peer.sharesLog);
    this.#hooks.apply(packet);
    this.#complete(peer, has ?? this.#open.get(peer)?.has, remainder);
  }

  #complete(peer: Peer, has: Counts | undefined, remainder: Uint8Array | undefined): void {
    const again = this.#open.get(peer)?.again;
    this.#open.delete(peer);
    if (has) this.#peers.cover(has);
    if (again) this.begin(peer);
    this.#hooks.completed(peer, remainder);
  }

  #sendBlocked(to: Peer | undefined): void {
    for (const update of blockedUpdates(this.#replica.doc)) this.#channel.send(Kind.update, update, to?.member, {});
  }
}
