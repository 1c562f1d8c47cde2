import type { Deferred } from "../../base/async.ts";
import { type HyrouteError, rejection } from "../../base/errors.ts";
import type { Slot } from "../../base/resource.ts";
import { setUp } from "../hibernation.ts";
import type { Port } from "../port.ts";
import type { QueueConsumer, SavedConsumer } from "./consumer.ts";
import type { Delivered, Handler } from "./destinations.ts";

/** A request that waits for its answer. */
export interface Caller {
  readonly target: string;
  readonly answer: Deferred<Delivered>;
  /** Set once the request may have left. */
  id?: string;
}

interface Service {
  create(slot: Slot<string> | undefined): Promise<string>;
  consume(at: string, handler: Handler, slot: Slot<SavedConsumer> | undefined): Promise<QueueConsumer>;
}

/** The temporary queue that all requests of a runtime share. */
export class Answers {
  readonly #port: Port;
  readonly #service: Service;
  readonly #callers = new Set<Caller>();
  readonly #byId = new Map<string | undefined, Caller>();
  #at = "";
  #consumer: QueueConsumer | undefined;
  // Settles when the node has the queue. Undefined whenever that is in doubt.
  #prepared: Promise<void> | undefined;

  constructor(port: Port, service: Service) {
    this.#port = port;
    this.#service = service;
    port.watch((change) => {
      if (this.#consumer && ["down", "up", "recheck"].includes(change)) this.#prepared = undefined;
    });
    port.takesMissed = (topic) => {
      if (topic !== this.#at) return false;
      for (const { target, answer } of this.#byId.values()) answer.reject(rejection("session-reset", target, true));
      return true;
    };
  }

  /**
   * Returns the properties for a request once the runtime is connected and the node has the queue. Otherwise its `ttl`
   * would begin late, or its answer could arrive before the queue is back after a restart.
   */
  async add(caller: Caller): Promise<{ replyTo: string; correlationId: string }> {
    const { promise } = caller.answer;
    const forget = (): void => {
      this.#callers.delete(caller);
      this.#byId.delete(caller.id);
    };
    this.#callers.add(caller);
    promise.then(forget, forget);
    this.#prepared ??= this.#prepare();
    await Promise.race([promise, this.#prepared]);
    // One responder must not be able to answer for another.
    caller.id = crypto.getRandomValues(new Uint32Array(3)).join("-");
    if (this.#callers.has(caller)) this.#byId.set(caller.id, caller);
    return { replyTo: this.#at, correlationId: caller.id };
  }

  /** The requests that wait. */
  get callers(): ReadonlySet<Caller> {
    return this.#callers;
  }

  /** Fails the requests that wait. */
  stop({ code }: HyrouteError): void {
    for (const { target, answer, id } of this.#callers) answer.reject(rejection(code, target, !!id));
  }

  // For a Durable Object both parts are of the kind that receives nothing, so that it hibernates between requests.
  async #prepare(): Promise<void> {
    const port = this.#port;
    const service = this.#service;
    // An answer that nobody waits for is late or a duplicate.
    const receive: Handler = (message) => this.#byId.get(message.correlationId)?.answer.resolve(message);
    try {
      if (this.#consumer) {
        await port.ready();
        await this.#consumer.renew();
        return;
      }
      this.#at ||= await setUp(port, "temporary queue", "answers", (slot: Slot<string> | undefined) =>
        service.create(
          slot && { ...slot, fill: (queue) => slot.fill({ ...queue, busy: () => this.#callers.size > 0 }) },
        ),
      );
      this.#consumer = await setUp(port, "temporary queue", this.#at, (slot: Slot<SavedConsumer> | undefined) =>
        service.consume(this.#at, receive, slot),
      );
    } catch (error) {
      this.#prepared = undefined;
      throw error;
    }
  }
}
