import { aborted, deferred, onAbort } from "../base/async.ts";
import { HyrouteError, rejection } from "../base/errors.ts";
import { checkOptions, type OptionNames } from "../base/option-names.ts";
import { badOption, defaultDeadline, duration } from "../base/options.ts";
import { encodeValue, ownedBytes } from "../base/value.ts";
import type { Port } from "../layers/port.ts";
import type { JobHandler } from "../layers/queues/consumer.ts";
import type { DestinationService, Outgoing } from "../layers/queues/destination-service.ts";
import type {
  BrowsableQueue,
  BrowseOptions,
  ConsumeOptions,
  Delivered,
  PublishOptions,
  QueueMessage,
  QueueRequestOptions,
  Topic,
} from "../layers/queues/destinations.ts";
import type { Replies } from "../layers/queues/replies.ts";

/** Makes a message a call or a reply. */
type Role = Pick<Outgoing, "call" | "replies">;

// A handler may pass a message on with its properties, as in send(value, { ...message }).
const publishOptions: OptionNames<PublishOptions & Delivered> = {
  contentType: true,
  headers: true,
  replyTo: true,
  correlationId: true,
  ttl: true,
  group: true,
  lastValue: true,
  retain: true,
  properties: true,
  priority: true,
  delay: true,
  messageId: true,
  type: true,
  timestamp: true,
  deadline: true,
  signal: true,
  from: false,
  value: false,
  body: false,
  redelivered: false,
  user: false,
  info: false,
  text: false,
};
const requestOptions: OptionNames<QueueRequestOptions> = { ...publishOptions, timeout: true };
const consumeOptions: OptionNames<ConsumeOptions> = {
  durable: true,
  credit: true,
  priority: true,
  concurrency: true,
  selector: true,
  observe: false,
  missed: false,
};
const browseOptions: OptionNames<BrowseOptions> = { selector: true };

/** Creates queue and topic objects. They capture their arguments at the call. */
export class DestinationHandles {
  readonly #port: Port;
  readonly #service: () => DestinationService;
  readonly #keyLasts: boolean;

  constructor(port: Port, service: () => DestinationService, keyLasts: boolean) {
    this.#keyLasts = keyLasts;
    this.#port = port;
    this.#service = service;
  }

