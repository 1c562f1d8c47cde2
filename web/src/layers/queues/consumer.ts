import { deferred } from "../../base/async.ts";
import { type HyrouteError, messageOf } from "../../base/errors.ts";
import { inCurrentZone } from "../../base/frameworks.ts";
import { KeyedQueue } from "../../base/keyed-queue.ts";
import { concurrencyOf } from "../../base/options.ts";
import { report } from "../../base/report.ts";
import type { Endpoint, Incoming, Port } from "../port.ts";
import { sleep, withFreshLogin } from "../waiting.ts";
import { type Job, readJob, toDelivered } from "./delivered.ts";
import type { ConsumeOptions, Handler } from "./destinations.ts";
import { Lease } from "./lease.ts";
import { selectorOf } from "./properties.ts";
import { type Requests, retryDelay } from "./requests.ts";
import { ReturnedGroups } from "./returned-groups.ts";

// Shorter than the node's lease. Renewing also recreates the consumer on a node that has restarted.
const renewInterval = 4000;
const closeWait = 5000;
const defaultCredit = 64;
const maxCredit = 4096;
const maxReason = 256;

interface Prefetched {
  readonly job: Job;
  readonly renewals: number;
}

/** Runs a handler for the messages of one queue or subscription, and acknowledges them. */
export class QueueConsumer {
  /** Resolves when the consumer is closed or has failed to start. */
  readonly released = deferred();
  readonly #port: Port;
  readonly #requests: Requests;
  readonly #at: string;
  readonly #handler: Handler;
  readonly #durable: string | undefined;
  readonly #concurrency: number;
  // Nobody else gets the messages of a plain topic subscription, so those never go stale.
  readonly #leased: boolean;
  readonly #endpoint: Endpoint;
  readonly #lease: Lease;
  readonly #prefetched = new KeyedQueue<Prefetched>(({ job }) => job.group || job);
  readonly #returns = new ReturnedGroups();
  readonly #handling = new Set<number>();
  readonly #atMostOneLeft = deferred();
  readonly #idle = deferred();
  readonly #withdrawal = new AbortController();
  #workers = 0;
  #cancelRenewal: (() => void) | undefined;
  #lastRefusal = "";
  #stopped = false;

  constructor(port: Port, requests: Requests, at: string, handler: Handler, options: ConsumeOptions) {
    const { durable, priority } = options;
    const selector = selectorOf(options);
    const to = requests.newAddress();
    this.#port = port;
    this.#requests = requests;
    this.#at = at;
    this.#handler = inCurrentZone(handler);
    this.#durable = durable;
    this.#concurrency = concurrencyOf(options) ?? 1;
    this.#leased = !!durable || /^(?:temp-)?queue:|::/.test(at);
    const credit = options.credit ?? Math.min(Math.max(this.#concurrency, defaultCredit), maxCredit);
    this.#lease = new Lease(port, () => {
      const head = {
        do: selector ? "consume2" : "consume",
        at,
        to,
        life: port.self().run,
        durable,
        credit,
        concurrency: Math.min(this.#concurrency, maxCredit),
        priority,
        selector,
      };
      return requests.request(at, head, this.#withdrawal.signal);
    });
    this.#endpoint = port.open(to, (message) => this.#receive(message));
  }

  /** `login` is set if the request follows a login that may fail. It is then withdrawn. */
  async start(login: Promise<void> | undefined): Promise<void> {
    try {
      await Promise.all([login, withFreshLogin(this.#port, () => this.#lease.renew())]);
    } catch (error) {
      this.#withdrawal.abort();
      this.#release();
      throw error;
    }
    this.#renewLater();
  }

  /** Starts no more handlers. The node gives the prefetched messages to others. */
  stop(): void {
    this.#stopped = true;
    this.#prefetched.clear();
    this.#cancelRenewal?.();
  }

  /** After `stop`: resolves when no handler is running. */
  get idle(): Promise<void> | undefined {
    return this.#handling.size > 0 ? this.#idle.promise : undefined;
  }

  async close(forget = false): Promise<void> {
    this.stop();
    if (this.#requests.ended && !forget) return;
    // The node keeps one message for a closed consumer. The wait is bounded because handlers may await this call.
    if (this.#handling.size > 1) await sleep(this.#port, closeWait, this.#atMostOneLeft.promise);
    const [delivery] = this.#handling;
    try {
      await this.#requests.request(this.#at, {
        do: "close",
        to: this.#endpoint.address,
        delivery,
        durable: forget ? this.#durable : undefined,
      });
    } finally {
      this.#release();
    }
  }

  #release(): void {
    this.stop();
    this.#endpoint.close();
    this.released.resolve();
  }

  // The credit bounds what is queued here, so the session is acknowledged at once, however slow the handler is.
  #receive({ from, value }: Incoming): void {
    // Only the node may say who sent a message.
    if (this.#stopped || from !== this.#requests.service) return;
    this.#prefetched.push({ job: readJob(value), renewals: this.#lease.requested });
    if (this.#workers < this.#concurrency) void this.#work();
  }

  async #work(): Promise<void> {
    this.#workers++;
    for (let next = this.#prefetched.take(); next; next = this.#prefetched.take()) {
      if (next.job.group) this.#prefetched.lock(next);
      let ours = !this.#returns.skips(next.job) && this.#isOurs(next, 0);
      for (let confirmed = 0; ours === undefined; ours = this.#isOurs(next, confirmed)) {
        if (await this.#renew()) confirmed++;
        else if (!this.#stopped) await sleep(this.#port, retryDelay);
      }
      if (ours) await this.#handle(next.job);
      this.#prefetched.finish(next);
    }
    this.#workers--;
  }

  #isOurs({ job, renewals }: Prefetched, confirmed: number): boolean | undefined {
    return !this.#stopped && (!this.#leased || !job.epoch || this.#lease.covers(job.epoch, renewals, confirmed));
  }

  async #handle(job: Job): Promise<void> {
    const { delivery } = job;
    const handler = this.#handler;
    let outcome: { do: string; reason?: string } = { do: "accept" };
    this.#handling.add(delivery);
    try {
      await handler(toDelivered(job));
    } catch (cause) {
      this.#returns.add(job);
      outcome = { do: "return", reason: reasonOf(cause) };
      this.#port.warn({ code: "listener", text: `a handler of ${this.#at} threw`, cause });
      report(cause);
    }
    this.#handling.delete(delivery);
    this.#requests.notify({ ...outcome, to: this.#endpoint.address, delivery });
    if (this.#stopped && this.#handling.size <= 1) this.#atMostOneLeft.resolve();
    if (this.#stopped && this.#handling.size === 0) this.#idle.resolve();
  }

  #renewLater(): void {
    if (this.#stopped) return;
    this.#cancelRenewal = this.#port.after(renewInterval, () => this.#renew().then(() => this.#renewLater()), true);
  }

  // Reports each refusal once. A node that cannot be reached is simply asked again.
  async #renew(): Promise<boolean> {
    try {
      await this.#lease.renew();
      this.#lastRefusal = "";
      return true;
    } catch (cause) {
      const { reason, message } = cause as HyrouteError;
      if (reason && !this.#stopped && message !== this.#lastRefusal) {
        this.#lastRefusal = message;
        this.#port.warn({ code: "refused", text: message, cause });
        report(cause);
      }
      return false;
    }
  }
}

/** What a dead letter says of the handler's failure. */
function reasonOf(cause: unknown): string | undefined {
  return [...messageOf(cause).slice(0, 2 * maxReason)].slice(0, maxReason).join("") || undefined;
}
