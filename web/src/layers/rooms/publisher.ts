import { type Deferred, deferred } from "../../base/async.ts";
import type { HyrouteError } from "../../base/errors.ts";
import type { RoomStats } from "../../base/room-stats.ts";
import type { Port } from "../port.ts";
import { Sequence, sharedBytes } from "../sequence.ts";
import { sleep, slidingSleep, timeLeft } from "../waiting.ts";
import { Checkpoints } from "./checkpoints.ts";
import { Link } from "./link.ts";
import { type Delivery, type Recipient, type SavedLog, SendLog } from "./log.ts";
import type { Peer, Roster } from "./roster.ts";
import { pauseTime } from "./unordered-route.ts";
import type { Answer, Batch, Terms } from "./wire.ts";

// In bytes that no member has yet: beyond the first, senders wait; beyond the second, they are refused.
const sendWindow = 1 << 20;
const maxUnreached = 16 << 20;
// Recipients with nothing pending may use this much more. The sum stays below the size at which the log drops batches.
const reserve = 8 << 20;
// Under a rate limit, a packet for the node has about this part of a second's messages. The node takes a packet whole
// and counts it afterwards.
const packetsPerSecond = 4;
const yieldInterval = 1024;
// How long a member that leaves waits for acknowledgements that were kept back.
const confirmTime = 250;
// How long it waits for a sign that its own uplink is what delays large batches.
const backlogTime = 2000;
const node = 0;
const resolved = Promise.resolve();

export interface PublisherSettings {
  readonly directLimit: number;
}

export type SavedPublisher = [log: SavedLog, unreported: Recipient[], terms: Terms];

export interface PublisherHooks {
  /** Sends a packet to a member's ID, or to the node. Without a sequence, it has early copies. */
  transmit(sequence: Sequence | undefined, id: string | undefined, packet: Uint8Array): Promise<Answer>;
  /** Sends a packet one way to a member's ID. */
  post(sequence: Sequence, id: string, packet: Uint8Array, lazy: boolean): ReturnType<Port["send"]>;
  /** False if it cannot. */
  sendDatagrams(peer: Peer, batches: Batch[]): boolean;
  /** `direct` has changed, because the path of a link has. */
  changed(): void;
  /** A member or the node has acknowledged more. */
  progressed(): void;
  /** The member with this ID has not taken a packet in time. */
  silent(id: string): void;
}

/**
 * Gets a member's messages to the others: on a link to each of them, or on one link to the node. The relay counts a
 * packet as one message. So under a rate limit, messages go to the node unless all links are on direct paths.
 */
export class Publisher {
  direct = false;
  /** Carries the packets for the service that last welcomed the member. */
  toNode: Sequence;
  readonly #log: SendLog;
  readonly #checkpoints: Checkpoints;
  readonly #links = new Map<number, Link>();
  readonly #port: Port;
  readonly #roster: Roster;
  readonly #settings: PublisherSettings;
  readonly #hooks: PublisherHooks;
  #terms: Terms = {};
  // Under a rate limit, some link is on the relay.
  #relayed = false;
  #unpaced = 0;
  #scheduled = false;
  #awaitsPause = false;
  #windowOpen: Deferred<void> | undefined;
  // Callers of `settled`, by the last batch that they wait for.
  readonly #settling = new Map<number, Deferred<void>>();
  #acknowledged = 0;
  // Ends the wait of `confirm` if that is over.
  #checkConfirmed: (() => void) | undefined;
  // The node gets all batches, so that the member need not wait for the slowest recipient.
  #leaving = false;
  #suspended = false;
  #stopped: HyrouteError | undefined;

  constructor(port: Port, roster: Roster, settings: PublisherSettings, hooks: PublisherHooks) {
    this.#log = new SendLog(roster.sealer);
    this.#checkpoints = new Checkpoints(roster, this.#log);
    this.toNode = new Sequence(port);
    this.#port = port;
    this.#roster = roster;
    this.#settings = settings;
    this.#hooks = hooks;
  }

  /** How many messages some recipient may lack. */
  get pending(): number {
    return this.#log.messages;
  }

  /** The number of the latest batch, unless senders are waiting with more. */
  get last(): number | undefined {
    return this.#log.unreached <= sendWindow / 8 ? this.#log.last : undefined;
  }

  /** Senders wait, but an answer to one member need not: the window may be full only because that member is slow. */
  get mayOverrun(): boolean {
    return this.direct && !this.#mayGoOn && this.#log.unreached <= maxUnreached / 2;
  }

