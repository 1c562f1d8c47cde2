import { onAbort } from "../../base/async.ts";
import { rejection } from "../../base/errors.ts";
import type { Incoming, Outgoing, Port } from "../port.ts";
import { timeLeft } from "../waiting.ts";

const probeDelay = 2000;
// The node answers for a peer node out of turn, after 10 s at most.
const peerProbeDelay = 12_000;

/**
 * Detects requests that a node received but did not answer before it restarted. The node answers in order, so a request
 * is lost if a later probe is answered first. A timeout could not tell that from a slow link or disk.
 */
export class LostReplies {
  readonly #port: Port;
  // Keeps the order of requests and probes.
  readonly #route: Pick<Port, "request">;
  readonly #probe: () => Outgoing;
  /** For each unanswered request, when it began and how soon it becomes suspect. */
  readonly #waiting = new Map<AbortController, [start: number, delay: number]>();
  #watching = false;

  constructor(port: Port, route: Pick<Port, "request">, probe: () => Outgoing) {
    this.#port = port;
    this.#route = route;
    this.#probe = probe;
  }

  /** Makes a request about the destination `at`. Rejects with `session-reset` if its reply is lost. */
  async request(at: string, message: Outgoing): Promise<Incoming> {
    const { signal } = message;
    const attempt = new AbortController();
    const abort = (): void => attempt.abort(signal?.reason);
    const forget = signal && onAbort(signal, abort);
    if (signal?.aborted) abort();
    this.#waiting.set(attempt, [this.#port.now(), /^[a-z-]+:\/\/[^/]/.test(at) ? peerProbeDelay : probeDelay]);
    if (!this.#watching) this.#schedule();
    try {
      return await this.#route.request({ ...message, signal: attempt.signal });
    } catch (error) {
      throw attempt.signal.aborted && !signal?.aborted ? rejection("session-reset", at, true) : error;
    } finally {
      this.#waiting.delete(attempt);
      forget?.();
    }
  }

  #schedule(): void {
    this.#watching = this.#waiting.size > 0;
    if (this.#watching) this.#port.after(probeDelay / 4, () => void this.#check(), true);
  }

  async #check(): Promise<void> {
    const suspects = [...this.#waiting].filter(([, wait]) => timeLeft(this.#port, ...wait) <= 0);
    try {
      if (suspects.length > 0)
        await this.#route.request({ ...this.#probe(), deadline: probeDelay + 2 * this.#port.progress().roundTrip });
      for (const [attempt] of suspects) if (this.#waiting.has(attempt)) attempt.abort();
    } catch {
      // The node is still unreachable.
    }
    this.#schedule();
  }
}
