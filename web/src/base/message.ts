import { type OptionNames, optionsError } from "./option-names.ts";
import { isPublishAddress } from "./address.ts";
import type { Content, MessageType } from "./content.ts";
import { fingerprint, readId } from "./fingerprint.ts";
import { toRaw } from "./frameworks.ts";
import type { Source } from "./held.ts";
import type { Path } from "./lines.ts";
import type { Omissible, ReplyValue } from "./reply-value.ts";

/** What no schema declares. It is assignable both ways, so typed and untyped code can be mixed. */
export type Untyped = any;

/** The result of a successful send. */
export interface Sent {
  /**
   * `delivered`: the receiver's listener has handled the message. `taken`: the message was accepted without
   * confirmation, either by a node for a plain JSON receiver, or by this runtime to unblock a listener (see `final`).
   */
  readonly outcome: "delivered" | "taken";
  /** The path that the message last took. */
  readonly path: Path | undefined;
  /** Present if the call resolved early to unblock a listener. Settles with the real result; it is safe to ignore. */
  readonly final?: Promise<Sent>;
}

/** Marks a call as a reply. With `id`, it is the response to that request. */
export interface Reply {
  readonly message?: Message;
  readonly id?: number | undefined;
  readonly code?: number | undefined;
  readonly plain?: boolean;
  /** Called whenever a part of the message is first sent in a session, with `whole` for the last one. */
  readonly left?: ((whole: boolean) => void) | undefined;
  /** Nobody waits for the acknowledgement. */
  readonly lazy?: boolean | undefined;
  /** The deadline and the timeout count from the last progress of what the message waits behind. */
  readonly sliding?: boolean | undefined;
  /** The application has no part in the message, which so reveals no IP address to its receiver. */
  readonly automatic?: boolean | undefined;
}

export type SendReply = (from: string, to: string, value: unknown, reply: Reply) => Promise<Sent>;

/** How a message arrived. */
export interface Envelope {
  readonly from: string;
  readonly to: string;
  readonly path: Path;
  readonly source?: Source | undefined;
  /** It came as plain JSON, outside a session. */
  readonly plain: boolean;
  readonly encrypted: boolean;
  /** The sender's runtime URL, even if it is this one. */
  readonly runtime?: string | undefined;
}

const replyOptions: OptionNames<NonNullable<Parameters<Message["reply"]>[1]>> = { code: true };

/** A received message. */
export class Message<T = any, Response = any, Progress = any> {
  /** The sender's verified address. */
  readonly from: string;

  /** The address it was sent to. */
  readonly to: string;

  /** The value that was sent (docs/values.md). */
  readonly value: T;

  /** How it arrived: `local`, `relay` (through the node) or `direct` (over WebRTC). */
  readonly path: Path;

  /** The message type used by plain JSON clients (`create`, `read`, ...); usually empty. */
  readonly type: MessageType;

  /** The status of a response, as in HTTP. */
  readonly code: number | undefined;

  /** Whether the sender is waiting for a response. */
  readonly wantsReply: boolean;

  /** The sender's user, as verified by this runtime's node; undefined for an anonymous sender. */
  readonly user: string | undefined;

  /** The claim `info` of that user's token, such as a name or a role. It is shared, so do not modify it. */
  readonly info: Untyped;

  /** True if no node could read it: it was encrypted end to end, or is local. */
  readonly encrypted: boolean;

  readonly #id: number | undefined;
  readonly #envelope: Envelope;
  readonly #send: SendReply;
  #answered = false;

  /** @internal */
  constructor(envelope: Envelope, { value, type, id, code }: Content, send: SendReply) {
    this.from = envelope.from;
    this.to = envelope.to;
    this.value = value as T;
    this.path = envelope.path;
    this.type = type;
    this.code = code;
    this.wantsReply = id !== undefined && code === undefined;
    this.user = envelope.source?.user;
    this.info = envelope.source?.info;
    this.encrypted = envelope.encrypted;
    this.#id = id;
    this.#envelope = envelope;
    this.#send = send;
  }

  /** The fingerprint of the sender's key, which is proved if `encrypted` is true. Undefined for plain JSON. */
  get fingerprint(): string | undefined {
    const id = readId(toRaw(this).#envelope.runtime);
    return id && fingerprint(id);
  }

  /** The sender's runtime URL, if known. @internal */
  get peer(): string | undefined {
    return toRaw(this).#envelope.source?.peer;
  }

  /** Whether it came as plain JSON. @internal */
  get plain(): boolean {
    return toRaw(this).#envelope.plain;
  }

  /** Whether this request has had its final response. @internal */
  get answered(): boolean {
    return toRaw(this).#answered;
  }

  /**
   * Responds to a request. `code` defaults to 200; below 200 it reports progress, and from 400 it makes the request
   * reject. If this message is not a request, the reply is an ordinary message to its sender.
   */
  reply<Status extends number = number>(
    value: ReplyValue<Response, Progress, Status> | Omissible<Response>,
    options: { code?: Status } = {},
  ): Promise<Sent> {
    const error = optionsError("reply", options, replyOptions);
    if (error) return Promise.reject(error);
    const { code = 200 } = options;
    const message = toRaw(this);
    const { to, from, wantsReply } = message;
    const { plain } = message.#envelope;
    // A publisher may well have sessions.
    if (!wantsReply) return message.#send(to, from, value, { message, plain: plain && !isPublishAddress(to) });
    message.#answered ||= code >= 200;
    return message.#send(to, from, value, { message, id: message.#id, code, plain });
  }
}
