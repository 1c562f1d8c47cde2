import { deferred } from "../../base/async.ts";
import type { HyrouteError } from "../../base/errors.ts";
import type { Port, TimeLimit } from "../port.ts";
import { flushesOf } from "../waiting.ts";
import type { Publisher } from "./publisher.ts";
import type { Registration } from "./registration.ts";

/** What a membership knows of its log. */
export interface LogPart {
  readonly writer: {
    readonly pending: number;
    flush(): Promise<void>;
    sendAll(): void;
  };
  /** The node had forgotten the member, and may have restarted. */
  rejoined(): void;
  stop(error: HyrouteError): void;
}

/** Delivers what a member has handed over, and then tells the node that it leaves. */
export class Departure {
  /** See `Room.beforeLeave`. */
  beforeLeave: (() => Promise<void>) | undefined;
  /** The promise of `beforeLeave` is pending, so messages are still taken. */
  finishing = false;
  /** Settles when the messages that wait for a Blob or the CBOR codec have reached the publisher. */
  encoding: Promise<unknown> | undefined;
  log: LogPart | undefined;
  /** It only reads, so leaving does not wait for it. */
  backgroundLog: LogPart | undefined;
  readonly #port: Port;
  readonly #label: string;
  readonly #publisher: Publisher;
  readonly #registration: Registration;
  readonly #gaveUp = deferred();
  #lost = true;
  #flushing: Promise<void> | undefined;
  #leaving: Promise<void> | undefined;

  constructor(port: Port, label: string, publisher: Publisher, registration: Registration) {
    this.#port = port;
    this.#label = label;
    this.#publisher = publisher;
    this.#registration = registration;
  }

  get openLogs(): LogPart[] {
    return [this.log, this.backgroundLog].filter((log) => log !== undefined);
  }

  /** Delivers the messages, the state and the appends, and warns of what is left when any time limit is up. */
  flush(limit: TimeLimit): Promise<void> {
    void limit.over.then(() => this.giveUp());
    if (!this.#flushing) {
      // `beforeLeave` runs at once, and may call `leave`.
      const done = deferred();
      this.#flushing = done.promise;
      void this.#flush().then(done.resolve);
    }
    return this.#flushing;
  }

  /** The join has failed, so the application has handed over nothing that a flush could lose. */
  skipFlush(): void {
    this.#lost = false;
    this.#flushing ??= Promise.resolve();
  }

  /** Something was delivered. */
  progressed(): void {
    if (this.#flushing) flushesOf(this.#port).progressed();
  }

  giveUp(): void {
    this.finishing = false;
    this.#gaveUp.resolve();
  }

  /** Tells the node, after `flush`. */
  leave(): Promise<void> {
    this.#leaving ??= this.#registration.leave(this.#lost);
    return this.#leaving;
  }

  /** Spares the others the grace period. No answer can be awaited, so the node decides whether messages are lost. */
  leaveWithPage(cached: boolean): void {
    if (!this.#flushing) void this.#finish();
    this.log?.writer.sendAll();
    void this.#publisher.flush();
    // A member that may return resends what is unconfirmed, so the others must remember its position.
    const { pending, last, toNode } = this.#publisher;
    void this.#registration.leave(pending > 0, cached ? undefined : last, toNode);
    if (cached) this.#publisher.suspend();
  }

  returnWithPage(): void {
    if (!this.#leaving) this.#registration.resume();
  }

  async #flush(): Promise<void> {
    const { saving } = this.#registration;
    let unsaved = !!saving;
    const save = saving?.then(() => {
      unsaved = false;
    });
    await Promise.race([Promise.allSettled([this.#send(), save]), this.#gaveUp.promise]);
    const { pending } = this.#publisher;
    const messages = this.#lost && (pending ? `its last ${pending} message(s)` : "its last messages");
    const missing = [messages, unsaved && "its state"].filter(Boolean).join(" and ");
    const text = `${this.#label}: left before ${missing} reached all members`;
    if (missing) this.#port.warn({ code: "undelivered", text });
    const entries = this.log?.writer.pending;
    if (entries)
      this.#port.warn({ code: "undelivered", text: `${this.#label}: left before ${entries} append(s) were stored` });
  }

  async #send(): Promise<void> {
    const finished = await this.#finish();
    const stored = this.log?.writer.flush();
    await this.encoding;
    await this.#publisher.confirm();
    await this.#publisher.flush();
    this.#lost = !finished;
    await stored;
  }

  /** Runs `beforeLeave`, and tells whether it has succeeded. */
  async #finish(): Promise<boolean> {
    if (!this.beforeLeave) return true;
    try {
      this.finishing = true;
      await this.beforeLeave();
      return true;
    } catch {
      return false;
    } finally {
      this.finishing = false;
    }
  }
}
