import { type Deferred, deferred } from "../../base/async.ts";
import { concat } from "../../base/bytes.ts";
import { HyrouteError, rejection } from "../../base/errors.ts";
import { badOption, defaultDeadline } from "../../base/options.ts";
import type { Slot } from "../../base/resource.ts";
import { Sequencer } from "../../base/sequencer.ts";
import { type Body, formCbor, formJson, formText } from "../../base/value.ts";
import { runOf, setUp } from "../hibernation.ts";
import type { Layer, Port, TimeLimit, Work } from "../port.ts";
import { closeTime, sleep, withFreshLogin, within } from "../waiting.ts";
import { readPages } from "./browse.ts";
import { type JobHandler, QueueConsumer, type SavedConsumer } from "./consumer.ts";
import { isCborType, readJob, toDelivered } from "./delivered.ts";
import {
  type BrowseOptions,
  type ConsumeOptions,
  type Consumer,
  type Delivered,
  type Properties,
  type PropertyValue,
  qualify,
} from "./destinations.ts";
import { Intake } from "./intake.ts";
import { extendedFields, selectorOf } from "./properties.ts";
import { maxQuickReply, type Replies } from "./replies.ts";
import { type Head, line, Requests, retryDelay } from "./requests.ts";
import { SendOrder } from "./send-order.ts";
import { TopicServices } from "./topic-services.ts";

// Within the default deadline of the messages that wait for the next object of that name.
const destroyedJobTime = 25_000;

const contentTypes: Readonly<Record<number, string>> = {
  [formJson]: "application/json",
  [formCbor]: "application/cbor",
};

/** A message for a queue or topic, as captured at the call. */
export interface Outgoing extends Body {
  readonly properties: Omit<Properties, "headers" | "ttl" | "properties">;
  readonly typed: [string, PropertyValue | undefined][];
  readonly headers: [string, string][] | undefined;
  readonly ttl: number | undefined;
  readonly signal: AbortSignal | undefined;
  /** When the deadline passes, on the port's clock. */
  readonly due: number;
  /** Has a value only for a call. */
  readonly result: Deferred<Delivered | undefined>;
  /** Set for a call: a send that resolves with a worker's answer, and expires at `due`. It is the correlation ID. */
  readonly call?: string;
  /** Set for a reply, which is still taken while the runtime closes. */
  readonly replies?: Replies;
  /** The node may have the message. */
  posted: boolean;
}

/** The layer of queues and topics. */
export class DestinationService implements Layer, Work {
  readonly #port: Port;
  readonly #requests: Requests;
  readonly #topics: TopicServices;
  readonly #consumers = new Set<QueueConsumer>();
  readonly #intakes = new Set<Intake>();
  readonly #order = new Sequencer();
  // The sends that are under way, or that wait for a Blob.
  readonly #sending = new Set<Outgoing>();
  // The calls among them, with their destinations.
  readonly #calls = new Map<Outgoing, string>();
  readonly #sends: SendOrder;
  // Set by a drain: the requests that were waiting when it began. Later ones might never cease.
  #earlierCalls: Outgoing[] | undefined;
  // Why no more calls are taken. Sends that were taken go on until the requests end.
  #closed: HyrouteError | undefined;

  constructor(port: Port) {
    this.#port = port;
    this.#requests = new Requests(port);
    this.#topics = new TopicServices(port, this.#requests);
    this.#sends = new SendOrder(port.self().run, () => sleep(port, retryDelay));
    port.watch((change) => {
      // The node would otherwise keep the subscriptions of a closed tab, as it does through an outage.
      if (change === "unload") this.#leaveWithPage();
    });
  }

