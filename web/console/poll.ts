import { Missing, Refusal } from "./session.ts";

const interval = 2000;

export interface Poll<Result> {
  read(): Promise<Result>;
  show(result: Result): void;
  refused(text: string): void;
  /** A read has failed, and will be repeated. */
  failed(text: string): void;
  /** Ends the polling after the first result. */
  once?: boolean;
}

/**
 * Reads and shows a result repeatedly while the page is visible, until the signal aborts. A refusal ends the polling,
 * because each repeat would add to the node's log of refusals. A missing subject does neither.
 */
export async function poll<Result>(signal: AbortSignal, task: Poll<Result>): Promise<void> {
  for (;;) {
    await visible();
    if (signal.aborted) return;
    const [outcome] = await Promise.allSettled([task.read()]);
    if (signal.aborted) return;
    if (outcome.status === "fulfilled") {
      task.show(outcome.value);
      if (task.once) return;
    } else if (outcome.reason instanceof Refusal) {
      task.refused(outcome.reason.message);
      if (!(outcome.reason instanceof Missing)) return;
    } else {
      task.failed(outcome.reason.message);
    }
    await new Promise((resolve) => setTimeout(resolve, interval));
  }
}

async function visible(): Promise<void> {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}
