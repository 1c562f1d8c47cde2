import { startTimer, type Timer } from "../base/async.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import type { Message } from "../base/message.ts";
import type { Sent } from "../base/options.ts";
import type { Outbox, Posted } from "../core/outbox.ts";
import { currentRun, outsideRun, type Run, resumeRun } from "../core/run.ts";
import { CycleDetector } from "./cycles.ts";
import { DetachedSends } from "./detached.ts";
import type { Inbox } from "./inbox.ts";
import { isPending, mayWaitFor, type Pending, surelyWaitsFor } from "./pending.ts";
import type { Sender } from "./sender.ts";

const checkInterval = 50;
// How long an answer holds up other messages if resolving it early may do harm.
const doubtfulWait = 100;
const senderWait = 1000;
// How long a send that its receiver does not have may hold up a loop. host/stalls.go has the same value.
const arrivalWait = 1000;
const probeAfter = 250;
const maxGonePeers = 4096;
const largestMessage = 16 << 20;
// A listener that only waited for a call has finished so many microtasks after it.
const microtasksToFinish = 8;
const resolved = Promise.resolve();

/** Keeps listeners from stalling on their own calls (docs/javascript.md, "Sending from a listener"). */
export class StallMonitor {
  /** Inboxes that have a run in progress, or had one since the last check. */
  readonly inboxes = new Set<Inbox>();
  readonly #outbox: Outbox;
  readonly #detached: DetachedSends;
  readonly #detector: CycleDetector;
  // The asynchronous runs in progress, by the sender of their message.
  readonly #runsBySender = new Map<string, Run[]>();
  // By inbox, the runs whose answers are to be resolved when a message waits.
  readonly #answering = new WeakMap<Run["inbox"], Set<Run>>();
  // Inboxes whose listener was seen to await a send that could not be attributed to it.
  readonly #awaitSends = new WeakSet<Run["inbox"]>();
  readonly #gone = new Set<string | undefined>();
  // The sends and requests that were made during some run, but cannot be attributed to one.
  #unattributed: Pending[] = [];
  #timer: Timer | undefined;

  constructor(outbox: Outbox, sender: Sender, warn: (warning: Warning) => void) {
    this.#outbox = outbox;
    this.#detached = new DetachedSends(warn);
    this.#detector = new CycleDetector(this, outbox, sender);
  }

  /** The final results that are still outstanding. */
  get outstanding(): Promise<Sent>[] {
    return this.#detached.outstanding;
  }

  /** A run of this inbox continues asynchronously. */
  watch(inbox: Inbox, run: Run): void {
    const { from } = run.delivery.message;
    this.inboxes.add(inbox);
    this.#runsBySender.set(from, [...(this.#runsBySender.get(from) ?? []), run]);
    run.ended = () => {
      const others = this.#runsBySender.get(from)!.filter((other) => other !== run);
      if (others.length > 0) this.#runsBySender.set(from, others);
      else this.#runsBySender.delete(from);
      this.#answering.get(inbox)?.delete(run);
    };
    if (run.calls) this.#answered(run);
    this.#schedule();
  }

  handles(from: string): boolean {
    return this.#runsBySender.has(from) || currentRun()?.delivery.message.from === from;
  }

  /** A message was posted. */
  posted(posted: Posted): void {
    if (!isPending(posted)) return;
    const { run, code } = posted.call;
    if (run) this.#record(run, posted);
    if (this.inboxes.size === 0) return;
    this.#schedule();
    if (!run && code === undefined) this.#unattributed.push(posted);
    if (posted.id !== undefined) return;
    for (const other of this.#runsBySender.get(posted.to) ?? []) {
      if (other === run || !mayWaitFor(other, posted)) continue;
      this.#record(other, posted);
      if (!surelyWaitsFor(other, posted)) this.#learnFrom(other, posted);
    }
  }

