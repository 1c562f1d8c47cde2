import type { Bytes } from "../../base/bytes.ts";
import { pairInUse } from "../pair-in-use.ts";
import { PeerStub, type PeerStubOptions } from "../peer-stub.ts";
import { maxThroughTurn, type ParallelLimits } from "./limits.ts";
import type { SendWindow } from "./scheduler.ts";

// p2p has the same values. Times are in ms.
const maxQueueing = 20; // how much longer than the first connection's the round trip of a new one may always be
const minRoundTrip = 10; // on a shorter path, one connection is limited by the processors and not by the distance
/** An extra connection that has brought no message for this long is closed. */
export const unusedAfter = 6000;
// The rate limit on a peer's offers. A browser allows a page only so many connections, closed ones included, until it
// has collected them.
const answersAtOnce = 32;
const answerInterval = 1000;

/** A connection beside the first. The side that opened it sends pieces, and the other side acknowledges them. */
export interface Extra {
  readonly stub: PeerStub;
  /** Set on the side that opened it, once it is in use. */
  window?: SendWindow;
  usedAt: number;
}

/** What the extra connections need of their owner. */
export interface ExtraHooks {
  /** Returns the limit on connections that both sides allow, or 1 unless the first connection is live. */
  limit(): number;
  /** A connection was created, and needs calls of `closeUnused`. */
  created(): void;
  /** An outgoing connection is ready for pieces. */
  ready(extra: Extra, roundTrip: number): void;
  removed(extra: Extra): void;
  /** As PeerStubOptions.piece. */
  received(message: Bytes, extra: Extra): boolean;
}

/** Opens, signals and closes the extra connections to one peer. */
export class ExtraConnections {
  readonly outgoing = new Map<number, Extra>();
  readonly incoming = new Map<number, Extra>();
  readonly #first: PeerStub;
  readonly #options: PeerStubOptions;
  readonly #limits: ParallelLimits;
  readonly #hooks: ExtraHooks;
  #nextNumber = 1;
  #nextAnswerAt = -Infinity;
  #steps: Promise<unknown> = Promise.resolve();
  #turn = false;
  #roundTrip = Infinity; // the shortest that ICE has measured on the first connection

  constructor(first: PeerStub, options: PeerStubOptions, limits: ParallelLimits, hooks: ExtraHooks) {
    this.#first = first;
    this.#options = options;
    this.#limits = limits;
    this.#hooks = hooks;
  }

  /** How many connections, the first included, are worth trying for outgoing data. */
  get limit(): number {
    return this.#roundTrip < minRoundTrip ? 1 : this.#allowed;
  }

  /** Reads the first connection's round trip. Call it before a transfer has filled any queue. */
  measure(): void {
    this.#inOrder(() => this.#inspectPath());
  }

  /** Opens or closes outgoing connections until there are `count`, the first included. */
  resize(count: number): void {
    if (count > this.outgoing.size + 1) this.#inOrder(() => this.#open(count));
    for (const number of [...this.outgoing.keys()].slice(count - 1)) this.#end(this.outgoing, number);
  }

