// Finds listeners that wait for each other by edge chasing: a probe follows pending calls from listener to listener,
// and has found a cycle when it reaches a call for the second time.
import { HyrouteError } from "../base/errors.ts";
import { isObject } from "../base/json.ts";
import type { Message } from "../base/message.ts";
import { probeId } from "../core/call.ts";
import type { Outbox } from "../core/outbox.ts";
import type { Delivery, Run } from "../core/run.ts";
import type { Inbox } from "./inbox.ts";
import { isPending, type Pending, type PendingCalls, surelyWaitsFor } from "./pending.ts";
import type { Sender } from "./sender.ts";

const probeInterval = 500;
const probeDeadline = 2000;
const breakAfter = 1000;
const maxTtl = 64;
const maxPath = 32;
const maxCallsPerRun = 16;
const maxProbesPerInterval = 16;
// A node's services wait for no listener, so a late answer means only that the node is busy.
const serviceAddress = /^hyperty:\/\/[^/]+\/destinations(?:\/|$)/;

/** One call that a probe followed. */
interface Hop {
  /** The address of the waiting listener. */
  at: string;
  /** Identifies the call across all runtimes. */
  call: string;
  send?: boolean;
  /** The listener certainly waits for this call. */
  sure?: boolean;
  /** The call's message has not reached a listener yet. */
  queued?: boolean;
}

interface Probe {
  probe: 1;
  /** The ID of the request being followed, or 0 for a send. */
  request?: number;
  ttl: number;
  path: Hop[];
}

/** The probes sent along one call in the current interval. */
interface Budget {
  since: number;
  sent: number;
  started: boolean;
}

export class CycleDetector {
  readonly #prefix = Math.random().toString(36).slice(2);
  readonly #budgets = new WeakMap<Pending, Budget>();
  readonly #monitor: PendingCalls;
  readonly #outbox: Outbox;
  readonly #sender: Sender;

  constructor(monitor: PendingCalls, outbox: Outbox, sender: Sender) {
    this.#monitor = monitor;
    this.#outbox = outbox;
    this.#sender = sender;
  }

  /** Starts a probe along each slow call of a run, once per interval. */
  start(run: Run, calls: Pending[]): void {
    for (const posted of worthFollowing(run, calls)) {
      const budget = this.#budget(posted);
      if (!budget.started) this.#forward(run, posted, [], maxTtl);
      budget.started = true;
    }
  }

  /** Passes a probe on along the calls of the runs that its message waits for. */
  receive(inbox: Inbox, { from, value: probe }: Message<unknown>): void {
    if (!isProbe(probe)) return;
    for (const run of blockers(inbox, from, probe)) {
      const calls = this.#monitor.callsOf(run);
      for (const posted of worthFollowing(run, calls)) {
        const token = this.#token(posted);
        const index = probe.path.findIndex((hop) => hop.call === token);
        const cycle = probe.path.slice(index);
        if (index >= 0) rememberCycle(posted, cycle);
        if (index >= 0 && victimOf(cycle) === token) this.#break(run, posted, cycle, calls);
        else this.#forward(run, posted, probe.path.slice(index + 1), probe.ttl - 1);
      }
    }
  }

  /** Sends a probe behind the message of a call. The receiver acknowledges it without waiting for a listener. */
  follow({ from, to, call: { lane, wish } }: Pending, probe: Probe | null, deadline?: number): Promise<unknown> {
    return this.#sender.send(from, to, probe, { deadline, lane, wish }, { id: probeId, code: 100, automatic: true });
  }

