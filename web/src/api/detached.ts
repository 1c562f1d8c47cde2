import { deferred, startTimer, type Timer } from "../base/async.ts";
import type { HyrouteError, Warning } from "../base/errors.ts";
import type { Sent } from "../base/options.ts";
import { resumeRun } from "../core/run.ts";
import type { Inbox } from "./inbox.ts";
import type { Pending } from "./pending.ts";

// With more than this in flight to a receiver, its own messages wait, so that listeners add nothing for it.
const pauseMessages = 1024;
const pauseBytes = 1 << 20;
// Up to here, the core's queue for a receiver has room for one more message of `maxSize`.
const maxMessages = 16_000;
const maxBytes = 3 << 20;
const maxSize = 1 << 20;
const stuckAfter = 1000;

/** The detached messages to one address. */
interface Receiver {
  readonly results: Set<Promise<Sent>>;
  bytes: number;
  /** The inboxes that hold back its messages. */
  paused?: Set<Inbox> | undefined;
  /** Some are no responses. Those wait for its listener, which may in turn wait for the messages that are held back. */
  hasSends?: boolean;
  /** Its listener and this runtime's were found to wait for each other, perhaps behind full windows. */
  inCycle?: boolean;
  /** It has taken nothing for `stuckAfter` while it was paused. */
  stuck?: boolean;
  timer?: Timer | undefined;
}

/** The messages in flight whose calls were resolved early. Their back-pressure goes to their receiver alone. */
export class DetachedSends {
  readonly #receivers = new Map<string, Receiver>();
  readonly #warn: (warning: Warning) => void;

  constructor(warn: (warning: Warning) => void) {
    this.#warn = warn;
  }

  /** The final results that are still outstanding. */
  get outstanding(): Promise<Sent>[] {
    return [...this.#receivers.values()].flatMap(({ results }) => [...results]);
  }

  has(to: string): boolean {
    return this.#receivers.has(to);
  }

  isInCycle(to: string): boolean {
    return !!this.#receivers.get(to)?.inCycle;
  }

  isStuck(to: string): boolean {
    return !!this.#receivers.get(to)?.stuck;
  }

  /** Whether the listener could send another such message without overflowing the receiver's queue. */
  hasRoomAfter({ to, size }: Pending): boolean {
    const receiver = this.#receivers.get(to);
    if (size > maxSize) return false;
    return !receiver || (receiver.results.size < maxMessages && receiver.bytes + size <= maxBytes);
  }

  /** Resolves a send now. The message stays in flight, and a later failure becomes a warning. */
  add(posted: Pending, inCycle = false): void {
    const { to, call, path, size } = posted;
    const { promise: final, resolve, reject } = deferred<Sent>();
    resumeRun(call.run, posted.resolve, { outcome: "taken", path, final } as never);
    posted.resolve = resolve;
    posted.reject = reject;
    call.detached = true;
    const receiver: Receiver = this.#receivers.get(to) ?? { results: new Set(), bytes: 0 };
    this.#receivers.set(to, receiver);
    receiver.results.add(final);
    receiver.bytes += size;
    receiver.inCycle ||= inCycle;
    receiver.hasSends ||= call.code === undefined;
    const settled = (cause?: HyrouteError): void => {
      receiver.results.delete(final);
      receiver.bytes -= size;
      if (receiver.results.size === 0) this.#receivers.delete(to);
      if (cause) this.#warn({ code: "undelivered", text: cause.message, cause });
      else receiver.stuck = false;
      if (cause || !isFull(receiver)) resume(to, receiver);
      else if (receiver.timer) restartTimer(to, receiver);
    };
    final.then(() => settled(), settled);
  }

  /** Has an inbox hold back the messages from an address, if too much is in flight to that address. */
  pauseIfFull(to: string, inbox: Inbox): void {
    const receiver = this.#receivers.get(to);
    if (!receiver || receiver.stuck || !isFull(receiver)) return;
    receiver.paused ??= new Set();
    receiver.paused.add(inbox);
    inbox.queue.pause(to);
    if (receiver.hasSends && !receiver.timer) restartTimer(to, receiver);
  }
}

function isFull({ results, bytes }: Receiver): boolean {
  return results.size >= pauseMessages || bytes > pauseBytes;
}

function restartTimer(to: string, receiver: Receiver): void {
  clearTimeout(receiver.timer);
  receiver.timer = startTimer(stuckAfter, () => {
    receiver.stuck = true;
    resume(to, receiver);
  });
}

function resume(to: string, receiver: Receiver): void {
  const { paused, timer } = receiver;
  if (!paused) return;
  clearTimeout(timer);
  receiver.timer = undefined;
  receiver.paused = undefined;
  for (const inbox of paused) {
    inbox.queue.resume(to);
    inbox.drain();
  }
}