  /** Takes the value of an `extra` signal. */
  signalled(value: string): void {
    const [head, opener, number, kind] = /^([01]) (\d{1,9}) (\w+)\n/.exec(value) ?? [];
    if (!head) return;
    const extras = opener === "1" ? this.incoming : this.outgoing;
    const text = value.slice(head.length);
    this.#inOrder(async () => {
      if (kind === "bye") this.#remove(extras, Number(number));
      if (kind === "offer" && extras === this.incoming) await this.#answer(Number(number), text);
      if (kind === "answer" || kind === "candidate") extras.get(Number(number))?.stub.signalled(kind, text);
    });
  }

  /** Closes the connections that have brought nothing for a while, and those whose place a first connection needs. */
  closeUnused(now: number): void {
    for (const extras of [this.outgoing, this.incoming]) {
      for (const [number, { usedAt }] of extras) {
        if (now > usedAt + unusedAfter || this.#limits.room < 0) this.#end(extras, number);
      }
    }
  }

  closeAll(): void {
    for (const extras of [this.outgoing, this.incoming]) {
      for (const number of extras.keys()) this.#remove(extras, number);
    }
  }

  // Reading the statistics is asynchronous, and a candidate must not overtake its offer. It fails if the connection has
  // closed meanwhile, and then the step is needless.
  #inOrder(step: () => Promise<void>): void {
    this.#steps = this.#steps.then(step).catch(() => undefined);
  }

  get #allowed(): number {
    return Math.min(this.#hooks.limit(), this.#turn ? maxThroughTurn : Infinity);
  }

  async #inspectPath(): Promise<void> {
    const { turn, rtt } = pairInUse((await this.#first.stats())!);
    this.#turn = turn;
    this.#roundTrip = Math.min(this.#roundTrip, rtt ?? Infinity);
  }

  #hasRoom(extras: Map<number, Extra>): boolean {
    return extras.size + 1 < this.#allowed && this.#limits.room > 0;
  }

  async #open(count: number): Promise<void> {
    await this.#inspectPath();
    while (this.outgoing.size + 1 < Math.min(count, this.limit) && this.#hasRoom(this.outgoing)) {
      this.#create(this.outgoing, this.#nextNumber++).dial();
    }
  }

  async #answer(number: number, offer: string): Promise<void> {
    if (this.incoming.has(number)) return;
    await this.#inspectPath();
    const now = performance.now();
    if (!this.#hasRoom(this.incoming) || now < this.#nextAnswerAt) {
      this.#signal(this.incoming, number, "bye", "");
      return;
    }
    const fullBurst = now - (answersAtOnce - 1) * answerInterval;
    this.#nextAnswerAt = Math.max(this.#nextAnswerAt, fullBurst) + answerInterval;
    this.#create(this.incoming, number).answer(offer);
  }

  #create(extras: Map<number, Extra>, number: number): PeerStub {
    const stub = new PeerStub({
      ...this.#options,
      configuration: () => this.#configuration(),
      signal: (kind, value) => this.#signal(extras, number, kind, value),
      pathFound: () => undefined,
      warn: () => undefined, // the application loses nothing with an extra connection
      push: (event) => {
        if (event.verb !== "stub-changed" || event.status === "in-progress") return;
        if (event.status !== "live") this.#end(extras, number);
        else if (extras === this.outgoing) this.#inOrder(() => this.#opened(extra, number));
      },
      piece: (message) => {
        extra.usedAt = performance.now();
        return this.#hooks.received(message, extra);
      },
    });
    const extra: Extra = { stub, usedAt: performance.now() };
    extras.set(number, extra);
    this.#limits.extras++;
    this.#hooks.created();
    return stub;
  }

  // Each connection with a TURN server takes an allocation, even if it then finds a direct path.
  #configuration(): RTCConfiguration {
    const configuration = this.#options.configuration();
    if (this.#turn) return configuration;
    const urls = configuration.iceServers!.flatMap((server) => server.urls).filter((url) => url.startsWith("stun"));
    return { ...configuration, iceServers: urls.map((url) => ({ urls: url })) };
  }

  async #opened(extra: Extra, number: number): Promise<void> {
    const { rtt = 0 } = pairInUse((await extra.stub.stats())!);
    // A much longer round trip than the first connection's shortest shows the queue of a full link.
    if (rtt > this.#roundTrip + Math.max(maxQueueing, this.#roundTrip / 2)) this.#end(this.outgoing, number);
    if (this.outgoing.has(number)) this.#hooks.ready(extra, Math.min(this.#roundTrip, 1000));
  }

  #signal(extras: Map<number, Extra>, number: number, kind: string, value: string): void {
    this.#options.signal("extra", `${extras === this.outgoing ? 1 : 0} ${number} ${kind}\n${value}`);
  }

  /** Closes an extra connection, and tells the peer through the node, because the connection itself may be dead. */
  #end(extras: Map<number, Extra>, number: number): void {
    if (extras.has(number)) this.#signal(extras, number, "bye", "");
    this.#remove(extras, number);
  }

  #remove(extras: Map<number, Extra>, number: number): void {
    const extra = extras.get(number);
    if (!extra) return;
    extras.delete(number);
    this.#limits.extras--;
    extra.stub.fail("closed");
    this.#hooks.removed(extra);
  }
}
