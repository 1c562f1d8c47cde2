import { startTimer, type Timer } from "../base/async.ts";
import type { Event } from "../base/lines.ts";
import { defaultDeadline } from "../base/options.ts";
import type { StoredSession } from "../stored-session.ts";
import { type Alarms, recoveryDelay } from "./alarms.ts";
import { type Listening, listensElsewhere } from "./listening.ts";
import type { NodeLink } from "./node-link.ts";
import type { Resources } from "./resources.ts";

const checkInterval = 500;
// Usually this alarm finds nothing left to do. It comes early, because the platform counts idle time from it.
const firstRecovery = 2000;
// How often a hibernating object retries messages with distant deadlines.
const retryInterval = 60_000;
// What retrying alone produces.
const retryEvents = new Set([
  "time-passed",
  "notice-received",
  "stub-changed",
  "open-sent",
  "open-refused",
  "registry-answered",
]);

interface Host {
  readonly link: NodeLink;
  readonly alarms: Alarms;
  readonly listening: Listening;
}

/** Any timer prevents hibernation. This stops the core's timer when the runtime is idle, and sets an alarm instead. */
export class IdleMonitor {
  readonly #session: StoredSession;
  readonly #link: NodeLink;
  readonly #alarms: Alarms;
  readonly #listening: Listening;
  readonly #resources: Resources;
  // Since when a transient resource has kept the object awake. Infinity after the warning.
  #awakeSince: number | undefined;
  #timer: Timer | undefined;
  #active = false;
  #posted = false;
  readonly #stubs = new Set<number>();
  #suspendedWake: number | undefined;

  constructor(session: StoredSession, resources: Resources, { link, alarms, listening }: Host) {
    this.#session = session;
    this.#link = link;
    this.#alarms = alarms;
    this.#listening = listening;
    this.#resources = resources;
  }

  observe(event: Event): void {
    const { verb } = event;
    if (verb === "stub-changed") this.#stubs.add(event.stub);
    this.#posted ||= verb === "message-posted";
    this.#active ||= !this.#timer || !retryEvents.has(verb);
    this.#timer ??= startTimer(checkInterval, this.#check);
    if (this.#suspendedWake === undefined) return;
    this.#link.resume();
    this.#session.client.loop.wakeAt(this.#suspendedWake);
    this.#suspendedWake = undefined;
  }

  /** The state was written. An alarm that is set now commits with it. */
  stored(): void {
    const now = Date.now();
    if (this.#session.client.ended) this.#setAlarm(now + retryInterval);
    else if (this.#posted && this.#alarms.runtime > now + recoveryDelay) this.#setAlarm(now + firstRecovery);
    this.#posted = false;
  }

  /** Tells the node whether the object must stay connected. */
  reviewListening(): void {
    const { client } = this.#session;
    if (client.ended) return;
    const listens = this.#resources.receiving || listensElsewhere(client);
    if (listens || !this.#resources.starting) this.#listening.set(listens);
    if (listens && !this.#resources.starting && client.port.node().connected) this.#listening.working();
  }

  // The platform evicts an instance that has no events, even if it has a timer.
  #stayAwake(transient: string, now: number): void {
    if (this.#alarms.runtime === Infinity) this.#alarms.runtime = now + retryInterval;
    this.#awakeSince ??= now;
    if (now - this.#awakeSince < retryInterval) return;
    this.#awakeSince = Infinity;
    const advice = "set it up in onStart, so that it outlasts an eviction and the object can hibernate";
    console.warn(`hyroute: the ${transient} keeps the object awake; ${advice}`);
  }

  #setAlarm(time: number): void {
    if (this.#session.pending().length > 0) this.#alarms.runtime = time;
  }

  readonly #check = (): void => {
    const { client } = this.#session;
    if (client.ended) return;
    client.loop.flush();
    const now = Date.now();
    const pending = this.#session.pending();
    const deadline = pending.reduce((first, [, at]) => (at > now ? Math.min(first, at) : first), Infinity);
    const awaited = deadline <= now + defaultDeadline || pending.some(([{ call, id }]) => call && id !== undefined);
    const handling = this.#alarms.busy || client.endpoints.list().some((inbox) => inbox.runs.length > 0);
    const { transient, busy } = this.#resources;
    this.reviewListening();
    if (transient) this.#stayAwake(transient, now);
    else this.#awakeSince = undefined;
    if (this.#active || awaited || handling || transient || busy || this.#link.connecting) {
      this.#active = false;
      this.#timer = startTimer(checkInterval, this.#check);
      return;
    }
    this.#resources.saveIdle();
    // Early enough to be running when the deadline passes.
    this.#setAlarm(Math.min(deadline - recoveryDelay, now + retryInterval));
    this.#suspend();
  };

  #suspend(): void {
    const { client, wall, serial } = this.#session;
    const { loop, bridge, endpoints, options } = client;
    this.#timer = undefined;
    this.#suspendedWake = loop.suspendTimer();
    // Received data is only in memory. If there is any, the next instance starts a new run, and peers send it again.
    const empty = bridge.empty && endpoints.list().every((inbox) => inbox.queue.size === 0);
    const [stub, otherDomain] = this.#stubs;
    if (empty && stub && !otherDomain && options.first.stub.acceptance === true) {
      this.#link.suspend({ wall, serial, stub, wake: this.#suspendedWake });
    }
  }
}
