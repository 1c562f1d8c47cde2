import { concat } from "../../base/bytes.ts";
import { type HyrouteError, messageOf } from "../../base/errors.ts";
import { type Head, line, type Requests } from "./requests.ts";

/** The largest body that may take the acknowledgements' lane. The Go client has the same value. */
export const maxQuickReply = 1024;

// The microtasks in which a handler that ends with its reply returns, also through some async functions.
const returnTicks = 16;
const maxReason = 256;
// The codes and reasons with which the same reply would fail again.
const finalFailures = ["too-big", "unsupported-payload", "bad-option", "bad-request"];

interface HeldReply {
  readonly head: Head;
  readonly body: Uint8Array;
}

/** How a job has ended. */
export type Outcome = { do: "accept" | "return"; reason?: string | undefined; final?: true | undefined };

/** What a dead letter or a caller is told of a failure. */
export function reasonOf(cause: unknown): string | undefined {
  return [...messageOf(cause).slice(0, 2 * maxReason)].slice(0, maxReason).join("") || undefined;
}

/** Follows the answers to one job. A handler's last reply carries the job's acknowledgement. */
export class Replies {
  readonly #requests: Requests;
  // Waits for the handler's return, for a few microtasks.
  #held: HeldReply | undefined;
  #running = true;
  #answered = false;
  #failure: unknown;
  #pending: Promise<unknown> | undefined;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /** Settles when the node has answered the replies that wait for it. Undefined if there were none. */
  get pending(): Promise<unknown> | undefined {
    return this.#pending;
  }

  /**
   * Sends a small reply that needs no permission. It does not wait for the node, and takes no place among the sends,
   * which may wait or use another lane, where the acknowledgement would overtake it.
   */
  post(head: Head, body: Uint8Array): void {
    if (this.#running) this.release();
    else this.#requests.releaseReplies();
    this.#answered = true;
    this.#held = { head, body };
    this.#requests.heldReplies.add(this);
    if (this.#running) void this.#releaseSoon();
    else this.release();
  }

  /** Takes note of a reply that waits for the node, or that has failed. */
  follow(replyTo: string, result: Promise<unknown>): void {
    // The storage quota of a temporary queue is the caller's.
    const final = replyTo.startsWith("temp-") ? [...finalFailures, "storage-limit"] : finalFailures;
    const noted = result.then(
      () => {
        this.#answered = true;
      },
      (error: HyrouteError | undefined) => {
        if (final.some((name) => name === error?.code || name === error?.reason)) this.#failure = error;
      },
    );
    this.#pending = Promise.all([this.#pending, noted]);
  }

  /** Sends the reply that is held, if any. */
  release(): void {
    const held = this.#take();
    if (held) void this.#requests.notify(concat([line(held.head), held.body]), this.#running);
  }

  /** Follows the handler's return. Returns the job's outcome, which tells of an answer that could not be sent. */
  end(outcome: Outcome): Outcome {
    this.#running = false;
    if (outcome.do === "return") this.release();
    if (!this.#failure || this.#answered || outcome.final) return outcome;
    return { do: outcome.do, reason: reasonOf(this.#failure), final: outcome.do === "return" || undefined };
  }

  /** Returns the reply that is held as one that also accepts a job, or undefined if there is none. */
  takeWithAccept(to: string, delivery: number): Uint8Array | undefined {
    const held = this.#take();
    return held && concat([line({ ...held.head, to, delivery }), held.body]);
  }

  #take(): HeldReply | undefined {
    const held = this.#held;
    this.#held = undefined;
    this.#requests.heldReplies.delete(this);
    return held;
  }

  async #releaseSoon(): Promise<void> {
    for (let tick = 0; tick < returnTicks && this.#held; tick++) await undefined;
    this.release();
  }
}
