import { deferred, startTimer, type Timer } from "../base/async.ts";
import type { HyrouteError, Warning } from "../base/errors.ts";
import type { Message } from "../base/message.ts";
import type { Sent } from "../base/options.ts";
import type { Outbox, Posted } from "../core/outbox.ts";
import { type Run, resumeRun } from "../core/run.ts";
import { CycleDetector } from "./cycles.ts";
import type { Inbox } from "./inbox.ts";
import { isPending, mayWaitFor, type Pending, surelyWaitsFor } from "./pending.ts";
import type { Sender } from "./sender.ts";

const checkInterval = 50;
const replyWaitWithBacklog = 100;
const replyWait = 1000;
const probeAfter = 250;
const maxDetachedPerTarget = 1024;
const maxGonePeers = 4096;

/** Keeps listeners from stalling on their own calls (docs/javascript.md, "Sending from a listener"). */
export class StallMonitor {
  /** Inboxes that have a run in progress, or had one since the last check. */
  readonly inboxes = new Set<Inbox>();
  readonly #outbox: Outbox;
  readonly #warn: (warning: Warning) => void;
  // By target address, the final results of calls that were resolved early.
  readonly #detached = new Map<string, Set<Promise<Sent>>>();
  readonly #gone = new Set<string | undefined>();
  readonly #detector: CycleDetector;
  #timer: Timer | undefined;

  constructor(outbox: Outbox, sender: Sender, warn: (warning: Warning) => void) {
    this.#outbox = outbox;
    this.#detector = new CycleDetector(this, outbox, sender);
    this.#warn = warn;
  }

  /** The final results that are still outstanding. */
  get outstanding(): Promise<Sent>[] {
    return [...this.#detached.values()].flatMap((results) => [...results]);
  }

  /** A run of this inbox continues asynchronously. */
  watch(inbox: Inbox): void {
    this.inboxes.add(inbox);
    this.#schedule();
  }

  /** A message was posted. A reply to a peer that is gone or already stalled is not waited for at all. */
  posted(posted: Posted): void {
    if (this.inboxes.size > 0) this.#schedule();
    if (this.#detached.size + this.#gone.size === 0 || !isPending(posted)) return;
    const { run, replyTo } = posted.call;
    if (run) this.#unblock(run, posted, 0);
    else if (replyTo && (this.#gone.has(replyTo.peer) || this.#detached.has(posted.to))) {
      for (const other of this.#runs()) if (mayWaitFor(other, posted)) this.#unblock(other, posted, 0);
    }
  }

  presence(peer: string, live: boolean): void {
    if (live) this.#gone.delete(peer);
    else if (this.#gone.add(peer).size > maxGonePeers) this.#gone.delete(this.#gone.values().next().value);
  }

  /** A deadlock probe arrived for this inbox. */
  probed(inbox: Inbox, probe: Message): void {
    if (inbox.runs.length > 0) this.#detector.receive(inbox, probe);
  }

  /** The calls that a run may be waiting for. */
  callsOf(run: Run, among: Pending[] = this.#pending()): Pending[] {
    return among.filter((posted) => mayWaitFor(run, posted));
  }

  /** Resolves a send now. The message stays in flight, and a later failure becomes a warning. */
  detach(posted: Pending): void {
    const { to, call, path } = posted;
    const { promise: final, resolve, reject } = deferred<Sent>();
    resumeRun(call.run, posted.resolve, { outcome: "taken", path, final } as never);
    Object.assign(posted, { resolve, reject });
    call.detached = true;
    const results = this.#detached.get(to) ?? new Set();
    this.#detached.set(to, results.add(final));
    void final
      .catch((cause: HyrouteError) => this.#warn({ code: "undelivered", text: cause.message, cause }))
      .then(() => results.delete(final) && results.size === 0 && this.#detached.delete(to));
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.inboxes.clear();
  }

  #runs(): Run[] {
    return [...this.inboxes].flatMap((inbox) => inbox.runs);
  }

  #pending(): Pending[] {
    return [...this.#outbox.state().posted.values()].filter(isPending);
  }

  // Polling keeps clocks and timers off the path of each message.
  #schedule(): void {
    this.#timer ??= startTimer(checkInterval, () => {
      this.#timer = undefined;
      for (const inbox of this.inboxes) if (inbox.runs.length === 0) this.inboxes.delete(inbox);
      const pending = this.inboxes.size > 0 ? this.#pending() : [];
      for (const run of this.#runs()) this.#check(run, this.callsOf(run, pending));
    });
  }

  #check(run: Run, calls: Pending[]): void {
    const now = performance.now();
    const slow = calls.filter((posted) => {
      posted.call.waitingSince ??= now;
      const waited = now - posted.call.waitingSince;
      this.#unblock(run, posted, waited);
      return waited >= probeAfter;
    });
    if (slow.length > 0 && run.inbox.queue.size > 0) this.#detector.start(run, slow);
    if (calls.length > 0) this.#schedule();
  }

  #unblock(run: Run, posted: Pending, waited: number): void {
    const { message, delivery } = run.delivery;
    if (posted.id !== undefined || posted.to !== message.from || !isPending(posted)) return;
    const gone = this.#gone.has(message.peer);
    const stalled = this.#detached.get(posted.to)?.size ?? 0;
    if (stalled >= maxDetachedPerTarget && !gone) return;
    // Without a backlog only the message's sender can be held up: it may not listen until its send has resolved.
    const blocksSender = delivery > 0 && !message.wantsReply && surelyWaitsFor(run, posted);
    const backlog = run.inbox.queue.size > 0;
    if (!backlog && !blocksSender) return;
    if (gone || stalled > 0 || waited >= (backlog ? replyWaitWithBacklog : replyWait)) this.detach(posted);
  }
}
