import type { Bytes } from "../../base/bytes.ts";
import { after } from "../../base/clock.ts";
import { pairInUse } from "../pair-in-use.ts";
import { PeerStub, type PeerStubOptions } from "../peer-stub.ts";
import { maxThroughTurn, type ParallelLimits } from "./limits.ts";
import { acknowledgement, isPiece, largeFrame, Reassembly } from "./pieces.ts";
import { Scheduler, SendWindow } from "./scheduler.ts";
import { Trials } from "./trials.ts";

// Times are in ms.
const maxQueueing = 20;
const minRoundTrip = 10; // on a shorter path, one connection is limited by the processors and not by the distance
const tickInterval = 50;
const bulkBegins = 65_536; // bytes in large frames; fewer start no timer
const bulkEndsAfter = 2000;
const unusedAfter = 6000;
// A browser allows a page only so many connections, closed ones included, until it has collected them.
const answersAtOnce = 32;
const answerInterval = 1000;

/** A connection beside the first. The side that opened it sends pieces, and the other side acknowledges them. */
interface Extra {
  readonly stub: PeerStub;
  /** Set on the side that opened it, once it is live. */
  window?: SendWindow;
  usedAt: number;
}

/**
 * The direct path to a peer: its first connection, and the extra ones that bulk data opens. The core sees only the first
 * (docs/internals/parallel-connections.md).
 */
export class ParallelConnections {
  readonly first: PeerStub;
  readonly #options: PeerStubOptions;
  readonly #limits: ParallelLimits;
  readonly #outgoing = new Map<number, Extra>();
  readonly #incoming = new Map<number, Extra>();
  readonly #scheduler = new Scheduler();
  readonly #reassembly = new Reassembly();
  readonly #trials = new Trials();
  #firstWindow: SendWindow | undefined;
  #limit = 1; // as both sides allow; 1 for a peer that announces nothing
  #nextNumber = 1;
  #nextAnswerAt = -Infinity;
  #bulkBytes = 0;
  #bulkUntil = 0;
  #firstBlocked = false;
  #blocked = false; // as the core was told
  #parallel = false; // an outgoing extra connection is live
  #live = false;
  #cancelTick: (() => void) | undefined;
  #signals: Promise<unknown> = Promise.resolve();
  #turn = false;
  #roundTrip = Infinity;

  constructor(options: PeerStubOptions, limits: ParallelLimits) {
    this.#options = options;
    this.#limits = limits;
    this.first = new PeerStub({
      ...options,
      signal: (kind, value) => {
        const announces = kind === "offer" || kind === "answer";
        options.signal(kind, announces ? `${value}a=hyroute-connections:${limits.perPeer}\r\n` : value);
      },
      push: (event, payload) => {
        if (event.verb === "stub-blocked" || event.verb === "stub-writable") {
          this.#firstBlocked = event.verb === "stub-blocked";
          this.#flush();
          return;
        }
        if (event.verb === "stub-changed") this.#live = event.status === "live";
        if (!this.#live) this.#closeExtras();
        options.push(event, payload);
      },
      piece: (message) => this.#received(message, this.first, this.#firstWindow),
    });
  }

  /** Reads the peer's limit from its offer or answer. */
  described(sdp = ""): void {
    const announced = /^a=hyroute-connections:([1-9]\d*)\r?$/m.exec(sdp);
    this.#limit = Math.min(Number(announced?.[1] ?? 1), this.#limits.perPeer);
  }

  /** Sends one session frame. */
  send(frame: Bytes): void {
    if (frame.length < largeFrame || this.#limit === 1) {
      this.first.send(frame);
      return;
    }
    const now = performance.now();
    if (now >= this.#bulkUntil) {
      this.#bulkBytes = 0;
      this.#trials.begin(now);
    }
    this.#bulkBytes += frame.length;
    this.#bulkUntil = now + bulkEndsAfter;
    if (this.#bulkBytes > bulkBegins && !this.#cancelTick) {
      this.#inTurn(() => this.#inspectPath()); // before the transfer has filled any queue
      this.#keepTicking();
    }
    if (!this.#parallel) {
      this.#trials.moved(frame.length);
      this.first.send(frame);
      return;
    }
    this.#scheduler.push(frame, now);
    this.#flush();
  }

  /** Takes the value of an `extra` signal. */
  signalled(value: string): void {
    const [head, opener, number, kind] = /^([01]) (\d{1,9}) (\w+)\n/.exec(value) ?? [];
    if (!head) return;
    const extras = opener === "1" ? this.#incoming : this.#outgoing;
    const text = value.slice(head.length);
    this.#inTurn(async () => {
      if (kind === "bye") this.#remove(extras, Number(number));
      else if (kind !== "offer") extras.get(Number(number))?.stub.signalled(kind!, text);
      else if (extras === this.#incoming) await this.#answer(Number(number), text);
    });
  }

  /** Closes all connections, as PeerStub's `close` does. */
  close(): Promise<void> {
    this.#closeExtras();
    return this.first.close();
  }

