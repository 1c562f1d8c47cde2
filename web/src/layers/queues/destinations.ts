import type { Untyped } from "../../base/message.ts";

/** The value of a typed property. */
export type PropertyValue = string | boolean | number | bigint;

/** Metadata that travels with a message on a queue or topic. */
export interface Properties {
  /** As in HTTP. Defaults to `application/json` or `application/cbor` unless the value is a string or bytes. */
  contentType?: string;
  /** Application headers. MQTT 3.1.1 clients do not see them. */
  headers?: Readonly<Record<string, string>>;
  /** The queue or topic for replies. */
  replyTo?: string;
  correlationId?: string;
  /** Milliseconds after which the message is no longer delivered. */
  ttl?: number;
  /** All messages of a group go to one consumer, in order, while it stays connected. */
  group?: string;
  /** In a last-value queue, the message replaces a waiting one with the same key. */
  lastValue?: string;
  /** The topic keeps the message and sends it to later subscribers first. */
  retain?: boolean;
  /** Headers that keep their type. They replace `headers` of the same name. A delivery has every header here too. */
  properties?: Readonly<Record<string, PropertyValue | undefined>>;
  /** From 0 to 9. Waiting messages with a higher priority are delivered first. Absent means 4. */
  priority?: number;
  /** Milliseconds before which the message is not delivered. */
  delay?: number;
  /** JMSMessageID. The node neither sets it nor checks it for duplicates. */
  messageId?: string;
  /** JMSType: the application's name for this kind of message. */
  type?: string;
  /** JMSTimestamp, in milliseconds since 1970. */
  timestamp?: number;
}

/** Options of `Queue.send` and `Topic.publish`. */
export interface PublishOptions extends Properties {
  /** Milliseconds from the call within which the node must confirm the message. Default 30,000. */
  deadline?: number;
  /** Stops waiting. A message that has already left may still arrive. */
  signal?: AbortSignal;
}

/** A message from a queue or topic. */
export interface Delivered<T = unknown> extends Omit<Properties, "ttl" | "delay"> {
  /** The fully qualified name that it was sent to. */
  readonly from: string;
  /** The body, decoded by its content type. MQTT 3.1.1 has no content type, so its messages are bytes. */
  readonly value: T;
  readonly body: Uint8Array;
  /** A consumer had this message before and may have handled it. */
  readonly redelivered: boolean;
  /** The sender's user, as verified by the node; undefined for an anonymous sender. */
  readonly user?: string | undefined;
  /** The claim `info` that the sender's token had. */
  readonly info?: Untyped;
  /** The body as text. */
  text(): string;
}

/** Options of `Queue.consume` and `Topic.subscribe`. */
export interface ConsumeOptions {
  /**
   * Names a subscription that keeps collecting while this runtime is away. It belongs to the runtime's key, so outside
   * a page it needs `store` or `seed`.
   */
  durable?: string;
  /**
   * A fixed number of messages to prefetch, up to 4,096. By default the number follows the handler's pace and the round
   * trip, and a slow worker gives back the jobs that it has not begun.
   */
  credit?: number;
  /** Consumers with a higher priority are served first. */
  priority?: number;
  /** How many messages are handled at once. Those of one `group` are still handled one at a time. Default 1. */
  concurrency?: number;
  /** Receives only matching messages. JMS syntax: `region = 'eu' AND total > 100`. */
  selector?: string;
  /** Asks for a subscription that the topic's publishers do not notice, for the console. @internal */
  observe?: true;
  /** Is called in place of the warning `missed`. @internal */
  missed?: () => void;
}

/** Options of `BrowsableQueue.browse`. */
export type BrowseOptions = Pick<ConsumeOptions, "selector">;

/** Options of `Consumer.close`. */
export interface CloseOptions {
  /** Also deletes a durable subscription. */
  forget?: boolean;
  /**
   * Waits up to so many milliseconds until the running handlers have finished and the node has their results. After
   * that, `close` rejects with `expired`, and the handlers go on. A handler must not await such a call.
   */
  wait?: number;
}

/** An active consumer or subscription. */
export interface Consumer {
  /** Stops consuming. Unhandled messages go to other consumers, and running handlers keep theirs. */
  close(options?: CloseOptions): Promise<void>;
}

export type Handler<T = unknown> = (message: Delivered<T>) => unknown;

/** A queue on the node: each message goes to one consumer. */
export interface Queue<T = unknown> {
  /** The fully qualified name, which every protocol understands: queue:///orders. */
  address(): Promise<string>;
  /** Resolves when the message is in the queue. */
  send(value: T, properties?: PublishOptions): Promise<void>;
  /** Calls `handler` with each message. Returning acknowledges the message; throwing has it redelivered. */
  consume(handler: Handler<T>, options?: ConsumeOptions): Promise<Consumer>;
}

