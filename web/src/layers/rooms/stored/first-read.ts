import type { Incoming, Port } from "../../port.ts";
import type { Membership } from "../membership.ts";
import type { JoinOptions } from "../types.ts";
import { Cursor } from "./cursor.ts";
import { LogService, type ReadRequest, readRequest } from "./service.ts";

/**
 * The request that opens a log, sent together with the join because a log needs no membership. For a caller that says
 * what it `reads`, it is that read. Nobody sees the answer unless the join succeeds.
 */
export class FirstRead {
  /** Undefined if only the summary was asked for. */
  readonly request: ReadRequest | undefined;
  readonly #membership: Membership;
  readonly #withdrawal = new AbortController();
  #reply: Promise<Incoming | undefined> | undefined;

  constructor(port: Port, membership: Membership, reads: JoinOptions["provider"]) {
    const service = new LogService(port, membership.roster.self.id, membership.logTarget);
    this.#membership = membership;
    this.request = reads && readRequest((reads.after && Cursor.parse(reads.after)) || new Cursor(), false);
    const posted = service.post(this.request ?? { do: "info" }, new Uint8Array(), { signal: this.#withdrawal.signal });
    // After a failure the log is opened as usual, which finds the cause again if it lasts.
    this.#reply = posted.catch(() => undefined);
    void membership.stopped.promise.then(() => this.#withdrawal.abort());
  }

  /** The caller has had time to learn of a change to the log, or to make one. A read would find that, but no summary. */
  expire(): void {
    if (!this.request) this.#reply = undefined;
  }

  /** Returns the reply once, unless a service may have restarted since the request and would never answer it. */
  take(): Promise<Incoming | undefined> | undefined {
    const reply = this.#reply;
    this.#reply = undefined;
    if (this.#membership.isUndisturbed) return reply;
    this.#withdrawal.abort();
    return undefined;
  }
}