  get(kind: string, name: string): BrowsableQueue & Topic {
    const send = async (value: unknown, options?: PublishOptions) =>
      this.#send(kind, name, value, options) as Promise<undefined>;
    const start = async (handler: unknown, wrapped: JobHandler, options?: ConsumeOptions) => {
      checkOptions(`${kind} ${name}`, options, consumeOptions);
      if (options?.durable) this.#checkDurable(this.#service().address(kind, name), options.durable);
      if (typeof handler !== "function") throw badOption(`${kind} ${name}: handler`, "a function", handler);
      return this.#service().consume(kind, name, wrapped, { ...options });
    };
    return {
      address: async () => this.#service().address(kind, name),
      send,
      request: (value, options) => this.#request(name, value, options) as Promise<Delivered<never>>,
      consume: (handler: (message: QueueMessage) => unknown, options) =>
        start(handler, (message, replies) => handler(this.#withReply(message, replies)), options),
      browse: (options) => this.#browse(kind, name, { ...options }),
      publish: send,
      subscribe: (handler, options) => start(handler, (message) => handler(message), options),
    };
  }

  async temporary(): Promise<BrowsableQueue> {
    return this.get("queue", await this.#service().createTemporary());
  }

  // The next run could not find the subscription, which would collect until it stops the topic's publishers.
  #checkDurable(at: string, durable: string): void {
    if (this.#keyLasts || !at.startsWith("topic:///") || at.includes("::")) return;
    const text =
      `${at}: a durable subscription belongs to the runtime's key, which is new on each run; ` +
      `pass store or seed to connect, or consume a named queue such as TOPIC::${durable}`;
    throw new HyrouteError("bad-option", text);
  }

  async *#browse(kind: string, name: string, options: BrowseOptions): AsyncGenerator<Delivered> {
    checkOptions("browse", options, browseOptions);
    yield* this.#service().browse(kind, name, options);
  }

  // Returns undefined for a reply that needs no waiting.
  #send(
    kind: string,
    name: string,
    value: unknown,
    options: PublishOptions = {},
    role?: Role,
  ): Promise<Delivered | undefined> | undefined {
    const target = `${kind} ${name}`;
    checkOptions(target, options, publishOptions);
    const message = this.#capture(target, value, options, role);
    const { result, signal, due } = message;
    const done = this.#service().send(kind, name, message);
    if (done) return undefined;
    // Once the message is posted, the request enforces the deadline and knows more about the cause.
    const cancel = this.#port.after(
      due - this.#port.now(),
      () => message.posted || result.reject(rejection("expired", target, false, this.#port.node().error)),
    );
    const forget = signal && onAbort(signal, () => result.reject(aborted(target, signal, message.posted)));
    const end = (): void => {
      cancel();
      forget?.();
    };
    result.promise.then(end, end);
    return result.promise;
  }

  async #request(name: string, value: unknown, all: QueueRequestOptions = {}): Promise<unknown> {
    checkOptions(`queue ${name}`, all, requestOptions);
    const { timeout, ...options } = all;
    const { replyTo, correlationId }: PublishOptions = options;
    const given = replyTo ?? correlationId;
    if (given !== undefined) throw badOption("replyTo and correlationId of a request", "left out", given);
    const deadline = Math.min(
      duration("deadline", options.deadline) ?? timeout ?? defaultDeadline,
      duration("timeout", timeout) ?? Infinity,
    );
    // One worker must not be able to answer for another.
    const call = crypto.getRandomValues(new Uint32Array(3)).join("-");
    return this.#send("queue", name, value, { ...options, deadline }, { call });
  }

  // Not enumerable, so that a handler can pass on the properties in send(value, { ...message }).
  #withReply(message: Delivered, replies: Replies | undefined): QueueMessage {
    const reply = async (value: unknown, options?: PublishOptions): Promise<void> => {
      const { from, replyTo, correlationId = message.messageId } = message;
      if (!replyTo || !replies)
        throw new HyrouteError("bad-address", `message from ${from} has no replyTo, so it is no request`);
      const kind = /^(?:temp-)?topic:/.test(replyTo) ? "topic" : "queue";
      let sent: Promise<unknown> | undefined;
      try {
        sent = this.#send(kind, replyTo, value, { ...(correlationId && { correlationId }), ...options }, { replies });
      } catch (error) {
        sent = Promise.reject(error);
      }
      if (!sent) return;
      replies.follow(replyTo, sent);
      await sent;
    };
    return Object.defineProperty(message, "reply", { value: reply }) as QueueMessage;
  }

  #capture(target: string, value: unknown, options: PublishOptions, role: Role | undefined): Outgoing {
    const { deadline, signal, headers, ttl, properties: typed, ...properties } = options;
    const limit = duration("deadline", deadline) ?? defaultDeadline;
    if (signal?.aborted) throw aborted(target, signal);
    const body = encodeValue(value ?? null);
    return {
      properties,
      signal,
      ...role,
      result: deferred(),
      headers: headers && entriesOf(headers),
      typed: entriesOf(typed ?? {}),
      ttl: duration("ttl", ttl, true),
      form: body.form,
      field: body.field,
      bytes: ownedBytes(body),
      due: this.#port.now() + limit,
      posted: false,
    };
  }
}

// Also accepts a Map or Headers, whose entries Object.entries would silently miss.
function entriesOf<T>(record: Readonly<Record<string, T>>): [string, T][] {
  return Symbol.iterator in record ? [...(record as unknown as Map<string, T>)] : Object.entries(record);
}
