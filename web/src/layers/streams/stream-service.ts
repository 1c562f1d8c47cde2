import { fromUtf8, utf8 } from "../../base/bytes.ts";
import { HyrouteError } from "../../base/errors.ts";
import { writeJson } from "../../base/exact-json.ts";
import { checkOptions, type OptionNames } from "../../base/option-names.ts";
import { badOption, defaultDeadline, duration } from "../../base/options.ts";
import { report } from "../../base/report.ts";
import type { Body } from "../../base/value.ts";
import type { Incoming, Layer, Port, Work } from "../port.ts";
import { incomingStream } from "./incoming.ts";
import { Limiter } from "./limiter.ts";
import { checkObservers, Link, type Route } from "./link.ts";
import { Outgoing } from "./outgoing.ts";
import { decodeOffer, decodePacket, isSize, Kind, maxBody, type Offer, type Packet } from "./packet.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";
import { openSource, type Source } from "./source.ts";
import type { IncomingStream, StreamOptions, StreamSent, StreamSource } from "./types.ts";

const maxIncoming = 1024;
// For all addresses of a runtime together.
const maxIncomingPerSender = 256;
// These may wait in a session's queue for one address. Packets in flight do not count, so the session's window alone
// sets the rate.
const maxQueuedPackets = 16;
// Above the largest session window, so that credit limits only a slow reader.
const maxWindow = 24 << 20;
const sharedWindow = 64 << 20;
const maxTimeout = 3_600_000;
const streamOptions: OptionNames<StreamOptions> = {
  name: true,
  type: true,
  size: true,
  metadata: true,
  progress: true,
  signal: true,
  timeout: true,
  wish: true,
  from: true,
};

export type StreamHandler = (stream: IncomingStream) => unknown;

/** The open streams of a runtime. */
export class StreamService implements Layer, Work {
  readonly #port: Port;
  readonly #handlers: () => StreamHandler[];
  readonly #outgoing = new Map<bigint, Link>();
  readonly #incoming = new Map<string, Link>();
  readonly #turns = new Limiter(maxIncomingPerSender);
  readonly #queued = new Limiter(maxQueuedPackets);
  #ended: HyrouteError | undefined;
  #runningHandlers = 0;
  // Senders are told that there is no room, so they repeat their offers until the next run takes them.
  #draining = false;

  constructor(port: Port, handlers: () => StreamHandler[]) {
    this.#port = port;
    this.#handlers = handlers;
    // Spares the other ends their timeout.
    port.watch((change) => change === "unload" && this.stop(new HyrouteError("closed", "the page is unloading")));
  }

