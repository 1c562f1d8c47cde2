import { aborted, deferred, onAbort } from "../../base/async.ts";
import { utf8 } from "../../base/bytes.ts";
import { type Code, HyrouteError } from "../../base/errors.ts";
import { inCurrentZone } from "../../base/frameworks.ts";
import { badOption } from "../../base/options.ts";
import { report } from "../../base/report.ts";
import type { Port } from "../port.ts";
import { slidingSleep } from "../waiting.ts";
import { controlCode, decodeAbort, encodePacket, Kind, maxBody, type Offer, type Packet } from "./packet.ts";
import type { AcceptOptions } from "./types.ts";

const pingInterval = 2000;
// Data may queue for long on a slow path. It is the pings that detect a lost peer.
const dataQueueTime = 300_000;
const probeTime = 3000;
// Smaller packets would add much in headers and acknowledgements.
const minBody = 8 << 10;
const maxAbortText = 1000;

const failures = new Map<string, [Code, string]>([
  ["no-streams", ["no-listener", "the receiver does not accept streams"]],
  ["declined", ["declined", "declined by the receiver"]],
  ["too-many", ["too-many", "the receiver has too many open streams"]],
  ["cancelled", ["interrupted", "cancelled"]],
  ["peer-lost", ["interrupted", "the other end was lost"]],
  ["source-failed", ["interrupted", "the sender cannot read its source"]],
  ["size-mismatch", ["interrupted", "the length differs from the stated size"]],
  ["protocol", ["interrupted", "invalid packet"]],
]);

export interface Route {
  /** Of an incoming stream: the sender's runtime, unless it is this one. */
  readonly peer?: string | undefined;
  readonly id: bigint;
  readonly local: string;
  readonly remote: string;
  readonly receiving: boolean;
  readonly offer: Offer;
}

/** One end's connection to the other: it sends packets, checks that the peer is alive, and ends exactly once. */
export class Link {
  readonly route: Route;
  /** Gets the packets that are specific to one role. */
  onPacket: ((packet: Packet) => void) | undefined;
  /** The sender has sent everything, so the receiver may succeed even if this end fails. */
  inDoubt = false;
  /** Learns that a packet ran into its deadline. */
  onUnreachable: ((cause: HyrouteError) => void) | undefined;
  /** The peer has been offered the stream, and had room for it. */
  known: boolean;
  /** The peer has turned the offer away, and has not accepted it since. */
  waitsForRoom = false;
  ended = false;
  /** The bytes that are skipped because the receiver has them. */
  resumed = 0;
  readonly #port: Port;
  readonly #label: string;
  readonly #failure = new AbortController();
  readonly #released = deferred();
  #heard = 0;
  #direct = false;
  #stopTimer: (() => void) | undefined;
  #progress: AcceptOptions["progress"];
  #forgetSignal: (() => void) | undefined;

  constructor(port: Port, route: Route) {
    this.#port = port;
    this.known = route.receiving;
    this.route = route;
    this.#label = `stream ${route.receiving ? "from" : "to"} ${route.remote}`;
  }

  /** Aborts when the stream fails. */
  get signal(): AbortSignal {
    return this.#failure.signal;
  }

  /** Resolves when the stream has ended and its last packet is settled. Until then, pings must be answered. */
  get released(): Promise<void> {
    return this.#released.promise;
  }

  /** The size of a data packet. On a slow uplink it is small, so that both ends see progress. */
  get bodySize(): number {
    return this.#direct ? maxBody : Math.min(Math.max(this.#port.progress().packetSize, minBody), maxBody);
  }

