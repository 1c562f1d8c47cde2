import { type Bytes, hex } from "../../base/bytes.ts";
import type { OutgoingFrame } from "../frame-buffers.ts";
import type { SendKey } from "./frame-writer.ts";

const maxPeers = 16_384;
// Each reconnect of a peer adds a key.
const keysPerHandle = 4;
// A peer that returns after it was dropped costs a lookup and a new send key.
const maxDeparted = 256;
const maxHeldBytes = 4 * 1024 * 1024;

export interface HeldFrame extends OutgoingFrame {
  readonly handle: number;
}

/** What is known of another runtime's keys. */
export class Peer {
  readonly url: string;
  /** A signed prekey from the node, which is verified when a frame first needs it. */
  unverified: string | undefined;
  /** It is known to have no prekey. */
  plain = false;
  sendKey: SendKey | undefined;
  /** The ID of its key that last opened a frame. */
  confirmed = 0;
  /** Something has needed it since the last `dropUnused`. */
  used = true;
  /** How many verifications and derivations are under way. Frames wait for them. */
  tasks = 0;
  held: HeldFrame[] = [];
  /** Frames were dropped, and the core has yet to hear of it. */
  lostFrames = false;
  askedAt = -Infinity;
  offeredAt = -Infinity;
  readonly #table: PeerTable;
  // These two are stored, so each change is reported to the table.
  #prekey: Bytes | undefined;
  #gone = false;

  constructor(url: string, table: PeerTable) {
    this.url = url;
    this.#table = table;
  }

  /** Its verified prekey. */
  get prekey(): Bytes | undefined {
    return this.#prekey;
  }

  /** The node has reported that it left. */
  get gone(): boolean {
    return this.#gone;
  }

  set gone(gone: boolean) {
    if (gone !== this.#gone) this.#table.changed?.add(this.url);
    this.#gone = gone;
  }

  /** Whether frames or tasks depend on this entry. */
  get busy(): boolean {
    return this.held.length > 0 || this.tasks > 0;
  }

  hasPrekey(prekey: Bytes | undefined): boolean {
    return !!prekey && !!this.prekey && hex(prekey) === hex(this.prekey);
  }

  setPrekey(prekey: Bytes | undefined): void {
    if (!this.hasPrekey(prekey)) this.sendKey = undefined;
    this.#table.changed?.add(this.url);
    this.#prekey = prekey;
    this.unverified = undefined;
    this.gone = false;
  }
}

/** The peers at one node, and the frames that wait for their keys. Both are limited. */
export class PeerTable {
  /** If set, collects the URLs of the peers that were dropped, have left or returned, or were given a prekey. */
  changed: Set<string> | undefined;
  readonly #peers = new Map<string, Peer>();
  // The latest peers that have left, oldest first. Some may be back.
  readonly #departed = new Set<string>();
  #heldBytes = 0;
  #raisedLimit = 0;

  /** Replaces the limits on the peers, and on the keys that they derive from one prekey, if it is higher. */
  get raisedLimit(): number {
    return this.#raisedLimit;
  }

  /** Raises the limits for a runtime that has so many handles, as a backend has one for each client. */
  fitHandles(count: number): void {
    this.#raisedLimit = Math.max(this.#raisedLimit, keysPerHandle * count);
  }

  find(url: string): Peer | undefined {
    return this.#peers.get(url);
  }

  /** Finds or adds a peer. */
  get(url: string): Peer {
    let peer = this.#peers.get(url);
    if (peer) {
      peer.used = true;
      return peer;
    }
    if (this.#peers.size >= Math.max(maxPeers, this.#raisedLimit)) this.#evict();
    peer = new Peer(url, this);
    this.#peers.set(url, peer);
    return peer;
  }

  list(): Peer[] {
    return [...this.#peers.values()];
  }

  /** Notes that a peer has left, and drops the one that left longest ago. */
  depart(peer: Peer): void {
    peer.gone = true;
    this.#departed.delete(peer.url);
    this.#departed.add(peer.url);
    if (this.#departed.size <= maxDeparted) return;
    const url = this.#departed.values().next().value!;
    const oldest = this.#peers.get(url);
    this.#departed.delete(url);
    if (oldest?.gone && !oldest.busy) this.#drop(oldest);
  }

  /**
   * Drops the peers that nothing has needed since the previous call, such as former members of a room. Those that are
   * `watched` stay until the node reports their departure.
   */
  dropUnused(watched: ReadonlySet<string>): void {
    for (const peer of this.#peers.values()) {
      const present = watched.has(peer.url) && !peer.gone;
      if (!peer.used && !peer.busy && !present) this.#drop(peer);
      peer.used = false;
    }
  }

  /** Keeps a copy of a frame, if there is room. */
  hold(peer: Peer, handle: number, { head, size, fill }: OutgoingFrame): void {
    peer.lostFrames ||= this.#heldBytes + head.length + size > maxHeldBytes;
    if (peer.lostFrames) return;
    const body = new Uint8Array(size);
    fill(body, 0);
    this.#heldBytes += head.length + size;
    peer.held.push({ handle, head: head.slice(), size, fill: (to, at) => to.set(body, at) });
  }

  /** Removes a peer's held frames and returns them. */
  takeHeld(peer: Peer): HeldFrame[] {
    for (const { head, size } of peer.held) this.#heldBytes -= head.length + size;
    return peer.held.splice(0);
  }

  #drop({ url }: Peer): void {
    this.#peers.delete(url);
    this.changed?.add(url);
  }

  #evict(): void {
    for (const peer of this.#peers.values()) {
      if (peer.busy) continue;
      this.#drop(peer);
      return;
    }
  }
}