/** The queue that a runtime returns. `Reply` is the type of the answers to its requests. */
export interface BrowsableQueue<T = unknown, Reply = unknown> extends Queue<T> {
  /** Yields the waiting messages in delivery order, and leaves them in the queue. */
  browse(options?: BrowseOptions): AsyncIterable<Delivered<T>>;
  /**
   * Sends a value, and resolves with the answer that a consumer gives with `reply`. Rejects with `listener-failed` as
   * soon as the request is given up or its answer cannot be sent, and with `no-answer` at the deadline. A request that
   * no consumer has begun by then expires.
   */
  request<Answer extends Reply = Reply>(value: T, options?: QueueRequestOptions): Promise<Delivered<Answer>>;
  consume(handler: (message: QueueMessage<T, Reply>) => unknown, options?: ConsumeOptions): Promise<Consumer>;
}

/** Options of `BrowsableQueue.request`, which sets `replyTo` and `correlationId` itself. */
export interface QueueRequestOptions extends Omit<PublishOptions, "replyTo" | "correlationId"> {
  /** Milliseconds from the call within which the answer must arrive. Default `timeout`, or else 30,000. */
  deadline?: number;
  /** The same as `deadline`. The shorter one counts. */
  timeout?: number;
}

/** A message that a handler gets from a queue. */
export interface QueueMessage<T = unknown, Reply = unknown> extends Delivered<T> {
  /**
   * Sends an answer to `replyTo`, with the message's `correlationId`, or else its `messageId`. Rejects with
   * `bad-address` if there is no `replyTo`, but not if the caller has gone.
   */
  reply(value: Reply, options?: PublishOptions): Promise<void>;
}

/** A topic on the node: each message goes to every subscriber. */
export interface Topic<T = unknown> {
  /** The fully qualified name: topic:///news. */
  address(): Promise<string>;
  /** Resolves when every subscription has the message. */
  publish(value: T, properties?: PublishOptions): Promise<void>;
  /** Like `Queue.consume`. The topic may be a pattern: news.*.sport, news.#. */
  subscribe(handler: Handler<T>, options?: ConsumeOptions): Promise<Consumer>;
}

const uri = /^(?:(temp)-)?(queue|topic):\/\/([^?]*)(\?.*)?$/is;

/** The fully qualified name of what an application calls a queue or a topic (Addressing Behavior Use Cases, 4 and 5), or what is wrong with it. */
export function qualify(kind: string, name: string): string | { problem: string } {
  const wrong = (problem: string) => ({ problem });
  if (strange.test(name)) return wrong("name contains a control character or an unpaired surrogate");
  const [, temporary = "", scheme, full] = uri.exec(name) ?? [];
  let [, path = "", query = ""] = /^([^?]*)(\?.*)?$/s.exec(name) ?? [];
  let host = "";
  if (scheme !== undefined) {
    if (scheme.toLowerCase() !== kind) return wrong(`it is a ${scheme.toLowerCase()}`);
    query = uri.exec(name)![4] ?? "";
    const slash = full!.indexOf("/");
    host = full!.slice(0, Math.max(0, slash)).toLowerCase();
    path = full!.slice(slash + 1);
    if (slash > 0 && !/^(?:\[[\d.:a-f]+\]|[a-z\d.-]+)(?::\d{1,5})?$/.test(host)) return wrong(`${host} is not a valid host; write a name with slashes as ${kind}:///a/b`);
  }
  if (path === "") return wrong("name is empty");
  const parts = path.split("::");
  if (parts.length > 2 || parts.includes("") || parts[1]?.startsWith(":")) return wrong(":: may appear once, with a name on each side");
  let decoded = parts;
  try {
    if (scheme !== undefined) decoded = parts.map(decodeURIComponent);
  } catch {
    return wrong("name contains invalid percent-encoding");
  }
  if (decoded.some((part) => strange.test(part))) return wrong("name contains a control character");
  const [called, queue] = decoded;
  return `${temporary && "temp-"}${kind}://${host}/${encode(tidy(called!))}${queue === undefined ? "" : `::${encode(queue)}`}${ordered(query)}`;
}

/** Parameters in the order of their keys. */
function ordered(query: string): string {
  const key = (pair: string) => pair.split("=", 1)[0]!;
  return query.length < 2 ? "" : `?${query.slice(1).split("&").sort((a, b) => (key(a) < key(b) ? -1 : 1)).join("&")}`;
}

const strange = /[\0-\x1f\x7f-\x9f]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/;

/** The one form of a name: a backslash that escapes nothing is doubled. */
function tidy(name: string): string {
  return name.replace(/(?:\\[\\.]|[^.])+/g, (word) => (/^\\[*#]$/.test(word) ? word : word.replace(/\\[\\.]?/g, (found) => (found === "\\" ? "\\\\" : found))));
}

// What could be read as something else. Wildcards, dots and single colons stay as they are.
function encode(part: string): string {
  return encodeURIComponent(part).replace(/%(?:2F|23|24|26|2B|2C|3B|3D|40|5B|5D)/g, decodeURIComponent).replace(/(%3A)+/g, (colons) => (colons.length > 3 ? colons : ":"));
}
