import type { Bytes } from "../base/bytes.ts";
import { after, now } from "../base/clock.ts";
import type { Warning } from "../base/errors.ts";
import type { Payload, Source } from "../base/held.ts";
import { readIceServers } from "./ice-servers.ts";
import type { Identity } from "../base/identity.ts";
import type { Event, Status } from "../base/lines.ts";
import { ParallelLimits } from "./parallel/limits.ts";
import { ParallelConnections } from "./parallel/parallel-connections.ts";
import type { PeerStub } from "./peer-stub.ts";
import { Permits, type PermitsOptions } from "./permits.ts";
import { Signalling } from "./signalling.ts";
import { AttemptLog } from "./attempt-log.ts";
import type { DirectFailure } from "./direct-failure.ts";

const maxFailures = 256;
// The node that names the ICE servers may be down while another one signals, so only so many offers wait for it.
const offersThatWait = 2;
// A connection takes a browser several ms to make, so a room's dials begin this many ms apart, with messages between.
const dialSpacing = 15;
// In a room both ends dial, and the offer of the lower URL wins. The other end waits this long for it.
const waitForOffer = 300;

/** What peer stubs need of their owner. */
export interface PeersOptions {
  runtime: string;
  identity: Identity;
  RTCPeerConnection: typeof RTCPeerConnection | undefined;
  iceServers: RTCIceServer[] | undefined;
  ice: RTCIceTransportPolicy | undefined;
  connectionsPerPeer: number;
  /** The servers that the own node names now. */
  named(): unknown[];
  /** The own node has accepted this connection, and so named its servers. */
  accepted(): boolean;
  push(event: Event, payload?: Bytes): void;
  /** Takes a message of a peer's unreliable channel. */
  datagram?(peer: string, message: Bytes): void;
  /** Send this to the node that reaches the peer. */
  send(peer: string, text: string): void;
  /** The nodes that confirm the peers' permissions. */
  nodes: Omit<PermitsOptions, "revoke">;
  warn(warning: Warning): void;
}

interface Peer {
  stub: PeerStub;
  /** Sends on `stub`, and on further connections for bulk data. */
  connections: ParallelConnections;
  peer: string;
  /** From the peer's offer or answer, and then from its permits. */
  source: Source;
  attempt: number;
  /** A signed goodbye, for when the page has no time to sign one. */
  bye: string | undefined;
  log: AttemptLog;
  /** Offers that were put off, for the node's ICE servers or for their turn; undefined once the attempt has begun. */
  putOff?: number | undefined;
  /** Set while the dial waits for its turn. */
  cancelWait?: (() => void) | undefined;
  /** The latest that the stub has reported. */
  status?: Status;
  /** Of this attempt. */
  failure?: DirectFailure | undefined;
}

/** All peer stubs of a runtime, and what they tell each other's peers. */
export class Peers {
  readonly signalling: Signalling;
  readonly permits: Permits;
  /** By peer: why the last attempt failed, if none has succeeded since. */
  readonly failures = new Map<string, DirectFailure>();
  readonly #options: PeersOptions;
  readonly #peers = new Map<number, Peer>();
  readonly #parallelLimits: ParallelLimits;
  #partings: Promise<unknown> | undefined;
  #nextDial = 0;

  constructor(options: PeersOptions) {
    this.#options = options;
    this.#parallelLimits = new ParallelLimits(options.connectionsPerPeer, this.#peers);
    const { identity, runtime, push, send, warn } = options;
    this.permits = new Permits({ ...options.nodes, revoke: (peer) => void this.revoke(peer) });
    this.signalling = new Signalling(identity, runtime, {
      send, warn,
      push: (event) => {
        const entry = event.verb === "signal-received" && event.kind === "refuse" && this.#find(event.peer, event.attempt);
        if (entry) entry.log.refused = true;
        push(event);
      },
      describe: (...signal) => this.#describe(...signal),
    });
  }

  /** The peer of a stub. */
  peer(stub: number): string | undefined {
    return this.#peers.get(stub)?.peer;
  }