  /** `captured` is `{ metadata }` as it was at the call. */
  send(remote: string, given: StreamSource, options: StreamOptions, captured: Body): Promise<StreamSent> {
    if (this.#ended) throw this.#ended;
    checkOptions("sendStream", options, streamOptions);
    checkObservers(options);
    const local = options.from ?? this.#port.self().address;
    const source = openSource(given);
    let offer = offerOf(source, options, captured);
    let body = utf8(writeJson(offer));
    if (body.length > maxBody) {
      // A name and metadata that fit only without this field are still accepted.
      offer = { ...offer, resumable: undefined };
      body = utf8(writeJson(offer));
    }
    if (body.length > maxBody)
      throw new HyrouteError(
        "too-big",
        `a stream's name and metadata take ${body.length} bytes: the limit is ${maxBody}`,
      );
    const id = crypto.getRandomValues(new BigUint64Array(1))[0]!;
    const link = this.#open(this.#outgoing, id, { id, local, remote, offer, receiving: false });
    const outgoing = new Outgoing(this.#port, link, source, this.#queued);
    link.onUnreachable = (cause) => this.#failWaiting(link.route, cause);
    link.observe(options);
    void outgoing.offer(this.#turns, body);
    return outgoing.result.promise;
  }

  /** Packets of unknown streams are ignored. */
  receive(message: Incoming, done: (taken: boolean) => void): void {
    const packet = decodePacket(message.value);
    const reply = packet && this.#linkOf(message, packet)?.receive(packet);
    if (reply) void reply.then(done);
    else done(true);
  }

  get busy(): boolean {
    return this.#runningHandlers + this.#outgoing.size + this.#incoming.size > 0;
  }

  calls(): Link[] {
    return [...this.#outgoing.values()].filter((link) => link.waitsForRoom);
  }

  admit(stalled: boolean): void {
    this.#draining = !stalled;
  }

  /** Fails all streams, whose own calls report that. Resolves when their peers know. */
  leave(): Promise<unknown> {
    this.stop(new HyrouteError("closed", "this runtime is closed"));
    return Promise.all(this.#links().map((link) => link.released));
  }

  stop(error: HyrouteError): void {
    this.#ended = error;
    for (const link of this.#links())
      link.abort("peer-lost", "it was closed", new HyrouteError(error.code, error.message, { maybe: link.inDoubt }));
  }

  #links(): Link[] {
    return [...this.#outgoing.values(), ...this.#incoming.values()];
  }

  // Streams that wait to go the same way as one that timed out would each take as long again.
  #failWaiting({ local, remote, offer }: Route, cause: HyrouteError): void {
    for (const link of this.#outgoing.values()) {
      const { route } = link;
      const sameWay = route.local === local && route.remote === remote && route.offer.relayOnly === offer.relayOnly;
      if (sameWay && !link.known && route.offer.timeout <= offer.timeout) link.undelivered(cause);
    }
  }

  #open<Key>(links: Map<Key, Link>, key: Key, route: Route): Link {
    const link = new Link(this.#port, route);
    links.set(key, link);
    void link.released.then(() => links.delete(key));
    return link;
  }

  #linkOf({ from, to, user, info, peer }: Incoming, { id, kind, fromReceiver, body }: Packet): Link | undefined {
    if (fromReceiver) return this.#outgoing.get(id);
    const key = `${id} ${from}`;
    if (kind !== Kind.offer || this.#incoming.has(key)) return this.#incoming.get(key);
    const handlers = this.#handlers();
    const offer = decodeOffer(body);
    if (!offer || offer.timeout > maxTimeout || handlers.length === 0) return undefined;
    if (this.#ended && !this.#draining) return undefined;
    const route = { id, local: to, remote: from, offer, receiving: true, peer };
    if ((this.#draining && peer) || this.#ended || this.#isFull(peer)) {
      const refused = new Link(this.#port, route);
      refused.abort("too-many");
      return refused;
    }
    const link = this.#open(this.#incoming, key, route);
    const buffer = new ReceiveBuffer(link, () => Math.min(maxWindow, Math.floor(sharedWindow / this.#incoming.size)));
    const stream = incomingStream(link, buffer, { user, info }, this.#port.self().user);
    link.keepAlive();
    for (const handler of handlers) void this.#handle(stream, handler);
    return link;
  }

  #isFull(peer: string | undefined): boolean {
    const open = [...this.#incoming.values()].filter((link) => !link.ended);
    return open.length >= maxIncoming || open.filter(({ route }) => route.peer === peer).length >= maxIncomingPerSender;
  }

  // A sender can make a handler's read fail at will, which must not end the process as an unhandled rejection.
  async #handle(stream: IncomingStream, handler: StreamHandler): Promise<void> {
    this.#runningHandlers++;
    try {
      await handler(stream);
    } catch (cause) {
      this.#port.warn({ code: "listener", text: `the handler of a stream from ${stream.from} threw`, cause });
      if (cause !== stream.signal.reason) report(cause);
      stream.decline("its handler failed");
    } finally {
      this.#runningHandlers--;
    }
  }
}

function offerOf(source: Source, options: StreamOptions, { field, bytes }: Body): Offer {
  const { name = source.name ?? "", type = source.type ?? "", size = source.size, wish } = options;
  const timeout = duration("timeout", options.timeout) ?? defaultDeadline;
  if (typeof name !== "string") throw badOption("name", "a string", name);
  if (typeof type !== "string") throw badOption("type", "a string", type);
  if (size !== undefined && !isSize(size)) throw badOption("size", "a whole number of bytes", size);
  if (timeout > maxTimeout) throw badOption("timeout", "at most one hour", options.timeout);
  if (wish && wish !== "never") throw badOption("wish", '"never"', wish);
  if (field) throw new HyrouteError("unsupported-payload", `cannot send ${field}: a stream's metadata must be JSON`);
  const offer = { name, type, size, timeout, relayOnly: wish === "never" };
  const resumable = source.range && size === source.size && { resumable: true };
  return { ...JSON.parse(fromUtf8(bytes as Uint8Array)!), ...offer, ...resumable };
}