  #break(run: Run, victim: Pending, cycle: Hop[], calls: Pending[]): void {
    const overdue = ({ call }: Pending): boolean => performance.now() - (call.waitingSince ?? Infinity) >= breakAfter;
    if (victim.id !== undefined) {
      if (overdue(victim) && cycle.every((hop) => hop.sure)) this.#outbox.cancel(victim, deadlock(victim, cycle));
      return;
    }
    // The run's other sends to that address are queued behind this one.
    for (const posted of calls) {
      if (sameSendFlow(posted, victim) && (surelyWaitsFor(run, posted) || overdue(posted)))
        this.#monitor.detach(posted);
    }
  }

  #forward(run: Run, posted: Pending, path: Hop[], ttl: number): void {
    if (ttl <= 0 || path.length >= maxPath || ++this.#budget(posted).sent > maxProbesPerInterval) return;
    const { id } = posted;
    const hop: Hop = {
      at: run.inbox.address,
      call: this.#token(posted),
      send: id === undefined,
      sure: surelyWaitsFor(run, posted),
    };
    const probe: Probe = { probe: 1, request: id ?? 0, ttl, path: [...path, hop] };
    this.follow(posted, probe, probeDeadline).catch(() => undefined);
  }

  #token(posted: Pending): string {
    return `${this.#prefix}-${posted.msg}`;
  }

  #budget(posted: Pending): Budget {
    const now = performance.now();
    let budget = this.#budgets.get(posted);
    if (!budget || now - budget.since >= probeInterval) {
      budget = { since: now, sent: 0, started: false };
      this.#budgets.set(posted, budget);
    }
    return budget;
  }
}

function sameSendFlow(a: Pending, b: Pending): boolean {
  return a.id === undefined && b.id === undefined && a.from === b.from && a.to === b.to;
}

// Responses never wait for a listener, and one send stands for all sends between the same two addresses.
function worthFollowing(run: Run, calls: Pending[]): Pending[] {
  const chosen: Pending[] = [];
  for (const posted of new Set([...calls.filter((call) => surelyWaitsFor(run, call)), ...calls])) {
    if (serviceAddress.test(posted.to)) continue;
    if (!isPending(posted) || posted.call.code !== undefined || chosen.some((other) => sameSendFlow(other, posted)))
      continue;
    if (chosen.push(posted) === maxCallsPerRun) break;
  }
  return chosen;
}

/** The runs that the probed message waits for. Records on the last hop how it waits. */
function blockers({ queue, runs }: Inbox, from: string, { request = 0, path }: Probe): readonly Run[] {
  const matches = ({ id = 0, message }: Delivery): boolean => id === request && !message.answered;
  const queued = queue.list().filter(({ message }) => message.from === from);
  const sameSender = runs.filter(({ delivery }) => delivery.message.from === from);
  const found = queued.some(matches);
  // A loop acknowledges a send before it handles it, so that send waits for nothing.
  const handling = sameSender.filter(({ delivery }) => matches(delivery) && (request > 0 || delivery.delivery > 0));
  if (!found && (handling.length > 0 || queued.length === 0)) return handling;
  // If the message was not found, a full window may be holding it back behind the sender's other messages.
  const result = sameSender.length > 0 ? sameSender : [...runs];
  const hop = path.at(-1) as Hop;
  hop.queued = true;
  hop.sure &&= found && result.length === 1;
  return result;
}

// Every runtime picks the same call, so a cycle is broken once. Resolving a send early costs the least.
function victimOf(cycle: Hop[]): string | undefined {
  const rank = ({ send, sure, queued }: Hop): number => (send ? (sure ? 0 : 1) : queued ? 2 : 3);
  return [...cycle].sort((a, b) => rank(a) - rank(b) || (a.call < b.call ? -1 : 1))[0]?.call;
}

function rememberCycle(posted: Pending, cycle: Hop[]): void {
  if (posted.id === undefined) return;
  const seen = performance.now();
  posted.call.deadlock = () => (performance.now() - seen < probeDeadline ? deadlock(posted, cycle) : undefined);
}

function deadlock({ to }: Pending, cycle: Hop[]): HyrouteError {
  const addresses = [...cycle, cycle[0]].map((hop) => hop?.at).join(" -> ");
  return new HyrouteError(
    "deadlock",
    `request to ${to}: deadlock: listeners are waiting for each other (${addresses})`,
    { maybe: true },
  );
}

function isProbe(value: unknown): value is Probe {
  if (!isObject(value)) return false;
  const { probe, ttl, path } = value;
  const isText = (text: unknown): boolean => typeof text === "string" && text.length <= 512;
  return (
    probe === 1 &&
    typeof ttl === "number" &&
    ttl > 0 &&
    ttl <= maxTtl &&
    Array.isArray(path) &&
    path.length > 0 &&
    path.length <= maxPath &&
    path.every((hop) => isObject(hop) && isText(hop.at) && isText(hop.call))
  );
}
