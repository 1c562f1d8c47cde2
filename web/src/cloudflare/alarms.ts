import type { Listening } from "./listening.ts";
import type { AlarmStorage } from "./platform.ts";
import type { SqlStore } from "./sql-store.ts";

/** An object that is evicted with unsent messages starts again within this time. */
export const recoveryDelay = 10_000;
// As on the platform.
const firstRetry = 2000;
const maxRetries = 6;

/** The argument of `onAlarm`. */
export interface AlarmInfo {
  /** How often this alarm has been retried. */
  retryCount: number;
  /** True if an earlier attempt failed. */
  isRetry: boolean;
  /** The time that the alarm was set for, in milliseconds since 1970. */
  scheduledTime?: number;
}

/** The record `alarms`. `application` is the next attempt; for a retry, `scheduledTime` is the time that was set. */
interface Stored {
  application?: number | undefined;
  retryCount?: number;
  scheduledTime?: number;
}

/**
 * Shares an object's only alarm between the application, for which this is the usual API, and the runtime. The
 * application's time is only in storage, so it rolls back with a transaction. The runtime's is only in memory, and is
 * never taken back, because that would cost rows: an alarm that finds no pending message does nothing.
 */
export class Alarms implements AlarmStorage {
  readonly #platform: AlarmStorage;
  readonly #store: SqlStore;
  readonly #listening: Listening;
  readonly #hasMessages: () => boolean;
  readonly #adoption: Promise<void> | undefined;
  #runtime: number | undefined;
  // The platform's alarm, if there is one, was set before the class extended HyrouteObject.
  #inherited: boolean;
  // The stored retry count while the application's handler runs. Setting the alarm again changes the stored one.
  #running: number | undefined;

  /** `hasMessages` tells whether the stored state has unsettled messages. */
  constructor(platform: AlarmStorage, store: SqlStore, listening: Listening, hasMessages: () => boolean) {
    this.#hasMessages = hasMessages;
    this.#platform = platform;
    this.#store = store;
    this.#listening = listening;
    this.#inherited = !store.has("alarms") && !store.has("state");
    if (this.#inherited) this.#adoption = platform.getAlarm().then((time) => this.#adopt(time));
  }

  /** When the runtime is to be woken, as far as this instance knows. */
  get runtime(): number {
    return this.#runtime ?? Infinity;
  }

  set runtime(time: number) {
    this.#runtime = time;
    void this.update();
  }

  /** The application's handler runs. Until it ends, the platform fires no other alarm. */
  get busy(): boolean {
    return this.#running !== undefined;
  }

  async getAlarm(): Promise<number | null> {
    await this.#adoption;
    const { application, scheduledTime } = this.#stored;
    return application === undefined || this.#handling ? null : (scheduledTime ?? application);
  }

  async setAlarm(time: number | Date): Promise<void> {
    if (!(Number.isFinite(+time) && +time > 0)) throw new TypeError(`setAlarm needs a time after 1970, got ${time}`);
    await this.#setApplication({ application: Math.max(Math.trunc(+time), Date.now()) });
  }

  deleteAlarm(): Promise<void> {
    return this.#setApplication({});
  }

  /** Deletes the alarm for both, before all storage is deleted. */
  clear(): Promise<void> {
    this.#runtime = undefined;
    return this.#platform.deleteAlarm();
  }

  /** The platform's alarm fired. The runtime's use of it would cancel the platform's retries, so they are made here. */
  async fire(fired: number, resume: () => Promise<void>, handler: (info: AlarmInfo) => unknown): Promise<void> {
    this.#adopt(fired);
    const now = Math.max(Date.now(), fired);
    const pending = this.#hasMessages();
    const { application = Infinity, retryCount = 0, scheduledTime = application } = this.#stored;
    // The next alarm is set first, which covers a failure or an eviction from here on.
    if ((this.#runtime ?? now) <= now) this.#runtime = pending ? now + recoveryDelay : undefined;
    const checked = this.#listening.checkAt <= now && this.#listening.check();
    if (application > now) {
      if (this.#next() < Infinity) void this.update();
      await Promise.all([checked, pending && resume()]);
      return;
    }
    const retry = retryCount < maxRetries ? now + firstRetry * 2 ** retryCount : undefined;
    this.#running = retryCount + 1;
    void this.#setApplication({ application: retry, retryCount: this.#running, scheduledTime });
    try {
      if (pending) await resume();
      await handler({ retryCount, isRetry: retryCount > 0, scheduledTime });
      if (this.#handling) await this.deleteAlarm();
    } catch (error) {
      console.error(error);
    }
    this.#running = undefined;
    await checked;
  }

  get #stored(): Stored {
    return this.#store.getJson("alarms") ?? {};
  }

  get #handling(): boolean {
    return this.busy && this.#running === this.#stored.retryCount;
  }

  #adopt(time: number | null): void {
    if (!time || !this.#inherited) return;
    this.#inherited = false;
    this.#store.putJson("alarms", { application: time } satisfies Stored);
  }

  #setApplication(stored: Stored): Promise<void> {
    // An empty record would keep the storage of a destroyed object from being freed.
    if (stored.application || this.#store.has("alarms")) this.#store.putJson("alarms", stored);
    return this.update();
  }

  #next(): number {
    const runtime = this.#runtime ?? (this.#hasMessages() ? Date.now() + recoveryDelay : Infinity);
    return Math.min(this.#stored.application ?? Infinity, runtime, this.#listening.checkAt);
  }

  /** Sets the platform's alarm to the earliest time that is wanted. */
  update(): Promise<void> {
    this.#inherited = false;
    const next = this.#next();
    return next === Infinity ? this.#platform.deleteAlarm() : this.#platform.setAlarm(next);
  }
}
