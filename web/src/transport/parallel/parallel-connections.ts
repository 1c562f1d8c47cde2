import type { Bytes } from "../../base/bytes.ts";
import { after } from "../../base/clock.ts";
import { takesDatagrams } from "../datagram-channel.ts";
import { PeerStub, type PeerStubOptions } from "../peer-stub.ts";
import { type Extra, ExtraConnections, unusedAfter } from "./extra-connections.ts";
import type { ParallelLimits } from "./limits.ts";
import { acknowledgement, isPiece, largeFrame, Reassembly } from "./pieces.ts";
import { Scheduler, SendWindow } from "./scheduler.ts";
import { Trials } from "./trials.ts";

const tickInterval = 50; // ms
const bulkBegins = 65_536; // bytes in large frames; fewer start no timer
const bulkEndsAfter = 2000; // ms
const drainTimeout = 1000; // ms; long enough to repeat the pieces of a stalled connection

/**
 * Sends and receives a peer's frames on its first connection, and on the extra ones that bulk data opens. The core sees
 * only the first (docs/internals/parallel-connections.md).
 */
export class ParallelConnections {
  readonly first: PeerStub;
  readonly extras: ExtraConnections;
  readonly #options: PeerStubOptions;
  readonly #limits: ParallelLimits;
  readonly #scheduler = new Scheduler();
  readonly #reassembly = new Reassembly();
  readonly #trials = new Trials();
  #firstWindow: SendWindow | undefined;
  #limit = 1; // as both sides allow; 1 for a peer that announces nothing
  #bulkBytes = 0;
  #bulkUntil = 0;
  #pieceAt = -Infinity; // when the last piece arrived
  #firstBlocked = false;
  #blocked = false; // as the core was told
  #parallel = false; // an outgoing extra connection is in use
  #trying = false; // as the core was told
  #live = false;
  #cancelTick: (() => void) | undefined;
  #endDrain: (() => void) | undefined; // set once `close` waits for pieces

  constructor(given: PeerStubOptions, limits: ParallelLimits) {
    // The connections outlive `close` while they drain, but the core has forgotten them.
    const options: PeerStubOptions = {
      ...given,
      push: (event, payload) => {
        if (!this.#endDrain) given.push(event, payload);
      },
      signal: (kind, value) => {
        if (!this.#endDrain) given.signal(kind, value);
      },
    };
    this.#options = options;
    this.#limits = limits;
    this.first = new PeerStub({
      ...options,
      signal: (kind, value) => {
        const announces = kind === "offer" || kind === "answer";
        options.signal(
          kind,
          announces ? `${value}${takesDatagrams}a=hyroute-connections:${limits.perPeer}\r\n` : value,
        );
      },
      push: (event, payload) => {
        if (event.verb === "stub-blocked" || event.verb === "stub-writable") {
          this.#firstBlocked = event.verb === "stub-blocked";
          this.#flush();
          return;
        }
        if (event.verb === "stub-changed" && event.status === "live") this.#live = true;
        if (event.verb === "stub-changed" && event.status === "disconnected") this.#stop();
        options.push(event, payload);
      },
      piece: (message) => this.#received(message, this.first, this.#firstWindow),
    });
    this.extras = new ExtraConnections(this.first, options, limits, {
      limit: () => (this.#live ? this.#limit : 1),
      created: () => this.#keepTicking(),
      ready: (extra, roundTrip) => this.#use(extra, roundTrip),
      removed: ({ window }) => window && this.#scheduler.remove(window),
      received: (message, { stub, window }) => this.#received(message, stub, window),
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
    this.#noteBulk(frame.length, now);
    if (this.#parallel) {
      this.#scheduler.push(frame, now);
      this.#flush();
    } else {
      this.#trials.moved(frame.length);
      this.first.send(frame);
    }
  }

  /** Closes all connections, as PeerStub's `close` does, once the peer has the pieces or a second has passed. */
  async close(): Promise<void> {
    if (this.#live && !this.#scheduler.idle) await this.#drain();
    this.#stop();
    await this.first.close();
  }

  /** Waits for the acknowledgements of all pieces. The first connection helps, in case the extra ones are dead. */
  #drain(): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimeout = after(drainTimeout, resolve);
      this.#endDrain = () => {
        cancelTimeout();
        resolve();
      };
      this.#bulkUntil = 0;
      this.#scheduler.closing = true;
      this.#scheduler.add(this.#firstWindow!);
      this.#flush();
    });
  }

  #noteBulk(size: number, now: number): void {
    if (now >= this.#bulkUntil) {
      this.#bulkBytes = 0;
      this.#trials.begin(now);
    }
    this.#bulkBytes += size;
    this.#bulkUntil = now + bulkEndsAfter;
    if (this.#bulkBytes <= bulkBegins || this.#cancelTick) return;
    this.extras.measure();
    this.#keepTicking();
  }

  #use(extra: Extra, roundTrip: number): void {
    this.#firstWindow ??= new SendWindow((bytes) => this.first.send(bytes), roundTrip);
    extra.window = new SendWindow((bytes) => extra.stub.send(bytes), roundTrip);
    this.#scheduler.add(extra.window);
    this.#flush();
  }

  #received(message: Bytes, stub: PeerStub, window: SendWindow | undefined): boolean {
    if (message.length === acknowledgement.length && window) {
      this.#trials.moved(window.acknowledged(performance.now()));
      this.#flush();
      return true;
    }
    if (this.#limit === 1 || !isPiece(message)) return false;
    stub.send(acknowledgement);
    this.#pieceAt = performance.now();
    this.#keepTicking();
    const frame = this.#reassembly.add(message);
    if (frame) this.first.received(frame);
    return true;
  }

  /** Sends the pieces that fit, and tells the core what has changed. */
  #flush(): void {
    if (!this.#live) return;
    const { push, stub } = this.#options;
    const parallel = [...this.extras.outgoing.values()].some(({ window }) => window);
    const now = performance.now();
    const trying = now < this.#bulkUntil && this.#trials.trying && this.extras.limit > 1;
    if (parallel !== this.#parallel || trying !== this.#trying) push({ verb: "stub-parallel", stub, parallel, trying });
    this.#trying = trying;
    if (parallel !== this.#parallel) {
      this.#parallel = parallel;
      // The first connection carries only the pieces that are left when the last extra one ends.
      if (parallel) this.#scheduler.remove(this.#firstWindow!);
      else this.#scheduler.add(this.#firstWindow!);
    }
    this.#scheduler.flush(now);
    if (this.#endDrain && this.#scheduler.idle) this.#endDrain();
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
    const { extras } = this;
    extras.closeUnused(now);
    const inBulk = now < this.#bulkUntil;
    if (inBulk) extras.resize(this.#trials.wanted(extras.outgoing.size + 1, extras.limit, now));
    this.#flush();
    // Incomplete frames outlast the extra connections, because their other pieces then come on the first one.
    const receiving = now < this.#pieceAt + unusedAfter;
    if (inBulk || receiving || extras.outgoing.size + extras.incoming.size > 0) this.#keepTicking();
    else this.#reassembly.clear();
  }

  #stop(): void {
    this.#live = false;
    this.#cancelTick?.();
    this.#endDrain?.();
    this.extras.closeAll();
  }
}
