// Tracks which listener call is executing, so that a send can be attributed to the listener that waits for it.
import type { Message } from "../base/message.ts";

/** A message on its way to a listener. */
export interface Delivery {
  readonly message: Message;
  /** The core's number for it; 0 once the core needs no answer. */
  delivery: number;
  /** It goes to the library, and not to a listener of the application. */
  automatic?: boolean;
  /** The request ID, for requests and responses. */
  readonly id?: number | undefined;
  /** Called at the final response to a request. */
  responded?: (() => void) | undefined;
}

/** The endpoint that a run belongs to. */
interface Inbox {
  readonly address: string;
  readonly queue: { readonly size: number };
}

/** One call of an endpoint's listeners, or one iteration of a `for await` loop. */
export interface Run {
  readonly inbox: Inbox;
  readonly delivery: Delivery;
  /** Position among all runs: a call made before the run started cannot belong to it. */
  readonly number: number;
  /** Every call that this run makes is attributed to it, whatever it awaited before. */
  tracked: boolean;
  done: boolean;
  /** A listener threw. */
  failed: boolean;
  /** The outbox's records of its calls, and of the answers to its sender that it may have made. */
  calls: object[] | undefined;
  /** One of its answers was resolved early. */
  hasDetached: boolean;
  /** Called when it is done. Present once it continues asynchronously. */
  ended: (() => void) | undefined;
}

// The store is a run's number: a timer or socket that a listener creates keeps it alive, and must not keep the runtime.
interface AsyncStorage {
  getStore(): number | undefined;
  run<T>(store: number | undefined, action: () => T): T;
  enterWith(store: number): void;
  disable(): void;
}

interface AsyncHooks {
  AsyncLocalStorage: new () => AsyncStorage;
  executionAsyncId(): number;
}

interface NodeProcess {
  getBuiltinModule?(name: "node:async_hooks"): AsyncHooks | undefined;
}

// AsyncLocalStorage slows down every promise in the process, so it is enabled only while a tracked run is in progress,
// and only at moderate message rates. Other runs are attributed as in browsers, which do not have it.
const maxTrackedPerSecond = 500;

/** Counts tracked runs. */
class TrackingLimit {
  #second = 0;
  #runs = 0;
  #overloaded = false;

  admit(): boolean {
    const now = Math.floor(Date.now() / 1000);
    if (now !== this.#second) {
      this.#overloaded = now === this.#second + 1 && this.#runs > maxTrackedPerSecond;
      this.#runs = 0;
      this.#second = now;
    }
    this.#runs++;
    return this.#runs <= maxTrackedPerSecond && !this.#overloaded;
  }
}

// Any listener may return a promise. Those that have not so far are counted apart, and cannot crowd out the others.
const limits = { asynchronous: new TrackingLimit(), synchronous: new TrackingLimit() };

/** What a listener is expected to be. */
export type ListenerKind = keyof typeof limits;

const resolved = Promise.resolve();
let current: Run | undefined;
/** Null if the platform has none. */
let storage: AsyncStorage | null | undefined;
let hooks: AsyncHooks | undefined;
/** The storage keeps its stores by async ID, as it does before Node.js 24. */
let needsAsyncId = true;
const trackedRuns = new Map<number, Run>();

/** The number of the latest run. */
export let lastRun = 0;

export function startRun(inbox: Inbox, delivery: Delivery): Run {
  lastRun++;
  return {
    inbox,
    delivery,
    number: lastRun,
    tracked: false,
    done: false,
    failed: false,
    calls: undefined,
    hasDetached: false,
    ended: undefined,
  };
}

export function finishRun(run: Run): void {
  if (run.done) return;
  run.done = true;
  run.calls = undefined;
  run.ended?.();
  untrackRun(run);
}

export function whenFinished(run: Run): Promise<void> {
  const { ended } = run;
  return new Promise((resolve) => {
    run.ended = () => {
      ended?.();
      resolve();
    };
  });
}