  /** The deliveries that wait for a handler. */
  get waiting(): number {
    return [...this.#consumers].reduce((sum, consumer) => sum + consumer.waiting, 0);
  }

  get busy(): boolean {
    return (
      [...this.#consumers].some((consumer) => consumer.idle) ||
      [...this.#intakes].some((intake) => intake.opening) ||
      !!this.#earlierCalls?.some((call) => this.#calls.has(call))
    );
  }

  calls(): Iterable<object> {
    return this.#calls.keys();
  }

  // A cycle of calls that has one to a name is broken by the listeners of that name.
  admit(_stalled: boolean, own: boolean): void {
    this.#earlierCalls ??= [...this.#calls.keys()];
    for (const intake of this.#intakes) intake.admit(own);
  }

  /** The fully qualified name. Throws `bad-address`. */
  address(kind: string, name: string): string {
    const result = typeof name === "string" ? qualify(kind, name) : { problem: "the name must be a string" };
    if (typeof result === "string") return result;
    throw new HyrouteError("bad-address", `${kind} ${JSON.stringify(name)}: ${result.problem}`, { reason: "bad-name" });
  }

  /** Sends a message and settles its `result`. Returns true for a reply that needs no waiting. */
  send(kind: string, name: string, message: Outgoing): boolean {
    const at = this.address(kind, name);
    const { form, bytes, properties, headers, ttl, result, call, replies } = message;
    const closed = replies ? this.#requests.ended : this.#closed;
    if (closed) throw closed;
    const contentType = properties.contentType ?? contentTypes[form];
    if (form === formCbor && !isCborType(contentType)) {
      throw new HyrouteError(
        "unsupported-payload",
        `${at}: ${message.field} needs the content type application/cbor; to use ${contentType}, send a Uint8Array`,
      );
    }
    for (const [key, value] of headers ?? [])
      if (typeof value !== "string" && value != null) throw badOption(`header ${key}`, "a string", value);
    const head = {
      ...properties,
      ...extendedFields(properties, message.typed, headers, ttl),
      at,
      contentType,
      text: form === formText || form === formJson,
      ttl,
      reply: replies && true,
    };
    const small = !(bytes instanceof Promise) && bytes.length <= maxQuickReply;
    if (replies && small && at.startsWith("temp-") && this.#port.node().connected) {
      replies.post({ ...head, posted: true, wait: defaultDeadline }, bytes);
      return true;
    }
    this.#requests.releaseReplies();
    const forget = (): void => {
      this.#sending.delete(message);
      this.#calls.delete(message);
    };
    this.#sending.add(message);
    result.promise.then(forget, forget);
    if (call) this.#calls.set(message, at);
    const { connected, opening } = this.#port.node();
    const enqueue = (): void => this.#enqueue(at, head, message);
    // A call must not wait in the session, where its time to live would not run.
    if (!call || connected || opening) enqueue();
    else this.#awaitConnection(result.promise).then(enqueue, result.reject);
    return false;
  }

  // Posts a message after the earlier ones to its destination, which may be waiting for a Blob.
  #enqueue(at: string, head: Head, message: Outgoing): void {
    const { bytes, result } = message;
    const post = (body: Uint8Array): void => {
      this.#post(at, head, body, message).then(result.resolve, result.reject);
    };
    if (!(bytes instanceof Promise) && !this.#order.has(at)) post(bytes);
    else {
      this.#order.add(at, async () => {
        await Promise.race([result.promise as Promise<undefined>, bytes]).then(
          (body) => body && post(body),
          result.reject,
        );
      });
    }
  }

  // The change `up` can come before the node has answered the login.
  #awaitConnection(ended: Promise<unknown>): Promise<unknown> {
    const up = deferred();
    const stop = this.#port.watch((change) => change === "up" && up.resolve());
    const connected = Promise.race([ended, up.promise, this.#port.ready()]);
    connected.then(stop, stop);
    return connected;
  }

  async consume(kind: string, name: string, handler: JobHandler, options: ConsumeOptions): Promise<Consumer> {
    const at = this.address(kind, name);
    const start = (slot?: Slot<SavedConsumer>): Promise<QueueConsumer> => this.#consume(at, handler, options, slot);
    const consumer = await setUp(this.#port, "consumer", options.durable || at, start);
    const intake = new Intake(consumer, (concurrency) =>
      this.#consume(at, handler, { ...options, concurrency, credit: concurrency }),
    );
    // Running work may wait for a temporary queue, or for a non-durable subscription that it makes during a drain.
    const isPrivate = at.startsWith("temp-") || (this.#earlierCalls && !consumer.leased);
    if (!isPrivate) this.#intakes.add(intake);
    return { close: (how) => intake.close(how ?? {}, () => this.#intakes.delete(intake)) };
  }

  async #consume(
    at: string,
    handler: JobHandler,
    options: ConsumeOptions,
    slot?: Slot<SavedConsumer>,
  ): Promise<QueueConsumer> {
    const port = this.#port;
    // The request names the consumer's address, which depends on the node's domain.
    const waits = !port.self().final || this.#loggingIn;
    if (waits && !port.node().opening) await this.#ready(at);
    if (this.#closed) throw this.#closed;
    const consumer = new QueueConsumer(port, this.#requests, this.#topics, at, handler, options, slot);
    this.#consumers.add(consumer);
    void consumer.released.promise.then(() => this.#consumers.delete(consumer));
    if (slot?.saved) await consumer.resume(slot.intact());
    else await consumer.start(this.#loggingIn && port.node().opening ? this.#ready(at) : undefined);
    return consumer;
  }

  browse(kind: string, name: string, options: BrowseOptions): AsyncIterable<Delivered> {
    const at = this.address(kind, name);
    const selector = selectorOf(options);
    return readPages(async (position) => {
      if (this.#loggingIn) await this.#ready(at);
      return withFreshLogin(this.#port, () => this.#requests.request(at, { do: "browse", at, selector, position }));
    });
  }

  /** Creates a temporary queue and returns its name. */
  createTemporary(): Promise<string> {
    return setUp(this.#port, "temporary queue", "", (slot?: Slot<string>) => this.#createTemporary(slot));
  }

  async #createTemporary(slot: Slot<string> | undefined): Promise<string> {
    if (this.#loggingIn) await this.#ready("temporary queue");
    this.#requests.holdsResources = true;
    const head = { do: "temporary", at: "anycast", life: runOf(this.#port) };
    const at = slot?.saved ?? (await this.#requests.request("temporary queue", head)).at;
    slot?.fill({
      address: this.#requests.newAddress(),
      ended: () => !!this.#closed,
      save: () => at,
      ending: () => ({ to: this.#requests.service, value: line({ do: "close", at }) }),
    });
    return at;
  }

  /** Waits for the sends that are under way, and for the acknowledgements of the handlers that finish in time. */
  async flush(limit: TimeLimit): Promise<void> {
    for (const consumer of this.#consumers) consumer.stop();
    this.#refuse(new HyrouteError("closed", "this runtime is closed"));
    // The receipt for this message also covers the lazy ones before it.
    if (this.#requests.notices.size > 0 && this.#port.node().connected)
      this.#requests.notifyOnce({ do: "accept" }).catch(() => undefined);
    await this.#awaitHandlers();
    const work = [...[...this.#sending].map(({ result }) => result.promise), ...this.#requests.notices];
    await Promise.race([limit.over, Promise.all(work.map((done) => done.then(limit.renew, limit.renew)))]);
    this.#requests.ended = this.#closed;
    // A send that is left fails by itself.
    const { size } = this.#requests.notices;
    const text = `closed with ${size} unconfirmed acknowledgement(s); those messages may be delivered again`;
    if (size > 0) this.#port.warn({ code: "undelivered", text });
  }

  // Handlers get little time, because they may be waiting for the close. They do not wait for an object's destruction.
  async #awaitHandlers(): Promise<void> {
    const idle = Promise.all([...this.#consumers].map((consumer) => consumer.idle));
    const reused = this.#port.hibernation?.destroyed;
    if (!reused) return sleep(this.#port, closeTime, idle);
    // The next object of that name must not get the job that has destroyed this one.
    const accepted = reused.then(() => {
      for (const consumer of this.#consumers) consumer.acceptRunning();
    });
    await sleep(this.#port, destroyedJobTime, Promise.race([idle, accepted]));
  }

  /** Releases consumers and temporary queues on the node. */
  leave(): Promise<unknown> | undefined {
    const { connected, opening } = this.#port.node();
    const holders = this.#holders;
    if (holders.length === 0 || (!connected && !opening)) return undefined;
    return Promise.all(holders.map((service) => service.once(this.#leaveRequest)));
  }

  stop(error: HyrouteError): void {
    this.#refuse(error);
    this.#requests.ended = error;
    // The request of a posted message knows whether the node may have it.
    for (const { posted, result } of this.#sending) if (!posted) result.reject(error);
  }

  // It asks for no answer, which would reach the next page if that keeps the session.
  #leaveWithPage(): void {
    if (!this.#port.node().connected) return;
    for (const service of this.#holders) service.notifyOnce(this.#leaveRequest).catch(() => undefined);
  }

  get #holders(): Requests[] {
    return [this.#requests, this.#topics.used].filter((service): service is Requests => !!service?.holdsResources);
  }

  get #leaveRequest(): Head {
    return { do: "leave", life: runOf(this.#port), running: [...this.#consumers].flatMap(({ running }) => running) };
  }

  /** A request would now wait until its deadline, even if the node refuses every token. */
  get #loggingIn(): boolean {
    const { connected, renewable } = this.#port.node();
    return renewable && !connected;
  }

  #ready(label: string): Promise<void> {
    const port = this.#port;
    return within(port, { label, deadline: defaultDeadline }, (ended) => Promise.race([ended, port.ready()]));
  }

  #refuse(error: HyrouteError): void {
    this.#closed = error;
    for (const [{ result, posted }, at] of this.#calls) result.reject(rejection(error.code, at, posted));
    for (const consumer of this.#consumers) consumer.stop();
  }

  /** The ms for which the node may hold a send at a rate limit or a full queue. */
  #timeLeft({ due }: Outgoing): number {
    return Math.max(1, Math.floor(due - this.#port.now()));
  }

  async #post(at: string, head: Head, body: Uint8Array, message: Outgoing): Promise<Delivered | undefined> {
    const { due, signal, call } = message;
    const place = this.#sends.add(!!call);
    if (call) {
      Object.assign(head, { call: true, correlationId: call, life: runOf(this.#port) });
      this.#requests.holdsResources = true;
    }
    const encode = (maybe: boolean): Uint8Array => {
      if (call && message.posted) head.again = true;
      message.posted = true;
      const wait = this.#timeLeft(message);
      if (call) head.ttl = Math.min(message.ttl || Infinity, wait);
      // The ID lets the node recognise a retry.
      return concat([
        line({ ...head, id: place.id, afterId: this.#sends.after(place), try: maybe ? 2 : 1, wait }),
        body,
      ]);
    };
    const pause = (): Promise<void> => this.#sends.turn(place);
    const lazy = !!call && body.length <= maxQuickReply;
    try {
      if (this.#sends.paused) await pause();
      const response = await this.#requests.repeat<Uint8Array>(at, { due, place, call, lazy, signal, encode, pause });
      return call ? toDelivered(readJob(response)) : undefined;
    } catch (error) {
      const { code, maybe } = error as HyrouteError;
      // The node would keep the call until its deadline.
      if (call && signal?.aborted) this.#requests.notifyOnce({ do: "close", calls: [call] }).catch(() => undefined);
      // The receipt for a call may come after a short deadline.
      throw call && code === "expired" && maybe ? rejection("no-answer", at, true) : error;
    } finally {
      this.#sends.remove(place);
    }
  }
}