  /** Why a stub has failed, if that is known. */
  failure(stub: number): DirectFailure | undefined {
    return this.#peers.get(stub)?.failure;
  }

  /** Makes a stub and a connection, and sends the offer. A stub that is there sends it again. */
  dial(number: number, peer: string, attempt: number): void {
    const there = this.#peers.get(number);
    if (there && !there.putOff) return there.stub.repeat();
    const entry = there ?? this.#make(number, peer, attempt);
    entry.putOff = (entry.putOff ?? 0) + 1;
    // A connection that begins without servers cannot cross a NAT.
    if (this.#options.iceServers || this.#options.accepted() || entry.putOff > offersThatWait) this.#schedule(entry);
  }

  /** The own node has named its ICE servers. */
  serversNamed(): void {
    for (const entry of this.#peers.values()) if (entry.putOff) this.#schedule(entry);
  }

  /** Sends a signal of the core. An offer that never left needs no goodbye. */
  signal(peer: string, kind: string, attempt: number, value: string): void {
    if (kind !== "bye" || !this.#find(peer, attempt)?.putOff) this.signalling.send(peer, kind, attempt, value);
  }

  /** Makes a stub and a connection, and answers the offer that came with this attempt. A stub that is there sends its answer again. */
  answer(number: number, peer: string, attempt: number): void {
    const early = this.signalling.takeEarly(peer, attempt);
    const there = this.#peers.get(number);
    if (there) return there.stub.repeat();
    const entry = this.#make(number, peer, attempt, early.sender);
    const { stub, log } = entry;
    log.received([early.offer, ...early.candidates].join("\n"));
    entry.connections.described(early.offer);
    stub.answer(early.offer);
    for (const candidate of early.candidates) stub.signalled("candidate", candidate);
    this.#signBye(entry);
  }

  /** As PeerStub's. */
  restart(stub: number, generation: number): void {
    this.#peers.get(stub)?.stub.restart(generation);
  }

  /** Sends one session frame. */
  send(stub: number, frame: Bytes): void {
    this.#peers.get(stub)?.connections.send(frame);
  }

  /** The stub of the live connection to a peer. */
  liveStub(peer: string): PeerStub | undefined {
    for (const entry of this.#peers.values()) if (entry.peer === peer && entry.status === "live") return entry.stub;
    return undefined;
  }

  /** The page goes: peers should not wait to find out. */
  hide(): void {
    for (const { stub, peer, bye } of this.#peers.values()) {
      if (bye) this.#options.send(peer, bye);
      stub.fail("page-hidden");
    }
  }

  /** The peer's login ended. Its traffic falls back to the relay, where the node checks it. */
  async revoke(runtime: string): Promise<void> {
    await this.signalling.taken(); // an earlier offer may still be in verification
    await new Promise((resolve) => setTimeout(resolve)); // and the core has yet to answer it
    for (const { stub, peer } of this.#peers.values()) if (peer === runtime) stub.fail("revoked");
  }

  /** What the connections say of themselves. */
  stats(): Promise<[string, RTCStatsReport | undefined][]> {
    return Promise.all([...this.#peers.values()].map(async ({ peer, stub }): Promise<[string, RTCStatsReport | undefined]> => [peer, await stub.stats()]));
  }

  /** What one connection says of itself, unless it has closed meanwhile. */
  async statsOf(stub: number): Promise<RTCStatsReport | undefined> {
    return this.#peers.get(stub)?.stub.stats().catch(() => undefined);
  }

  /** Closes a stub. */
  close(number: number): void {
    const entry = this.#peers.get(number);
    // These events are for the application. The core has given the stub up already.
    if (entry?.status === "live") {
      this.#options.push({ verb: "stub-changed", stub: number, status: "disconnected", reason: "closed" });
    } else if (entry && this.#conclude(entry)) {
      const reason = entry.log.refused ? "refused" : "timed-out";
      this.#options.push({ verb: "stub-changed", stub: number, status: "failed", reason });
    }
    entry?.cancelWait?.();
    if (entry) this.permits.closed(number, entry.peer);
    const parting = entry?.connections.close();
    this.#peers.delete(number);
    if (parting) this.#partings = Promise.all([this.#partings, parting]).then(() => undefined); // results would nest for ever
  }

  /** Closes all stubs. Resolves when those that were ever closed are gone. */
  async closeAll(): Promise<void> {
    for (const number of [...this.#peers.keys()]) this.close(number);
    await this.#partings;
  }

  #make(number: number, peer: string, attempt: number, sender?: Source): Peer {
    const log = new AttemptLog();
    const { RTCPeerConnection, push, warn } = this.#options;
    const connections = new ParallelConnections({
      RTCPeerConnection: RTCPeerConnection!,
      configuration: () => this.#configuration(),
      stub: number,
      push: (event, payload?: Payload) => {
        if (payload) payload.source = entry.source;
        if (event.verb === "stub-changed") this.#changed(entry, event.status, event.reason);
        if (event.verb === "stub-changed" && event.status === "live") this.permits.opened(number, peer, entry);
        if (event.verb === "stub-changed" && event.status === "disconnected") this.permits.closed(number, peer);
        push(event, payload);
        if (event.verb === "stub-changed" && (event.status === "failed" || event.status === "disconnected")) this.#peers.delete(number);
      },
      signal: (kind, value) => {
        if (kind !== "extra") log.sent(value);
        this.signalling.send(peer, kind, attempt, value);
      },
      datagram: (message) => this.#options.datagram?.(peer, message),
      pathFound: () => (log.pathFound = true),
      warn,
    }, this.#parallelLimits);
    const entry: Peer = { stub: connections.first, connections, peer, source: { ...sender, peer }, attempt, bye: undefined, log };
    this.#peers.set(number, entry);
    return entry;
  }

  #signBye(entry: Peer): void {
    this.signalling.sign(entry.peer, "bye", entry.attempt, "").then(
      (text) => (entry.bye = text),
      () => undefined,
    );
  }

  // A runtime's only connection never waits, and none waits beyond the core's first repeat.
  #schedule(entry: Peer): void {
    if (this.#peers.size === 1 || entry.putOff! > 1) return this.#begin(entry);
    let delay = waitForOffer;
    if (this.#options.runtime < entry.peer) {
      const time = now();
      delay = Math.max(0, this.#nextDial - time);
      this.#nextDial = time + delay + dialSpacing;
    }
    if (delay === 0) this.#begin(entry);
    else entry.cancelWait ??= after(delay, () => this.#begin(entry));
  }

  #begin(entry: Peer): void {
    entry.cancelWait?.();
    entry.putOff = entry.cancelWait = undefined;
    entry.stub.dial();
    this.#signBye(entry);
  }

  #configuration(): RTCConfiguration {
    const { iceServers, named, ice } = this.#options;
    return { iceServers: iceServers ?? readIceServers(named()), iceTransportPolicy: ice };
  }

  #changed(entry: Peer, status: Status, reason: string | undefined): void {
    entry.status = status;
    if (status === "live") this.failures.delete(entry.peer);
    if (reason === "ice-failed") {
      entry.log.exhausted();
      this.#conclude(entry);
    } else if (status !== "in-progress") entry.log.discard();
  }

  #conclude(entry: Peer): DirectFailure | undefined {
    entry.failure = entry.log.end(this.#configuration());
    if (entry.failure) this.failures.set(entry.peer, entry.failure);
    if (this.failures.size > maxFailures) this.failures.delete(this.failures.keys().next().value!);
    return entry.failure;
  }

  #find(peer: string, attempt: number): Peer | undefined {
    for (const entry of this.#peers.values()) if (entry.peer === peer && entry.attempt === attempt) return entry;
    return undefined;
  }

  #describe(peer: string, attempt: number, kind: string, value: string, sender?: Source): boolean {
    const entry = this.#find(peer, attempt);
    if (!entry) return false;
    if (kind === "extra") {
      entry.connections.extras.signalled(value);
      return true;
    }
    if (kind === "answer") {
      entry.source = { ...sender, peer };
      entry.connections.described(value);
    }
    entry.log.received(value);
    entry.stub.signalled(kind, value);
    return true;
  }
}