  /** Messages wait for the runs of this inbox. */
  backlog(inbox: Run["inbox"]): void {
    const runs = this.#answering.get(inbox);
    if (!runs?.size) return;
    for (const run of runs) {
      // Two microtasks later, a listener that ignores its answer has finished, and the call keeps its real result.
      void resolved.then().then(() => this.#unblockAll(run));
    }
    runs.clear();
  }

  /** Whether the node has reported that this runtime left. */
  isGone(peer: string | undefined): boolean {
    return this.#gone.has(peer);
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
  callsOf(run: Run, unattributed: Pending[] = this.#unattributed): Pending[] {
    const possible = run.tracked ? [] : unattributed.filter((posted) => isPending(posted) && mayWaitFor(run, posted));
    return [...new Set([...recordedCalls(run), ...possible])];
  }

  detach(posted: Pending): void {
    this.#detached.add(posted, true);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.inboxes.clear();
    this.#unattributed = [];
  }

  #record(run: Run, posted: Pending): void {
    if (run.done) return;
    run.calls ??= [];
    run.calls.push(posted);
    if (run.ended && isAnswer(run, posted)) this.#answered(run);
  }

  #answered(run: Run): void {
    const runs = this.#answering.get(run.inbox) ?? new Set();
    this.#answering.set(run.inbox, runs.add(run));
    if (run.inbox.queue.size > 0) this.backlog(run.inbox);
  }

  // A send that the main program made must keep its real result. A run that ends right after the send has awaited it.
  #learnFrom(run: Run, posted: Pending): void {
    if (this.#awaitSends.has(run.inbox)) return;
    const { resolve } = posted;
    posted.resolve = async (sent) => {
      resolve(sent);
      if (run.done) return;
      for (let i = 0; i < microtasksToFinish; i++) await resolved;
      if (run.done) this.#awaitSends.add(run.inbox);
    };
  }

