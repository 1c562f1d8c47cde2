import { readRuntime } from "../base/address.ts";
import type { Bytes } from "../base/bytes.ts";
import type { Warning } from "../base/errors.ts";
import { cutFrame, type Envelope, forwardPrefix, nameEnvelope, readEnvelope } from "../base/frame.ts";
import type { Payload, Source } from "../base/held.ts";
import type { Identity } from "../base/identity.ts";
import type { Json } from "../base/json.ts";
import type { Event } from "../base/lines.ts";
import { assemble, type FrameBuffers, type OutgoingFrame } from "./frame-buffers.ts";
import type { NodeFeatures } from "./node-features.ts";
import { feedKind, NodeFeeds } from "./node-feeds.ts";
import type { Outflow } from "./outflow.ts";
import type { Privacy } from "./privacy.ts";

/** The reasons of a NOTICE (docs/internals/protocol.md, "Relay envelope"). */
export const reasons = { gone: 1, noSessions: 2, forbidden: 5, notEncrypted: 6, resend: 7, encrypted: 8 } as const;

export interface RelayOptions {
  runtime: string;
  identity: Identity;
  privacy: Privacy;
  buffers: FrameBuffers;
  push(make: (stub: number) => Event, payload?: Bytes): void;
  /** The node sent something malformed. */
  complain(text: string): void;
  warn(warning: Warning): void;
}

/** One socket to the node. */
export interface RelaySocket {
  /** `supervised`: the node opened this socket and tests it, and a timer here would prevent hibernation. */
  readonly socket: WebSocket & { supervised?: boolean };
  readonly out: Outflow;
  readonly features: NodeFeatures;
}

/** The frames that pass through one node, without encryption. It lasts as long as its stub, across sockets. */
export class Relay {
  readonly feeds = new NodeFeeds();
  protected readonly options: RelayOptions;
  protected link: RelaySocket | undefined;
  /** The peer of each outgoing handle. */
  protected readonly receivers = new Map<number, string>();
  readonly #handles = new Map<string, number>(); // the reverse of `receivers`
  readonly #sources = new Map<number, Source>(); // by incoming handle

  constructor(options: RelayOptions) {
    this.options = options;
  }

  /** Bytes that are sent, but not yet given to the socket. */
  get queued(): number {
    return 0;
  }

  /** Resolves with the signed prekey for an `open`. */
  prekey?(): Promise<string>;
  /** The node names a runtime's signed prekey. */
  learn?(peer: string, prekey: unknown): void;
  /** Whether a peer is known not to encrypt. */
  isPlain?(peer: string): boolean;
  /** The page is being unloaded or frozen, so that only what is sent synchronously leaves. */
  hide?(): void;
  /** Resolves when the keys that are being made are there, and the frames that waited for them are queued. */
  settled?(): Promise<void>;
  /** The stub is closed for good. */
  close?(): void;

  /** The socket takes frames from now on. */
  attach(link: RelaySocket): void {
    this.link = link;
  }

  /** The socket has ended. */
  detach(): void {
    this.link = undefined;
    this.receivers.clear();
    this.#handles.clear();
    this.#sources.clear();
  }

  /** Defines an outgoing handle. */
  name(handle: number, peer: string): void {
    const former = this.receivers.get(handle);
    if (former && this.#handles.get(former) === handle) this.#handles.delete(former);
    this.receivers.set(handle, peer);
    this.#handles.set(peer, handle);
    this.write(nameEnvelope(handle, peer));
  }

  transmit(handle: number, frame: OutgoingFrame): void {
    this.write(assemble(this.options.buffers, forwardPrefix(handle), frame));
  }

  /** Sends a WebSocket message behind all earlier ones. */
  write(data: Bytes | string): void {
    this.link?.out.send(data);
  }

  /** Calls `action` when all that was received before has been handled. */
  inOrder(action: () => void): void {
    action();
  }

  /** Takes a binary message. */
  dispatch(bytes: Bytes): void {
    const { link } = this;
    if (bytes[0] === feedKind) this.feeds.receive(bytes, (report) => link === this.link && this.write(report));
    else this.receive(bytes);
  }

  /** Takes a NAME, FORWARD or NOTICE. */
  receive(bytes: Bytes): void {
    this.accept(readEnvelope(bytes));
  }

  /** Takes a JSON message about keys. */
  receiveKeys({ from, body }: Json): void {
    if (body?.required) this.notify(from.slice(0, -"/keys".length), reasons.notEncrypted);
  }

  /** The node says who is behind an incoming handle. */
  identify(handle: number, source: Source): void {
    if (this.#sources.get(handle)?.peer === source.peer) this.#sources.set(handle, source);
  }

  protected accept(envelope: Envelope | undefined): void {
    const { push, complain } = this.options;
    if (envelope?.kind === "forward") {
      const cut = cutFrame(envelope.frame);
      if (cut) this.deliver(envelope.handle, cut[0], cut[1], true);
      else complain("a frame is shorter than its header says");
    } else if (envelope?.kind === "name") {
      const { handle } = envelope;
      const runtime = readRuntime(envelope.runtime);
      if (runtime) {
        this.#sources.set(handle, { peer: runtime });
        push((stub) => ({ verb: "handle-named", stub, handle, runtime }));
      } else complain(`NAME of ${JSON.stringify(envelope.runtime.slice(0, 80))}, which is not a runtime URL`);
    } else if (!envelope) complain("a binary message is not a relay envelope");
    // Only this runtime knows whether its frames are encrypted.
    else if (envelope.reason !== reasons.encrypted) this.notice(envelope.handle, envelope.reason, envelope.head);
  }

  /** Gives the core a frame. One that is still encrypted is malformed there. */
  protected deliver(handle: number, head: Bytes, payload: Payload, plaintext: boolean): void {
    payload.source = this.#sources.get(handle);
    payload.plaintext = plaintext;
    const size = payload.length;
    this.options.push((stub) => ({ verb: "frame-received", stub, handle, frame: 0, head, size }), payload);
  }

  /** Gives the core a NOTICE, of the node or of this relay. */
  protected notice(handle: number, reason: number, head: Bytes = new Uint8Array()): void {
    this.options.push((stub) => ({ verb: "notice-received", stub, handle, reason, head }));
  }

  protected notify(peer: string, reason: number): void {
    const handle = this.#handles.get(peer);
    if (handle !== undefined) this.notice(handle, reason);
  }
}
