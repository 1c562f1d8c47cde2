import { after } from "../base/clock.ts";
import { inCurrentZone } from "../base/frameworks.ts";
import { HoldUpMonitor } from "../base/hold-up.ts";
import { KeyedQueue } from "../base/keyed-queue.ts";
import { checkOptions, type OptionNames } from "../base/option-names.ts";
import { badOption, concurrencyOf, type ListenOptions } from "../base/options.ts";
import {
  admitIteration,
  type Delivery,
  finishRun,
  inRun,
  prepareIteration,
  resumeIteration,
  resumeRun,
  type Run,
  startRun,
  untrackRun,
} from "../core/run.ts";
import type { Message } from "../base/message.ts";
import { OpenRequests } from "./open-requests.ts";

// An iterator that is dropped without `return` never ends its run, so only the latest ones are remembered.
const maxLoops = 16;
// host/mailbox_parking.go has the same value.
const maxUnparkWait = 5000;
const end = { done: true, value: undefined } as const;

export const listenOptions: OptionNames<ListenOptions> = { concurrency: true };

/**
 * Handles a message. If it returns a promise, the message counts as handled when that resolves. If it throws or
 * rejects, the sender gets `listener-failed`.
 */
export type Listener<Received = Message> = (message: Received) => unknown;

/** What an inbox needs from its runtime. */
export interface InboxHooks {
  /** A listener threw. */
  failed(inbox: Inbox, cause: unknown): void;
  /** Nothing is handed over while this is true. */
  paused(): boolean;
  /** Acknowledges a message, or refuses it for a reason. */
  answer(delivery: Delivery, refusal?: string): void;
  /**
   * Whether a final response acknowledges its request, which saves a frame. With saved state it does not, because the
   * next run must get a message again whose listener had not finished.
   */
  readonly responsesAcknowledge?: boolean;
  /** A run continues asynchronously. */
  busy(inbox: Inbox, run: Run): void;
  /** Messages wait for runs. */
  backlog(inbox: Inbox): void;
  /** They have waited for one run for seconds. */
  heldUp(inbox: Inbox): void;
}

/** Queues the messages of one address and calls its listeners. Unacknowledged messages slow their sender down. */
export class Inbox {
  address: string;
  concurrency = 1;
  closed = false;
  /** False if no sender waits for its listeners, so that their calls need not be followed across `await`. */
  tracked = true;
  readonly queue = new KeyedQueue<Delivery>(({ message }) => message.from);
  readonly #hooks: InboxHooks;
  readonly #running: Run[] = [];
  readonly #parked = new Set<Run>();
  // The parked runs that wait for a turn, as the functions that resume them.
  readonly #unparking = new Set<() => void>();
  readonly #loops: Run[] = [];
  readonly #readers: ((delivery?: Delivery) => void)[] = [];
  #listeners: readonly Listener[] = [];
  #asynchronous = false;
  #newListener = false;
  #draining = false;
  #parks = true;
  #stopWatching: (() => void) | undefined;
  #holdUp: HoldUpMonitor | undefined;
  #openRequests: OpenRequests | undefined;
  // The messages that `withhold` keeps from the listeners.
  #withheld: Delivery[] | undefined;

  constructor(address: string, hooks: InboxHooks) {
    this.address = address;
    this.#hooks = hooks;
  }

  /** The runs that queued messages wait for. */
  get runs(): readonly Run[] {
    return this.#listeners.length > 0 || this.#running.length > 0 ? this.#running : this.#loops;
  }

  /** Whether a listener that has finished may yet respond to a request. */
  get mayRespond(): boolean {
    return !!this.#openRequests?.any;
  }

  canPark(run: Run): boolean {
    return this.#parked.has(run) || (this.#parks && !this.#loops.includes(run));
  }

  isParked(run: Run): boolean {
    return this.#parked.has(run);
  }

  /** Stops counting a run towards `concurrency`. Its sender's later messages still wait for it. */
  park(run: Run): void {
    this.#parked.add(run);
    this.queue.lock(run.delivery);
    this.drain();
  }

