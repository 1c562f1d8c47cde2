import { domainOf } from "../base/address.ts";
import type { Bytes } from "../base/bytes.ts";
import type { Warning } from "../base/errors.ts";
import type { Payload } from "../base/held.ts";
import type { Json } from "../base/json.ts";
import type { Effect, Event, Path } from "../base/lines.ts";
import type { Acceptance } from "./connection-errors.ts";
import { readNotification } from "./node-messages.ts";
import { NodeStub, type NodeStubOptions } from "./node-stub.ts";
import type { Opening } from "./opening.ts";
import { prepare } from "./peer.ts";
import { Peers } from "./peers.ts";
import type { Relay } from "./relay.ts";
import { assemble, FrameBuffers } from "./frame-buffers.ts";

/** Hears what the nodes say of this runtime and its addresses. */
interface Readiness {
  nodeChanged(domain: string, state: Acceptance): void;
  announce(addresses: string[]): (answer: Json) => void;
  withdraw(addresses: string[]): void;
}

/** What the carriers need. */
export interface CarrierOptions extends Omit<Opening, "keys" | "greeted"> {
  /** The stub of the own domain: it connects while the module still loads. */
  first: FirstStub;
  readiness: Readiness;
  listensAt(address: string): boolean;
  /** The WebSocket URL of a domain's Message Node. */
  nodeUrl(domain: string): string;
  WebSocket: typeof WebSocket;
  RTCPeerConnection: typeof RTCPeerConnection | undefined;
  iceServers: RTCIceServer[] | undefined;
  ice: RTCIceTransportPolicy | undefined;
  connectionsPerPeer: number;
  push(event: Event, payload?: Bytes): void;
  /** A JSON message that is neither answer, notification nor signal. */
  received(json: Json, stub: number): void;
  /** Takes a message of a peer's unreliable channel. */
  datagram?(peer: string, message: Bytes): void;
  /** Puts slices of posted messages, which leave on that path, one behind the other. `parts`: message, offset and length of each. */
  fill(parts: readonly number[], path: Path, to: Bytes, at: number): void;
  warn(warning: Warning): void;
}

/** A node stub that was made before the machine asked for it: what it reports is kept until it is given a number. */
export class FirstStub {
  readonly stub: NodeStub;
  #iceServers: unknown[] = [];
  #opened: ((iceServers: unknown[]) => void) | undefined;
  #told: { make: (stub: number) => Event; payload: Bytes | undefined }[] = [];
  #push: ((make: (stub: number) => Event, payload?: Bytes) => void) | undefined;
  #received: ((json: Json) => void) | undefined;
  #early: Json[] = [];
  observer: Pick<NodeStubOptions, "accepted" | "revoked" | "permitted"> | undefined;