  /** Why `direct` is false. */
  get reason(): RoomStats["reason"] {
    if (this.#terms.readOnly) return "read-only";
    if (this.#terms.viaNode) return "messaging-rules";
    if (this.#roster.peers.size < this.#settings.directLimit) return this.#relayed ? "rate-limit" : undefined;
    return this.#port.self().direct ? "direct-limit" : "no-webrtc";
  }

  get #unconfirmed(): boolean {
    return [...this.#links.values()].some((link) => link.unconfirmed);
  }

  // A member that leaves has no time to keep to the limit.
  get #rate(): number | undefined {
    return this.#leaving ? undefined : this.#terms.rate;
  }

  get #mayGoOn(): boolean {
    const overRate = !this.direct && this.#log.unreachedMessages > (this.#rate ?? Infinity);
    return this.#log.unreached <= sendWindow && !overRate;
  }

  save(): SavedPublisher {
    return [this.#log.save(), this.#checkpoints.save(), this.#terms];
  }

  restore([log, unreported, terms]: SavedPublisher): void {
    this.#log.restore(log);
    this.#checkpoints.restore(unreported);
    this.setTerms(terms);
  }

  /** Takes effect with the next `reroute`. */
  setTerms({ readOnly, rate, viaNode }: Terms): void {
    const old = this.#terms;
    if (old.readOnly === readOnly && old.rate === rate && old.viaNode === viaNode) return;
    this.#terms = { readOnly, rate, viaNode };
    this.#log.maxMessages = Math.ceil((rate ?? Infinity) / packetsPerSecond);
    this.#startOver();
  }

  /** Whether a message must be refused. Messages to one stalled member must not block those to others. */
  isFull(to: number): boolean {
    const excess = this.#log.unreached - maxUnreached;
    return excess > 0 && ((to !== 0 && excess > reserve) || this.#log.hasUnreached(to));
  }

  /** Queues a message, and resolves when the sender may go on. */
  add({ to, key, unordered, serial }: Delivery, form: number, bytes: Uint8Array): Promise<void> {
    const { peers } = this.#roster;
    const view = this.#roster.viewFor(serial);
    if (to === 0) {
      this.#checkpoints.beforeBroadcast();
      this.#log.add({ view, to, key, unordered }, this.#log.everyone, form, bytes);
    } else {
      const peer = peers.get(to); // it may have left while the message was encoded
      const counts = this.#checkpoints.beforeSend(peer, key);
      this.#log.add({ view, to, key, counts, unordered }, peer?.history ?? { id: "", position: 0 }, form, bytes);
    }
    this.#schedule();
    // These never wait for the network, so a loop that awaits them would starve the event loop.
    if ((key || this.#links.size === 0) && ++this.#unpaced % yieldInterval === 0) return sleep(this.#port, 0);
    if (this.#mayGoOn) return resolved;
    this.#windowOpen ??= deferred();
    return this.#windowOpen.promise;
  }

  /** Adapts the links to the member list. A new link starts with the oldest batch; receivers drop what they have. */
  reroute(): void {
    if (this.#suspended) return;
    const { peers, number: sender } = this.#roster;
    const hasLinks = peers.size < this.#settings.directLimit && !this.#terms.readOnly && !this.#terms.viaNode;
    this.direct = hasLinks && !this.#relayed;
    const targets = new Set(hasLinks ? peers.keys() : []);
    if (this.#leaving || !this.direct) targets.add(node);
    for (const target of this.#links.keys()) if (!targets.delete(target)) this.#unlink(target);
    for (const target of targets) {
      const peer = peers.get(target);
      const id = peer?.member.id;
      const sequence = id ? new Sequence(this.#port) : this.toNode;
      const link = new Link({
        port: this.#port,
        log: this.#log,
        ends: { sender, target },
        transmit: (packet) => this.#hooks.transmit(sequence, id, packet),
        transmitEarly: (packet) => this.#hooks.transmit(undefined, id, packet),
        sendDatagrams: (batches) => !!peer && this.#hooks.sendDatagrams(peer, batches),
        post: (packet, lazy) => this.#hooks.post(sequence, id!, packet, lazy),
        changed: this.#schedule,
        expired: () => id && this.#hooks.silent(id),
      });
      this.#links.set(target, link);
      if (id && !this.#rate) link.greet();
    }
    this.#log.forget((to) => to !== 0 && !peers.has(to));
    this.#schedule();
  }

  /** Starts over with a node that has none of the batches, and with all members if this one has a new number. */
  restart(renumbered: boolean): void {
    this.toNode = new Sequence(this.#port); // packets for a service that has died never leave
    for (const target of renumbered ? this.#links.keys() : [node]) this.#unlink(target);
    this.reroute();
  }

  /** Applies the node's report of what members have. */
  progress(reached: number, settled: number): void {
    this.#log.reach(reached);
    this.#log.drop(settled);
    this.#schedule();
  }

  /** The member with this number has confirmed a datagram. */
  receipt(number: number): void {
    const link = this.#links.get(number);
    if (link) link.unordered.receiptAt = this.#port.now();
  }

  /** Resolves when the batches so far are with their recipients, or with the node after `flush`. It hurries nobody. */
  settled(): Promise<void> {
    const { empty, last } = this.#log;
    if (empty && !this.#stopped) return resolved;
    const done = this.#settling.get(last) ?? deferred();
    this.#settling.set(last, done);
    if (this.#stopped) done.reject(this.#stopped);
    else this.#schedule();
    return done.promise;
  }

  /**
   * Asks for the acknowledgements that members keep back, so that `flush` shows the node nothing that has arrived. It
   * also waits for batches that are crossing a slow uplink, which they would otherwise cross again.
   */
  confirm(): Promise<void> | undefined {
    const [port, log] = [this.#port, this.#log];
    const backlog = log.unreached > sharedBytes || timeLeft(port, -Infinity, 0) > 0;
    const uploading = this.direct && !log.empty && backlog;
    if (!uploading && !this.#unconfirmed) return undefined;
    for (const link of this.#links.values()) link.hurry();
    const confirmed = deferred();
    this.#checkConfirmed = () => {
      if (log.empty || !(uploading ? this.direct : this.#unconfirmed)) confirmed.resolve();
    };
    return slidingSleep(port, uploading ? backlogTime : confirmTime, confirmed.promise);
  }

  /** Also sends the batches to the node, which delivers them before the leave event. Returns `settled`. */
  flush(): Promise<void> {
    if (!this.#log.empty && !this.#leaving) {
      if (this.#rate && this.#links.get(node)?.settled !== this.#log.last) this.#startOver();
      this.#leaving = true;
      this.reroute();
    }
    this.#pump();
    return this.settled();
  }

  /**
   * Sends nothing more until `resume`, for a member that has left and may return. If the others have all its messages,
   * they forget its position, and would take a tombstone for a gap.
   */
  suspend(): void {
    if (this.#log.empty) this.#log.tombstones.clear();
    this.#suspended = true;
    this.#leaving = false;
    this.#startOver();
  }

  /** Takes effect with the next `reroute`. */
  resume(): void {
    this.#suspended = !!this.#stopped;
  }

  stop(error: HyrouteError): void {
    this.#stopped = error;
    this.suspend();
    this.#log.drop(this.#log.last);
    this.#windowOpen?.reject(error);
    this.#checkConfirmed?.();
    for (const done of this.#settling.values()) done.reject(error);
  }

  // Drops all links, and with them their pauses and what they know of paths.
  #startOver(): void {
    for (const target of this.#links.keys()) this.#unlink(target);
    this.#relayed = false;
  }

  // Switches between the links and the node when a link has changed its path under a rate limit.
  #followPaths(): void {
    const relayed =
      !!this.#rate && [...this.#links].some(([target, { path }]) => target !== node && path && path !== "direct");
    if (relayed === this.#relayed) return;
    this.#relayed = relayed;
    this.reroute();
    this.#hooks.changed();
  }

  // Makes the unordered values due that nothing supersedes within `pauseTime`.
  #awaitPause(): void {
    const { last, due } = this.#log;
    if (this.#awaitsPause || due === last) return;
    this.#awaitsPause = true;
    this.#port.after(pauseTime, () => {
      this.#awaitsPause = false;
      this.#log.due = Math.max(this.#log.due, last);
      this.#schedule();
    });
  }

  #unlink(target: number): void {
    this.#links.get(target)?.close();
    this.#links.delete(target);
  }

  readonly #schedule = (): void => {
    if (this.#scheduled) return;
    this.#scheduled = true;
    void resolved.then(this.#pump);
  };

  readonly #pump = (): void => {
    const log = this.#log;
    this.#scheduled = false;
    if (this.#suspended) return;
    this.#followPaths();
    this.#awaitPause();
    let settled = log.last;
    for (const [target, link] of this.#links) {
      if (target === node) {
        link.pump(this.#rate && log.maxMessages, this.#leaving);
        continue;
      }
      if (!this.#rate || (link.path === "direct" && !this.#relayed)) link.pump();
      else link.probe();
      log.reach(link.acknowledged);
      settled = Math.min(settled, link.settled);
    }
    if (this.direct && settled > log.dropped) log.drop(settled);
    this.#checkConfirmed?.();
    const withNode = (this.#leaving && this.#links.get(node)?.settled) || 0;
    const delivered = log.empty ? log.last : Math.max(log.dropped, withNode);
    for (const [last, done] of this.#settling) {
      if (last > delivered) break;
      this.#settling.delete(last);
      done.resolve();
    }
    if (log.reached + delivered > this.#acknowledged) this.#hooks.progressed();
    this.#acknowledged = log.reached + delivered;
    if (withNode === log.last || this.#mayGoOn) {
      this.#windowOpen?.resolve();
      this.#windowOpen = undefined;
    }
  };
}