  /** Applies the application's options, which have passed `checkObservers`. */
  observe({ progress, signal }: AcceptOptions): void {
    this.#progress = inCurrentZone(progress);
    if (!signal || this.ended) return;
    const cancel = (): void => this.abort("cancelled", "", aborted(this.#label, signal, this.inDoubt));
    if (signal.aborted) cancel();
    else this.#forgetSignal = onAbort(signal, cancel);
  }

  progress(bytes: number): void {
    const { resumed } = this;
    try {
      if (!this.ended) this.#progress?.({ bytes, size: this.route.offer.size, ...(resumed > 0 && { resumed }) });
    } catch (cause) {
      report(cause);
    }
  }

  /** Resolves with whether the packet was delivered. If not, the stream has failed. */
  send(kind: number, offset = 0, body: ArrayLike<number> = [], left?: () => void): Promise<boolean> {
    const { id, local, remote, receiving, offer } = this.route;
    const bulk = kind === Kind.data || kind === Kind.end || kind === Kind.hash;
    const lane = bulk ? "hyroute.stream" : "hyroute.stream-control";
    const deadline = offer.timeout + (bulk ? dataQueueTime : 0);
    const late = this.#port.now() + deadline / 2;
    const value = encodePacket({ kind, fromReceiver: receiving, id, offset, body });
    const { relayOnly } = offer;
    const automatic = receiving && kind !== Kind.credit; // credit shows that the application has accepted
    const packet = { from: local, to: remote, value, control: controlCode, lane, deadline, relayOnly, automatic, left };
    return this.#port.send(packet).then(
      (sent) => {
        this.#direct = sent?.path !== "relay";
        return true;
      },
      (cause: HyrouteError) => {
        if (this.#port.now() > late) this.onUnreachable?.(cause);
        this.undelivered(cause);
        return false;
      },
    );
  }

  undelivered(cause: HyrouteError): void {
    this.#end(this.#heard > 0 ? this.error("peer-lost", cause.message, cause) : cause);
  }

  /**
   * Sends an offer or a ping, and ends the stream unless that is answered. A peer that knows the stream answers before
   * it acknowledges; others only acknowledge.
   */
  async ask(kind: number, body?: Uint8Array, left?: () => void): Promise<void> {
    const heard = this.#heard;
    await this.send(kind, 0, body, left);
    if (this.#heard > heard) return;
    this.#end(kind === Kind.offer ? this.error("no-streams") : this.error("peer-lost", "it restarted or gave up"));
  }

  /** Pings the peer whenever it is silent. */
  keepAlive(): void {
    if (this.ended) return;
    const heard = this.#heard;
    this.#stopTimer = this.#port.after(pingInterval, async () => {
      if (this.#heard === heard) await this.ask(Kind.ping);
      this.keepAlive();
    });
  }

  /** Ends the stream unless the peer answers soon. Resolves with whether the stream is still open. */
  async probe(): Promise<boolean> {
    const heard = this.#heard;
    if (!this.ended) await slidingSleep(this.#port, probeTime, Promise.race([this.ask(Kind.ping), this.released]));
    if (this.#heard === heard) this.abort("peer-lost", "it was silent, and the file was offered again");
    return !this.ended;
  }

  /** Handles a packet. If it needs an answer, the result tells whether that was delivered. */
  receive(packet: Packet): Promise<boolean> | undefined {
    this.#heard++;
    if (packet.kind === Kind.credit) this.waitsForRoom = false;
    if (packet.kind === Kind.offer || packet.kind === Kind.ping) return this.send(Kind.pong);
    if (packet.kind === Kind.abort) {
      const { reason, text } = decodeAbort(packet.body);
      this.inDoubt = false;
      // The sender offers it again.
      this.waitsForRoom = reason === "too-many" && !this.route.receiving;
      if (this.waitsForRoom) this.known = false;
      else this.#end(this.error(reason, text));
    } else if (!this.ended) this.onPacket?.(packet);
    return undefined;
  }

  /** Ends the stream successfully. */
  finish(): void {
    this.#end(undefined, this.route.receiving ? Kind.done : undefined);
  }

  /** Fails the stream here with `error`, and tells the peer the reason and text. */
  abort(reason: string, text = "", error = this.error(reason, text)): void {
    this.#end(error, Kind.abort, utf8(JSON.stringify({ reason, text: text.slice(0, maxAbortText) })));
  }

  error(reason: string, text = "", cause?: unknown): HyrouteError {
    const [code, meaning] = failures.get(reason) ?? ["interrupted", reason];
    const message = `${this.#label}: ${meaning}${text && `: ${text}`}`;
    return new HyrouteError(code, message, { reason, cause, maybe: this.inDoubt });
  }

  #end(error: HyrouteError | undefined, lastKind?: number, body?: Uint8Array): void {
    if (this.ended) return;
    this.ended = true;
    this.#stopTimer?.();
    this.#forgetSignal?.();
    if (lastKind && this.known) void this.send(lastKind, 0, body).then(() => this.#released.resolve());
    else this.#released.resolve();
    if (error) this.#failure.abort(error);
  }
}

/** Throws `bad-option` unless the options are fit for `Link.observe`. */
export function checkObservers({ progress, signal }: AcceptOptions): void {
  if (progress && typeof progress !== "function") throw badOption("progress", "a function", progress);
  if (signal && !signal.addEventListener) throw badOption("signal", "an AbortSignal", signal);
}
