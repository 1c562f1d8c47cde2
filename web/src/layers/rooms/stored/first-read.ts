import type { Incoming, Port } from "../../port.ts";
import type { Membership } from "../membership.ts";
import { Cursor } from "./cursor.ts";
import { LogService, type ReadRequest, readRequest } from "./service.ts";

/**
 * A read that leaves together with the join, because a log needs no membership. Its answer also stands in for the
 * request that opens the log. Nobody sees it unless the join succeeds.
 */
export class FirstRead {
  readonly request: ReadRequest;
  readonly #membership: Membership;
  readonly #withdrawal = new AbortController();
  #reply: Promise<Incoming | undefined> | undefined;

  constructor(port: Port, name: string, membership: Membership, after: string | undefined) {
    const { roster, secret } = membership;
    const service = new LogService(port, roster.self.id, name, secret?.check, () => undefined);
    this.#membership = membership;
    this.request = readRequest((after && Cursor.parse(after)) || new Cursor(), false, false);
    // After a failure the log is opened as usual, which finds the cause again if it lasts.
    this.#reply = service.post(this.request, new Uint8Array(), this.#withdrawal.signal).catch(() => undefined);
    void membership.stopped.promise.then(() => this.#withdrawal.abort());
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