  // Reading the statistics is asynchronous, and a candidate must not overtake its offer.
  #inTurn(step: () => Promise<void>): void {
    this.#signals = this.#signals.then(step).catch(() => undefined);
  }

  async #inspectPath(): Promise<void> {
    const { turn, rtt } = pairInUse((await this.first.stats())!);
    this.#turn = turn;
    this.#roundTrip = Math.min(this.#roundTrip, rtt ?? Infinity);
  }

  get #limitOnPath(): number {
    return this.#turn ? Math.min(this.#limit, maxThroughTurn) : this.#limit;
  }

  #hasRoom(extras: Map<number, Extra>): boolean {
    return this.#live && extras.size + 1 < this.#limitOnPath && this.#limits.room > 0;
  }

  async #answer(number: number, offer: string): Promise<void> {
    if (this.#incoming.has(number)) return;
    await this.#inspectPath();
    const now = performance.now();
    if (!this.#hasRoom(this.#incoming) || now < this.#nextAnswerAt) {
      this.#signal(this.#incoming, number, "bye", "");
      return;
    }
    this.#nextAnswerAt = Math.max(this.#nextAnswerAt, now - answersAtOnce * answerInterval) + answerInterval;
    this.#create(this.#incoming, number).answer(offer);
  }

  async #widen(count: number): Promise<void> {
    await this.#inspectPath();
    if (this.#roundTrip < minRoundTrip) return;
    while (this.#outgoing.size + 1 < count && this.#hasRoom(this.#outgoing)) {
      this.#create(this.#outgoing, this.#nextNumber++).dial();
    }
  }

  #create(extras: Map<number, Extra>, number: number): PeerStub {
    const stub: PeerStub = new PeerStub({
      ...this.#options,
      configuration: () => this.#configuration(),
      signal: (kind, value) => this.#signal(extras, number, kind, value),
      pathFound: () => undefined,
      warn: () => undefined, // the application loses nothing with an extra connection
      push: (event) => {
        if (event.verb !== "stub-changed" || event.status === "in-progress") return;
        if (event.status !== "live") this.#end(extras, number);
        else if (extras === this.#outgoing) this.#inTurn(() => this.#use(extra, number));
      },
      piece: (message) => {
        extra.usedAt = performance.now();
        return this.#received(message, stub, extra.window);
      },
    });
    const extra: Extra = { stub, usedAt: performance.now() };
    extras.set(number, extra);
    this.#limits.extras++;
    this.#keepTicking();
    return stub;
  }

  // Each connection with a TURN server takes an allocation, even if it then finds a direct path.
  #configuration(): RTCConfiguration {
    const configuration = this.#options.configuration();
    if (this.#turn) return configuration;
    const urls = configuration.iceServers!.flatMap((server) => server.urls).filter((url) => url.startsWith("stun"));
    return { ...configuration, iceServers: urls.map((url) => ({ urls: url })) };
  }

  #signal(extras: Map<number, Extra>, number: number, kind: string, value: string): void {
    this.#options.signal("extra", `${extras === this.#outgoing ? 1 : 0} ${number} ${kind}\n${value}`);
  }

  async #use(extra: Extra, number: number): Promise<void> {
    const { rtt = 0 } = pairInUse((await extra.stub.stats())!);
    // A much longer round trip than the first connection's shortest shows the queue of a full link.
    if (rtt > this.#roundTrip + Math.max(maxQueueing, this.#roundTrip / 2)) this.#end(this.#outgoing, number);
    if (!this.#outgoing.has(number)) return;
    this.#firstWindow ??= this.#windowOf(this.first);
    extra.window = this.#windowOf(extra.stub);
    this.#scheduler.add(extra.window);
    this.#flush();
  }

  #windowOf(stub: PeerStub): SendWindow {
    return new SendWindow((bytes) => stub.send(bytes), Math.min(this.#roundTrip, 1000));
  }

  #received(message: Bytes, stub: PeerStub, window: SendWindow | undefined): boolean {
    if (message.length === acknowledgement.length) {
      this.#trials.moved(window?.acknowledged(performance.now()) ?? 0);
      this.#flush();
      return !!window;
    }
    if (this.#limit === 1 || !isPiece(message)) return false;
    stub.send(acknowledgement);
    const frame = this.#reassembly.add(message);
    if (frame) this.first.received(frame);
    return true;
  }

  /** Sends the pieces that fit, and tells the core what has changed. */
  #flush(): void {
    if (!this.#live) return;
    const { push, stub } = this.#options;
    const parallel = [...this.#outgoing.values()].some(({ window }) => window);
    if (parallel !== this.#parallel) {
      this.#parallel = parallel;
      // The first connection carries only the pieces that are left when the last extra one ends.
      if (parallel) this.#scheduler.remove(this.#firstWindow!);
      else this.#scheduler.add(this.#firstWindow!);
      push({ verb: "stub-parallel", stub, parallel });
    }
    this.#scheduler.flush(performance.now());
    const blocked = parallel ? this.#scheduler.full : this.#firstBlocked;
    if (blocked === this.#blocked) return;
    this.#blocked = blocked;
    push({ verb: blocked ? "stub-blocked" : "stub-writable", stub });
  }

  #keepTicking(): void {
    if (this.#live) this.#cancelTick ??= after(tickInterval, () => this.#tick(), true);
  }

  #tick(): void {
    this.#cancelTick = undefined;
    const now = performance.now();
    for (const extras of [this.#outgoing, this.#incoming]) {
      for (const [number, { usedAt }] of extras) {
        if (now > usedAt + unusedAfter || this.#limits.room < 0) this.#end(extras, number);
      }
    }
    const inBulk = now < this.#bulkUntil;
    if (inBulk) this.#resize(this.#trials.wanted(this.#outgoing.size + 1, this.#limitOnPath, now));
    this.#flush();
    if (inBulk || this.#outgoing.size + this.#incoming.size > 0) this.#keepTicking();
    else this.#reassembly.clear();
  }

  #resize(count: number): void {
    if (count > this.#outgoing.size + 1) this.#inTurn(() => this.#widen(count));
    for (const number of [...this.#outgoing.keys()].slice(count - 1)) this.#end(this.#outgoing, number);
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
    if (extra.window) this.#scheduler.remove(extra.window);
  }

  #closeExtras(): void {
    this.#live = false;
    this.#cancelTick?.();
    for (const extras of [this.#outgoing, this.#incoming]) {
      for (const number of extras.keys()) this.#remove(extras, number);
    }
  }
}