  constructor(options: Pick<NodeStubOptions, "url" | "WebSocket" | "opening" | "warn" | "token" | "owner">) {
    this.stub = new NodeStub({
      ...options,
      home: true,
      accepted: (state) => this.observer?.accepted(state),
      revoked: (peer) => this.observer?.revoked?.(peer),
      permitted: (body) => this.observer?.permitted?.(body),
      push: (make, payload) => (this.#push ? this.#push(make, payload) : void this.#told.push({ make, payload })),
      received: (json) => (this.#received ? this.#received(json) : void this.#early.push(json)),
      opened: (iceServers) => (this.#opened ?? ((list) => (this.#iceServers = list)))(iceServers),
    });
  }

  /** Reports all that happened so far, and from then on what happens. */
  attach({ push, received, opened }: Pick<NodeStubOptions, "push" | "opened"> & { received: (json: Json) => void }): void {
    this.#push = push;
    this.#received = received;
    this.#opened = opened;
    opened(this.#iceServers);
    for (const { make, payload } of this.#told.splice(0)) push(make, payload);
    for (const json of this.#early.splice(0)) received(json);
  }
}

interface Node {
  stub: NodeStub;
  domain: string;
  /** Set once it is to be closed: it still takes what is being signed, and reports nothing. */
  closing?: Promise<void>;
}

/** The effects that carriers carry out. */
export type CarrierEffect = Extract<
  Effect,
  {
    verb:
      | "deploy-node-stub" | "connect-stub" | "close-stub" | "subscribe" | "unsubscribe" | "register-endpoint" | "refresh-endpoint"
      | "unregister-endpoint" | "query-registry" | "name-handle" | "signal" | "dial-peer" | "answer-peer" | "restart-peer";
  }
>;

/** All stubs of a runtime. */
export class Carriers {
  readonly #options: CarrierOptions;
  readonly #nodes = new Map<number, Node>();
  #peers: Peers | undefined; // once there was something for them
  #first: FirstStub | undefined;
  #iceServers: unknown[] = [];
  #frames = 0;
  // The endpoints that `readiness` knows by a subscription, each with its stub.
  readonly #subscribed = new Map<string, number>();
  readonly #directBuffers: FrameBuffers;

  constructor(options: CarrierOptions) {
    this.#options = options;
    const { first, readiness, domain } = options;
    this.#first = first;
    this.#directBuffers = new FrameBuffers(options.RTCPeerConnection, globalThis.RTCDataChannel?.prototype.send);
    readiness.nodeChanged(domain, first.stub.acceptance);
    first.observer = {
      accepted: (state) => {
        readiness.nodeChanged(domain, state);
        if (state === true) this.#peers?.serversNamed();
      },
      revoked: (peer) => options.RTCPeerConnection && void this.#direct.revoke(peer),
      permitted: (body) => this.#peers?.permits.confirmed(domain, body),
    };
  }

  /** Direct connections are enabled, but have no STUN or TURN server. */
  get lacksIceServers(): boolean {
    const { RTCPeerConnection, iceServers = this.#iceServers, first } = this.#options;
    return !!RTCPeerConnection && first.stub.acceptance === true && iceServers.length === 0;
  }

  /** The direct connections, once there has been one. */
  get peers(): Peers | undefined {
    return this.#peers;
  }

  /** The relay of the runtime's own node. */
  get homeRelay(): Relay | undefined {
    return this.#options.first.stub.relay;
  }

  /** The Message Node stub of that number, for plain JSON. */
  node(stub: number): NodeStub | undefined {
    return this.#nodes.get(stub)?.stub;
  }

  /** The domain of a node stub. */
  domain(stub: number): string | undefined {
    return this.#nodes.get(stub)?.domain;
  }

  /** The peer of a peer stub. */
  peer(stub: number): string | undefined {
    return this.#peers?.peer(stub);
  }

  /** Sends one session frame. `parts` as for fill. */
  transmit(stub: number, handle: number, pad: number, head: Bytes, parts: readonly number[]): void {
    let size = pad;
    for (let i = 2; i < parts.length; i += 3) size += parts[i]!;
    const fill = (to: Bytes, at: number): void => {
      to.fill(0, at, at + pad);
      if (parts.length > 0) this.#options.fill(parts, handle > 0 ? "relay" : "direct", to, at + pad);
    };
    if (handle > 0) this.node(stub)?.transmit(handle, { head, size, fill }, parts.length > 0);
    else this.#peers?.send(stub, assemble(this.#directBuffers, [], { head, size, fill }));
  }

  perform(effect: CarrierEffect): void {
    const { readiness } = this.#options;
    switch (effect.verb) {
      case "deploy-node-stub":
        return this.#deploy(effect.stub, effect.domain);
      case "connect-stub":
        return this.#nodes.get(effect.stub)?.stub.connect();
      case "close-stub":
        return this.#close(effect.stub);
      case "subscribe": {
        // The core also subscribes to the registrations of its peers, which are not endpoints.
        const own = effect.addresses.filter((address) => this.#options.listensAt(address));
        for (const address of own) this.#subscribed.set(address, effect.stub);
        return this.node(effect.stub)?.askSubscriptions(effect.job, effect.verb, effect.addresses, readiness.announce(own));
      }
      case "unsubscribe":
        this.#withdraw(effect.addresses);
        return this.node(effect.stub)?.askSubscriptions(effect.job, effect.verb, effect.addresses);
      case "register-endpoint": {
        const value = { url: effect.address, runtime: this.#options.runtime, status: "live", expires: effect.expires, sessions: 1 };
        return this.node(effect.stub)?.askRegistry(effect.job, "create", { value }, readiness.announce([effect.address]));
      }
      case "refresh-endpoint":
        return this.node(effect.stub)?.askRegistry(effect.job, "update", { resource: effect.address, method: "refresh" }, readiness.announce([effect.address]));
      case "unregister-endpoint":
        readiness.withdraw([effect.address]);
        return this.node(effect.stub)?.askRegistry(effect.job, "delete", { resource: effect.address });
      case "query-registry":
        return this.node(effect.stub)?.ask(effect.job, "read", effect.registry, { resource: effect.resource });
      case "name-handle":
        return this.node(effect.stub)?.name(effect.handle, effect.runtime);
      case "signal":
        return this.#direct.signal(effect.peer, effect.kind, effect.attempt, effect.kind === "list" ? JSON.stringify(effect.addresses) : "");
      case "dial-peer":
        return this.#direct.dial(effect.stub, effect.peer, effect.attempt);
      case "answer-peer":
        return this.#direct.answer(effect.stub, effect.peer, effect.attempt);
      case "restart-peer":
        return this.#peers?.restart(effect.stub, effect.generation);
    }
  }

  /** Tests the sockets to all nodes at once. */
  probeNodes(): void {
    for (const node of this.#nodes.values()) node.stub.probe();
  }

  /** The page goes out of sight for good, or is put away: peers should not wait to find out. Everything here happens at once. */
  hide(): void {
    for (const node of this.#nodes.values()) node.stub.relay?.hide?.();
    this.#peers?.hide();
  }

  /** What the peer connections say of themselves. */
  async peerStats(): Promise<[string, RTCStatsReport | undefined][]> {
    return this.#peers?.stats() ?? [];
  }

  /** Closes all stubs. */
  async close(): Promise<void> {
    for (const number of [...this.#nodes.keys()]) this.#close(number);
    await Promise.all([this.#peers?.closeAll(), ...[...this.#nodes.values()].map((node) => node.closing)]);
    await this.#first?.stub.close();
  }

  #deploy(number: number, domain: string): void {
    const { runtime, identity, privacy, WebSocket, warn, readiness } = this.#options;
    const own = domain === this.#options.domain;
    const hooks = {
      push: (make: (stub: number) => Event, payload?: Bytes) => {
        if (this.#nodes.get(number)?.closing !== undefined) return;
        const event = make(number);
        if (event.verb === "stub-changed") this.#peers?.permits.nodeChanged(domain, event.status === "live");
        if (event.verb === "stub-changed" && event.status === "live" && !event.resumed) this.#withdrawClosed(number);
        this.#push(event, payload);
      },
      received: (json: Json) => {
        // The core subscribes to notifications for its own lookups, and has had this one.
        if (readNotification(json) && !this.#options.listensAt(json.to)) return;
        if (json.to === `${runtime}/p2p`) this.#direct.signalling.receive(json);
        else this.#options.received(json, number);
      },
      // Servers that learn a page's addresses are for its own node to name.
      opened: (iceServers: unknown[]) => {
        if (own) this.#iceServers = iceServers;
      },
    };
    const first = own ? this.#first : undefined;
    if (first) {
      this.#first = undefined;
      const node: Node = { stub: first.stub, domain };
      this.#nodes.set(number, node);
      first.attach(hooks);
      // Whoever only waits for others has time for it now.
      setTimeout(() => {
        if (this.#options.RTCPeerConnection && !node.closing) prepare();
      });
      return;
    }
    const url = this.#options.nodeUrl(domain);
    const stub = new NodeStub({
      url, WebSocket, opening: Promise.resolve({ domain, runtime, identity, privacy }), warn, ...hooks,
      accepted: (state) => readiness.nodeChanged(domain, state),
      // The node of another domain may revoke only the runtimes of that domain.
      revoked: (peer) => domainOf(peer) === domain && void this.#peers?.revoke(peer),
      permitted: (body) => this.#peers?.permits.confirmed(domain, body),
    });
    this.#nodes.set(number, { stub, domain });
    stub.connect();
  }

  #withdraw(addresses: string[]): void {
    for (const address of addresses) this.#subscribed.delete(address);
    this.#options.readiness.withdraw(addresses);
  }

  // The node has lost all subscriptions, so the core does not cancel those of endpoints that closed meanwhile.
  #withdrawClosed(stub: number): void {
    for (const [address, owner] of this.#subscribed) {
      if (owner === stub && !this.#options.listensAt(address)) this.#withdraw([address]);
    }
  }

  #push(event: Event, payload?: Payload): void {
    if (event.verb === "frame-received") {
      event.frame = ++this.#frames;
      event.user = payload?.source?.user;
      event.internal = payload?.source?.inNode;
    }
    this.#options.push(event, payload);
  }

  #close(number: number): void {
    const node = this.#nodes.get(number);
    if (!node) return this.#peers?.close(number);
    this.#peers?.permits.nodeChanged(node.domain, false);
    node.closing ??= Promise.resolve().then(() => this.#peers?.signalling.drained()).then(() => node.stub.close()).then(() => void this.#nodes.delete(number));
  }

  // A peer is reached by the node of its domain; where that has no stub, by our own.
  #nodeFor(peer: string): NodeStub | undefined {
    return this.#nodeOf(domainOf(peer)) ?? this.#nodeOf(this.#options.domain);
  }

  #nodeOf(domain: string): NodeStub | undefined {
    for (const node of this.#nodes.values()) if (node.domain === domain) return node.stub;
    return undefined;
  }

  /** As Port's. */
  sendDatagrams(peer: string, datagrams: Bytes[]): boolean {
    return !!this.#peers?.liveStub(peer)?.sendDatagrams(datagrams);
  }

  get #direct(): Peers {
    const { runtime, identity, RTCPeerConnection, iceServers, ice, connectionsPerPeer, warn } = this.#options;
    return (this.#peers ??= new Peers({
      runtime, identity, RTCPeerConnection, iceServers, ice, connectionsPerPeer, warn,
      datagram: this.#options.datagram,
      named: () => this.#iceServers,
      accepted: () => this.#options.first.stub.acceptance === true,
      push: (event, payload) => this.#push(event, payload),
      send: (peer, text) => this.#nodeFor(peer)?.sendText(text),
      nodes: {
        domain: this.#options.domain,
        hasNode: (domain) => !!this.#nodeOf(domain),
        send: (domain, type, body) => !!this.#nodeOf(domain)?.watchPeer(type, body),
      },
    }));
  }
}