/** Stops following a run across `await`, so that a listener that never returns does not keep a closed runtime alive. */
export function untrackRun(run: Run): void {
  const wasFollowed = trackedRuns.delete(run.number);
  if (wasFollowed) disableIfIdle();
  run.tracked = false;
}

/** The run that the calling code certainly belongs to. */
export function currentRun(): Run | undefined {
  const run = current ?? trackedRuns.get(storage?.getStore() ?? 0);
  return run?.done ? undefined : run;
}

/** Calls `action` as part of `run`. With `kind`, that extends across `await` where the platform allows it. */
export function inRun<T>(run: Run, kind: ListenerKind | undefined, action: (run: Run) => T): T {
  const outer = current;
  current = run;
  try {
    if (!kind || !admit(kind)) return action(run);
    trackedRuns.set(run.number, run);
    run.tracked = true;
    return storage!.run(run.number, () => action(run));
  } finally {
    current = outer;
  }
}

/** A loop begins to wait for a message. Whether that iteration is followed depends on the rate when it arrives. */
export function prepareIteration(): void {
  if (hasStorage()) enableBriefly();
}

/** Tells whether an iteration is to be followed across `await`. The loop may not have begun to wait yet. */
export function admitIteration(): boolean {
  const admitted = admit("asynchronous");
  if (admitted) enableBriefly();
  return admitted;
}

/**
 * Resumes an admitted loop as part of `run`, also across `await`. The getter of `done` is the only code of ours that
 * executes in the loop's own context. The run is not `tracked`, because that loop may only pass messages on to another.
 */
export function resumeIteration<T>(run: Run, settle: (result: IteratorYieldResult<T>) => void, value: T): void {
  resumeRun(run, settle, {
    get done(): false {
      // Without an async ID, the context is that of all other such code.
      const hasOwnContext = !needsAsyncId || hooks!.executionAsyncId() > 0;
      if (current === run && !run.done && hasOwnContext) {
        trackedRuns.set(run.number, run);
        storage!.enterWith(run.number);
      }
      return false;
    },
    value,
  });
  enableBriefly();
}

/** Calls `action` outside any run. The core's steps inherit the context of whichever send scheduled them. */
export function outsideRun(action: () => void): void {
  if (storage?.getStore()) storage.run(undefined, action);
  else action();
}

/** Settles a promise so that the code awaiting it resumes as part of `run`: its microtask falls between these two. */
export function resumeRun<T>(run: Run | undefined, settle: (value: T) => void, value: T): void {
  const mark = run && !run.tracked && !run.done;
  if (mark)
    void resolved.then(() => {
      current = run;
    });
  settle(value);
  if (mark)
    void resolved.then(() => {
      current = undefined;
    });
}

function admit(kind: ListenerKind): boolean {
  return hasStorage() && limits[kind].admit();
}

function hasStorage(): boolean {
  if (storage === undefined) storage = createStorage() ?? null;
  return storage !== null;
}

// An `await` gets an async ID only if the storage is enabled both when it begins and when it ends.
function enableBriefly(): void {
  storage!.run(0, () => {
    void resolved.then(() => {
      needsAsyncId = hooks!.executionAsyncId() > 0;
      disableIfIdle();
    });
  });
}

function disableIfIdle(): void {
  if (trackedRuns.size === 0) storage?.disable();
}

function createStorage(): AsyncStorage | undefined {
  // workerd cannot disable it, and a run that is cut off by an eviction would never be released.
  if ("WebSocketPair" in globalThis) return undefined;
  // In Next.js's edge routes, getBuiltinModule throws.
  if ("EdgeRuntime" in globalThis) return undefined;
  hooks = (globalThis as { process?: NodeProcess }).process?.getBuiltinModule?.("node:async_hooks");
  return hooks && new hooks.AsyncLocalStorage();
}