  // Polling keeps clocks and timers off the path of each message.
  #schedule(): void {
    this.#timer ??= startTimer(checkInterval, () => {
      this.#timer = undefined;
      for (const inbox of this.inboxes) {
        inbox.acknowledgeIterations();
        if (inbox.runs.length === 0) this.inboxes.delete(inbox);
      }
      this.#check([...this.inboxes].flatMap((inbox) => inbox.runs));
    });
  }

  #check(runs: Run[]): void {
    const now = performance.now();
    const waited = ({ call }: Pending): number => {
      call.waitingSince ??= now;
      return now - call.waitingSince;
    };
    const isSlow = (posted: Pending): boolean => waited(posted) >= probeAfter;
    const oldest = runs.reduce((first, run) => (run.tracked ? first : Math.min(first, run.number)), Infinity);
    this.#unattributed = this.#unattributed.filter((posted) => isPending(posted) && posted.call.lastRun >= oldest);
    const slowUnattributed = this.#unattributed.filter(isSlow);
    for (const run of runs) {
      const calls = recordedCalls(run);
      for (const posted of calls) this.#unblock(run, posted, waited(posted));
      if (calls.length > 0) this.#schedule();
      if (run.inbox.queue.size === 0) continue;
      const slow = this.callsOf(run, slowUnattributed).filter(isSlow);
      if (slow.length > 0) this.#detector.start(run, slow);
    }
    if (this.#unattributed.length > 0) this.#schedule();
  }

  #unblockAll(run: Run): void {
    if (run.done) return;
    if (run.inbox.queue.size === 0) {
      this.#answered(run);
      return;
    }
    for (const posted of recordedCalls(run)) {
      // The core's next step may reject these, and the listener must learn of that.
      const settlesAtOnce = posted.call.plain || posted.size > largestMessage;
      if (!settlesAtOnce) this.#unblock(run, posted, 0);
    }
  }

  #unblock(run: Run, posted: Pending, waited: number): void {
    if (!isPending(posted) || !isAnswer(run, posted) || posted.call.unawaited) return;
    const gone = this.#gone.has((posted.call.replyTo ?? run.delivery.message).peer);
    if (!this.#holdsUp(run, posted, waited, gone)) return;
    if (!posted.call.replyTo) {
      const inbox = run.inbox as Inbox;
      const parked = this.#park(run, posted);
      if (parked && !inbox.queue.waitsFor(run.delivery) && !this.#blocksSender(run, posted, waited, gone)) return;
      if (!posted.call.arrived && (gone || !this.#detached.isInCycle(posted.to))) {
        const overdue = waited >= arrivalWait || (gone && surelyWaitsFor(run, posted));
        this.#awaitArrival(run, posted, waited, overdue && !parked);
        return;
      }
    }
    if (!gone && !this.#mayDetach(run, posted, waited)) return;
    run.hasDetached = true;
    this.#detached.add(posted);
    if (!gone) this.#detached.pauseIfFull(posted.to, run.inbox as Inbox);
  }

  /** Lets the messages of other senders begin while a send is pending. False if that cannot be, as in a loop. */
  #park(run: Run, posted: Pending): boolean {
    const inbox = run.inbox as Inbox;
    if (!inbox.canPark(run)) return false;
    if (inbox.isParked(run)) return true;
    const unparking =
      <T>(settle: (result: T) => void) =>
      (result: T): void =>
        inbox.unpark(run, () => resumeRun(posted.call.run, settle, result));
    posted.resolve = unparking(posted.resolve);
    posted.reject = unparking(posted.reject);
    outsideRun(() => inbox.park(run));
    return true;
  }

  // A send resolves only once its receiver has it. If it is overdue, it fails so that other senders can go on.
  #awaitArrival(run: Run, posted: Pending, waited: number, overdue: boolean): void {
    const { call, to } = posted;
    const inbox = run.inbox as Inbox;
    const checkAgain = (): void => {
      if (!run.done) this.#unblock(run, posted, Math.max(waited, doubtfulWait));
    };
    const fails = overdue && inbox.queue.hasOthersThan(to);
    // A probe would overtake a send that waits for room in the receiver's window.
    if (!fails && posted.path === undefined && run.delivery.message.path !== "local") {
      call.left ??= () => void resolved.then(checkAgain);
      return;
    }
    call.probe ??= this.#detector.follow(posted, null, call.deadline).then(
      () => {
        call.arrived = true;
        checkAgain();
      },
      () => undefined, // the send fails too
    );
    if (!fails) return;
    const text = `send to ${to}: it has not arrived, and other senders wait; use reply`;
    this.#outbox.cancel(posted, new HyrouteError("deadlock", text, { maybe: true }));
    // The receiver's next message would hold up the others again.
    inbox.queue.pause(to);
    void call.probe.then(() => {
      inbox.queue.resume(to);
      inbox.drain();
    });
  }

  #holdsUp(run: Run, posted: Pending, waited: number, gone: boolean): boolean {
    if (run.inbox.queue.size === 0) return this.#blocksSender(run, posted, waited, gone);
    return surelyWaitsFor(run, posted) || gone || waited >= doubtfulWait || this.#awaitSends.has(run.inbox);
  }

  // The message's sender may not listen until its own send has resolved.
  #blocksSender(run: Run, posted: Pending, waited: number, gone: boolean): boolean {
    const { message, delivery } = run.delivery;
    const waits = surelyWaitsFor(run, posted) && delivery > 0 && !message.wantsReply && posted.to === message.from;
    return waits && (gone || waited >= senderWait || this.#detached.has(posted.to));
  }

  // A run that streams more than the receiver's queue holds has to wait, or it would lose messages.
  #mayDetach(run: Run, posted: Pending, waited: number): boolean {
    const isFinalResponse = (posted.call.code ?? 0) >= 200;
    if (isFinalResponse || this.#detached.hasRoomAfter(posted)) return true;
    // A run's first answer is safe as long as the receiver's next message will be held back.
    return !run.hasDetached && waited >= doubtfulWait && !this.#detached.isStuck(posted.to);
  }
}

/** Whether a call is a reply, or a send to the sender of the run's message. */
function isAnswer(run: Run, { id, to, call }: Pending): boolean {
  return id === undefined && (!!call.replyTo || to === run.delivery.message.from);
}

/** The pending calls that were recorded for a run. The others are forgotten. */
function recordedCalls(run: Run): Pending[] {
  const calls = (run.calls as Posted[] | undefined)?.filter(isPending);
  run.calls = calls;
  return calls ?? [];
}
