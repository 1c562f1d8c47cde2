import { deferred } from "../../base/async.ts";
import type { HyrouteError } from "../../base/errors.ts";
import type { Port, TimeLimit } from "../port.ts";
import type { Publisher } from "./publisher.ts";
import type { Registration } from "./registration.ts";
import { Uplink } from "./uplink.ts";

const transferPoll = 1000;

/** What a membership knows of its log. */
export interface LogPart {
  readonly writer: {
    readonly pending: number;
    flush(): Promise<void>;
    sendAll(): void;
  };
  readonly service: { transferring(reads: boolean): boolean };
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
  // Of `leave` and of closing the runtime. Whichever ends first ends the flush.
  readonly #limits: TimeLimit[] = [];
  readonly #gaveUp = deferred();
  #lost = true;
  #flushing: Promise<void> | undefined;
  #leaving: Promise<void> | undefined;
  #stopWatching: (() => void) | undefined;
  // When the runtime's uploads would have crossed a slow link. Only progress renews it, so a retry buys no time.
  #uploadedBy: number | undefined;

  constructor(port: Port, label: string, publisher: Publisher, registration: Registration) {
    this.#port = port;
    this.#label = label;
    this.#publisher = publisher;
    this.#registration = registration;
  }

  get openLogs(): LogPart[] {
    return [this.log, this.backgroundLog].filter((log) => log !== undefined);
  }

  /** Delivers the messages, the state and the appends, and warns of what is left when the time is up. */
  flush(limit: TimeLimit): Promise<void> {
    this.#limits.push(limit);
    void limit.over.then(() => this.giveUp());
    if (!this.#flushing) {
      // `beforeLeave` runs at once, and may call `leave`.
      const done = deferred();
      this.#flushing = done.promise;
      void this.#flush().then(done.resolve);
    }
    return this.#flushing;
  }

  /** Something was delivered. */
  progressed(): void {
    this.#uploadedBy = undefined;
    this.#renewLimits();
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
    void this.#registration.leave(this.#publisher.pending > 0, cached ? undefined : this.#publisher.last);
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
    this.#watchTransfers();
    await Promise.race([Promise.allSettled([this.#send(), save]), this.#gaveUp.promise]);
    this.#stopWatching?.();
    const { pending } = this.#publisher;
    const messages = this.#lost && (pending ? `its last ${pending} message(s)` : "its last messages");
    const missing = [messages, unsaved && "its state"].filter(Boolean).join(" and ");
    const text = `${this.#label}: left before ${missing} reached all members`;
    if (missing) this.#port.warn({ code: "undelivered", text });
    const entries = this.log?.writer.pending;
    if (entries)
      this.#port.warn({ code: "undelivered", text: `${this.#label}: left before ${entries} append(s) were stored` });
  }

  // One request can take longer than the time limit. `beforeLeave` may wait for reads too.
  #watchTransfers(): void {
    this.#stopWatching = this.#port.after(transferPoll, () => {
      const now = this.#port.now();
      this.#uploadedBy ??= now + Uplink.of(this.#port).delay;
      const uploading = this.#port.node().connected && now + transferPoll < this.#uploadedBy;
      if (uploading || this.log?.service.transferring(this.finishing)) this.#renewLimits();
      this.#watchTransfers();
    });
  }

  #renewLimits(): void {
    for (const limit of this.#limits) limit.renew();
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
