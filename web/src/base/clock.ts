// Time for deadlines. On macOS and Linux, `performance.now` and timers stand still while the system sleeps.
import { startTimer, type Timer } from "./async.ts";

// If the wall clock gains more than this on the monotonic one between two readings, the system has slept.
const minSleep = 1000;
// The most that one jump counts. Saved sessions keep the sum, which must stay a safe integer.
const maxSleep = 365 * 24 * 3_600_000;

// Each sets its timer again. Not in workerd, which never sleeps, and where this would keep evicted objects in memory.
const pending = "WebSocketPair" in globalThis ? undefined : new Set<() => void>();
let wallLead = Infinity;

/** How long the system has slept, as of the latest call of `now`. */
export let slept = 0;

/** Milliseconds that never go back, and that count system sleep. */
export function now(): number {
  const awake = performance.now();
  const lead = Date.now() - awake;
  const jump = lead - wallLead;
  wallLead = lead;
  if (jump > minSleep) {
    slept += Math.min(jump, maxSleep);
    for (const restart of pending ?? []) restart();
  }
  return awake + slept;
}

/**
 * Calls back after a delay on this clock, provided that something calls `now` after sleep. Returns a function that
 * cancels it. A `background` timer does not keep a Node.js process alive.
 */
export function after(delay: number, callback: () => void, background = false): () => void {
  const due = now() + delay;
  let timer: Timer | undefined;
  const cancel = (): void => {
    clearTimeout(timer);
    pending?.delete(restart);
  };
  const start = (left: number): void => {
    clearTimeout(timer);
    timer = startTimer(left, () => {
      cancel();
      callback();
    });
    if (background) (timer as { unref?(): void }).unref?.();
  };
  const restart = (): void => start(Math.max(0, due - now()));
  start(delay);
  pending?.add(restart);
  return cancel;
}
