import { canonical } from "../../address.ts";
import { fromUtf8, utf8 } from "../../bytes.ts";
import { HyrouteError } from "../../errors.ts";
import { report } from "../../events.ts";
import type { Message } from "../../message.ts";
import type { Client, Layer } from "../client.ts";
import { badOption, defaultDeadline, duration } from "../options.ts";
import type { Body } from "../value.ts";
import { incomingStream } from "./incoming.ts";
import { checkObservers, Link, type Route } from "./link.ts";
import { Outgoing } from "./outgoing.ts";
import { Pacer } from "./pacer.ts";
import { decodeOffer, decodePacket, isSize, Kind, maxBody, type Offer, type Packet } from "./packet.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";
import { openSource, type Source } from "./source.ts";
import type { IncomingStream, StreamOptions, StreamSent, StreamSource } from "./types.ts";

const maxIncoming = 1024;
const maxIncomingPerSender = 256;
// Above the largest session window, so that credit limits only a slow reader.
const maxWindow = 24 << 20;
const sharedWindow = 64 << 20;
const maxTimeout = 3_600_000;
const knownOptions = ["name", "type", "size", "metadata", "progress", "signal", "timeout", "wish", "from"];

/** The open streams of a runtime. Loaded on first use. */
export class StreamService implements Layer {
  readonly #client: Client;
  readonly #outgoing = new Map<bigint, Link>();
  readonly #incoming = new Map<string, Link>();
  readonly #pacer = new Pacer();

  constructor(client: Client) {
    this.#client = client;
    client.layers.add(this);
    globalThis.document?.defaultView?.addEventListener("pagehide", this.#unload);
  }

  // Spares the other ends their timeout.
  readonly #unload = ({ persisted }: PageTransitionEvent): void => {
    if (persisted) return;
    void this.stop(new HyrouteError("closed", "the page is unloading"));
    this.#client.loop.hurry();
  };

  /** `captured` is `{ metadata }` as it was at the call. */
  send(from: string, to: string, given: StreamSource, options: StreamOptions, captured: Body): Promise<StreamSent> {
    if (this.#client.ended) throw this.#client.ended;
    checkObservers(options);
    const [local, remote] = [canonical(options.from ?? from), canonical(to)];
    const source = openSource(given);
    const offer = offerOf(source, options, captured);
    const body = utf8(JSON.stringify(offer));
    if (body.length > maxBody)
      throw new HyrouteError(
        "too-big",
        `a stream's name and metadata take ${body.length} bytes: the limit is ${maxBody}`,
      );
    const id = crypto.getRandomValues(new BigUint64Array(1))[0]!;
    const link = this.#open(this.#outgoing, id, { id, local, remote, offer, receiving: false });
    const { result } = new Outgoing(link, source, this.#pacer);
    link.observe(options);
    if (!link.ended) void link.ask(Kind.offer, body);
    return result.promise;
  }

  /** Handles a packet, and acknowledges or refuses it with `answer`. Packets of unknown streams are ignored. */
  receive(message: Message, answer: (refusal?: string) => void): void {
    const packet = decodePacket(message.value);
    const reply = packet && this.#linkOf(message, packet)?.receive(packet);
    if (reply) void reply.then((delivered) => answer(delivered ? undefined : "refused"));
    else answer();
  }

  owns(): boolean {
    return false;
  }

  leave(): Promise<unknown> {
    return this.stop(this.#client.ended!);
  }

  /** Fails all open streams. Resolves when their peers know. */
  stop({ code, message }: HyrouteError): Promise<unknown> {
    globalThis.document?.defaultView?.removeEventListener("pagehide", this.#unload);
    const links = [...this.#outgoing.values(), ...this.#incoming.values()];
    for (const link of links)
      link.abort("peer-lost", "it was closed", new HyrouteError(code, message, { maybe: link.inDoubt }));
    return Promise.all(links.map((link) => link.released));
  }

  #open<Key>(links: Map<Key, Link>, key: Key, route: Route): Link {
    const link = new Link(this.#client.sender, route);
    links.set(key, link);
    void link.released.then(() => links.delete(key));
    return link;
  }

  #linkOf({ from, to, user }: Message, { id, kind, fromReceiver, body }: Packet): Link | undefined {
    if (fromReceiver) return this.#outgoing.get(id);
    const key = `${id} ${from}`;
    if (kind !== Kind.offer || this.#incoming.has(key)) return this.#incoming.get(key);
    const handlers = [...this.#client.options.emitter.listeners].filter(([name]) => name === "stream");
    const offer = decodeOffer(body);
    if (!offer || offer.timeout > maxTimeout || handlers.length === 0 || this.#client.ended) return undefined;
    const route = { id, local: to, remote: from, offer, receiving: true };
    if (this.#isFull(from)) {
      const refused = new Link(this.#client.sender, route);
      refused.abort("too-many");
      return refused;
    }
    const link = this.#open(this.#incoming, key, route);
    const buffer = new ReceiveBuffer(link, () => Math.min(maxWindow, Math.floor(sharedWindow / this.#incoming.size)));
    const stream = incomingStream(link, buffer, user);
    link.keepAlive();
    for (const [, handler] of handlers) void this.#handle(stream, handler as (stream: IncomingStream) => unknown);
    return link;
  }

  #isFull(from: string): boolean {
    const open = [...this.#incoming.values()].filter((link) => !link.ended);
    return (
      open.length >= maxIncoming || open.filter(({ route }) => route.remote === from).length >= maxIncomingPerSender
    );
  }

  // A sender can make a handler's read fail at will, which must not end the process as an unhandled rejection.
  async #handle(stream: IncomingStream, handler: (stream: IncomingStream) => unknown): Promise<void> {
    try {
      await handler(stream);
    } catch (cause) {
      this.#client.warn({ code: "listener", text: `the handler of a stream from ${stream.from} threw`, cause });
      if (cause !== stream.signal.reason) report(cause);
      stream.decline("its handler failed");
    }
  }
}

function offerOf(source: Source, options: StreamOptions, { field, bytes }: Body): Offer {
  const { name = source.name ?? "", type = source.type ?? "", size = source.size, wish } = options;
  const timeout = duration("timeout", options.timeout) ?? defaultDeadline;
  const unknown = Object.keys(options).find((key) => !knownOptions.includes(key));
  if (unknown) throw badOption("a stream option", `one of ${knownOptions.join(", ")}`, unknown);
  if (typeof name !== "string") throw badOption("name", "a string", name);
  if (typeof type !== "string") throw badOption("type", "a string", type);
  if (size !== undefined && !isSize(size)) throw badOption("size", "a whole number of bytes", size);
  if (timeout > maxTimeout) throw badOption("timeout", "at most one hour", options.timeout);
  if (wish && wish !== "never") throw badOption("wish", '"never"', wish);
  if (field) throw new HyrouteError("unsupported-payload", `cannot send ${field}: a stream's metadata must be JSON`);
  return { ...JSON.parse(fromUtf8(bytes as Uint8Array)!), name, type, size, timeout, relayOnly: wish === "never" };
}