  /** Calls `resume` once the run may count towards `concurrency` again. */
  unpark(run: Run, resume: () => void): void {
    const goOn = (): void => {
      if (this.#unparking.delete(goOn)) this.#watchUnparking();
      this.#parked.delete(run);
      resume();
    };
    if (this.#hasRoom || this.closed || !this.#parked.has(run)) return goOn();
    if (this.#unparking.add(goOn).size === 1) this.#watchUnparking();
  }

  // If no turn comes free for long, the run that has it may be waiting for a parked one, as for a lock. So the first
  // of those goes on, and no run is parked again.
  #watchUnparking(): void {
    const [first] = this.#unparking;
    this.#stopWatching?.();
    if (!first) return;
    this.#stopWatching = after(maxUnparkWait, () => {
      this.#parks = false;
      first();
    });
  }

  get #hasRoom(): boolean {
    return this.#running.length - this.#parked.size < this.concurrency;
  }

  push(delivery: Delivery): void {
    if (this.closed) return this.#hooks.answer(delivery, "no-listener");
    this.#enqueue(delivery);
    this.drain();
  }

  /**
   * Begins or ends keeping other runtimes' messages from the listeners. Local ones pass, because a running listener may
   * need them.
   */
  withhold(on: boolean): void {
    if (on === !!this.#withheld) return;
    const waiting = this.#withheld ?? this.queue.list();
    this.#withheld = on ? [] : undefined;
    if (on) this.queue.clear();
    for (const run of this.#running) this.queue.lock(run.delivery);
    for (const delivery of waiting) this.#enqueue(delivery);
    this.drain();
  }

  #enqueue(delivery: Delivery): void {
    if (this.#withheld && delivery.message.path !== "local") this.#withheld.push(delivery);
    else this.queue.push(delivery);
  }

  #noteIfOpen(delivery: Delivery): void {
    const { wantsReply, answered } = delivery.message;
    if (!wantsReply || answered || delivery.responded) return;
    this.#openRequests ??= new OpenRequests();
    delivery.responded = this.#openRequests.add();
  }

  /** Adds a listener. Returns a function that removes it. */
  listen(listener: Listener, options?: ListenOptions): () => void {
    if (typeof listener !== "function") throw badOption("listener", "a function", listener);
    checkOptions("listen", options, listenOptions);
    this.concurrency = concurrencyOf(options) ?? this.concurrency;
    for (const run of this.#running) this.queue.lock(run.delivery);
    this.#asynchronous ||= listener.constructor.name === "AsyncFunction";
    this.#newListener = true;
    const own: Listener = inCurrentZone((message) => listener(message)); // the same function may be added twice
    this.#listeners = [...this.#listeners, own];
    this.drain();
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== own);
    };
  }

  /** Yields messages while there is no listener, and ends when the inbox closes. */
  iterator(): AsyncIterator<Message, undefined> {
    let run: Run | undefined;
    return {
      next: () =>
        new Promise((resolve) => {
          this.#endIteration(run);
          if (this.closed) return resolve(end);
          if (this.queue.size === 0) prepareIteration();
          this.#readers.push((delivery) => {
            if (!delivery) return resolve(end);
            this.#endIteration(run);
            const started = (run = startRun(this, delivery));
            if (this.#loops.push(run) > maxLoops) this.#endIteration(this.#loops[0]);
            this.#hooks.busy(this, run);
            const followed = admitIteration();
            // One microtask later, so that the loop is already awaiting this promise.
            void Promise.resolve().then(() => {
              if (followed) resumeIteration(started, resolve, delivery.message);
              else resumeRun(started, resolve, { done: false, value: delivery.message });
            });
          });
          this.drain();
        }),
      return: async () => {
        this.#endIteration(run);
        return end;
      },
    };
  }

  /** Acknowledges the requests that loops have not answered yet. */
  acknowledgeIterations(): void {
    for (const run of this.#loops) this.#acknowledgeIteration(run);
  }

  #acknowledgeIteration({ delivery }: Run): void {
    if (delivery.message.wantsReply) this.#hooks.answer(delivery);
  }

  #endIteration(run: Run | undefined): void {
    endRun(this.#loops, run);
    if (!run) return;
    this.#acknowledgeIteration(run);
    this.#noteIfOpen(run.delivery);
  }

  /** Refuses the queued messages and ends the iterators. Running listeners finish. */
  close(): void {
    this.closed = true;
    this.#listeners = [];
    const waiting = [...this.queue.list(), ...(this.#withheld?.splice(0) ?? [])];
    for (const delivery of waiting) this.#hooks.answer(delivery, "no-listener");
    this.queue.clear();
    this.acknowledgeIterations();
    this.#loops.splice(0).forEach(finishRun);
    this.#running.forEach(untrackRun);
    this.#resumeParked();
    for (const reader of this.#readers.splice(0)) reader();
  }

  /** Hands over as many queued messages as listeners and iterators can take now. */
  drain(): void {
    if (this.#draining) return;
    this.#draining = true;
    if (this.#unparking.size > 0) this.#resumeParked();
    while (this.#hasRoom && this.#listeners.length + this.#readers.length > 0) {
      const delivery = !this.#hooks.paused() && this.queue.take();
      if (!delivery) break;
      if (this.#listeners.length > 0) {
        this.#run(delivery);
      } else {
        this.#readers.shift()!(delivery);
        this.queue.finish(delivery);
        // The acknowledgement of a request waits a moment for the response, so that one frame carries both.
        if (!delivery.message.wantsReply || !this.#hooks.responsesAcknowledge) this.#hooks.answer(delivery);
      }
    }
    this.#draining = false;
    if (this.queue.size === 0 || this.runs.length === 0 || !this.tracked) return;
    this.#hooks.backlog(this);
    this.#holdUp ??= new HoldUpMonitor({ after }, () => this.#blocker(), () => this.#hooks.heldUp(this));
    this.#holdUp.start();
  }

  #resumeParked(): void {
    for (const goOn of this.#unparking) {
      if (!this.#hasRoom && !this.closed) return;
      goOn();
    }
  }

  /** The run that queued messages wait for: that of their sender, or else the one that took the last free place. */
  #blocker(): Run | undefined {
    const { runs, queue } = this;
    if (queue.size === 0 || this.#hooks.paused()) return undefined;
    if (runs === this.#loops) return this.#readers.length === 0 ? runs.at(-1) : undefined;
    const ofSender = runs.find((run) => queue.waitsFor(run.delivery));
    return ofSender ?? (this.#hasRoom ? undefined : runs.at(-1));
  }

  #run(delivery: Delivery): void {
    const run = startRun(this, delivery);
    this.#running.push(run);
    const kind = this.#asynchronous || this.#newListener ? "asynchronous" : "synchronous";
    this.#newListener = false;
    const pending = inRun(run, this.tracked ? kind : undefined, this.#callListeners);
    if (!pending) return this.#finish(delivery, run);
    this.#asynchronous = true;
    if (this.concurrency > 1) this.queue.lock(delivery);
    if (this.tracked) this.#hooks.busy(this, run);
    const done = (): void => {
      this.#finish(delivery, run);
      this.drain();
    };
    pending.then(done, (cause) => {
      this.#failed(run, cause);
      done();
    });
  }

  #finish(delivery: Delivery, run: Run): void {
    endRun(this.#running, run);
    this.#parked.delete(run);
    this.queue.finish(delivery);
    const { message } = delivery;
    // A refusal could overtake the response that was already given.
    const refusal = run.failed && !message.answered ? "listener-failed" : undefined;
    this.#hooks.answer(delivery, refusal);
    if (!refusal) this.#noteIfOpen(delivery);
    else if (message.plain && message.wantsReply) void message.reply(refusal, { code: 500 }); // it has no session
  }

  #failed(run: Run, cause: unknown): void {
    run.failed = true;
    this.#hooks.failed(this, cause);
  }

  readonly #callListeners = (run: Run): Promise<unknown> | undefined => {
    let pending: Promise<unknown> | undefined;
    for (const listener of this.#listeners) {
      try {
        const result = listener(run.delivery.message) as PromiseLike<unknown> | undefined;
        if (typeof result?.then !== "function") continue;
        const own = Promise.resolve(result);
        pending = pending ? Promise.all([pending, own].map((one) => one.catch(this.#failed.bind(this, run)))) : own;
      } catch (cause) {
        this.#failed(run, cause);
      }
    }
    return pending;
  };
}

function endRun(runs: Run[], run: Run | undefined): void {
  if (!run) return;
  finishRun(run);
  if (runs.at(-1) === run) runs.pop();
  else if (runs.includes(run)) runs.splice(runs.indexOf(run), 1);
}
