import { type Deferred, deferred } from "../../base/async.ts";
import type { HyrouteError } from "../../base/errors.ts";

/** Follows the changes of a member's own state until the node has them. */
export class OwnState {
  /** A request has the state. After a failure this stays set, so that further changes wait for the retry. */
  inFlight = false;
  /** The state that the node has last taken. */
  accepted: unknown;
  #version = 0;
  #changes: { version: number; saved: Deferred<void> }[] = [];

  /** Settles when the node has the latest state. Undefined if it has it already. */
  get saving(): Promise<void> | undefined {
    return this.#changes.at(-1)?.saved.promise;
  }

  /** Notes a change. Those that come before the next request share it. */
  change(): Promise<void> {
    const version = this.#version + 1;
    if (this.#changes.at(-1)?.version !== version) this.#changes.push({ version, saved: deferred() });
    return this.saving!;
  }

  /** Notes a request with the state, and returns its version. */
  send(): number {
    this.inFlight = true;
    return ++this.#version;
  }

  /** Settles the changes up to a version. */
  settle(sent: number, refusal?: HyrouteError): void {
    for (const { version, saved } of this.#changes) {
      if (version > sent) break;
      if (refusal) saved.reject(refusal);
      else saved.resolve();
    }
    this.#changes = this.#changes.filter(({ version }) => version > sent);
    if (sent === this.#version || !this.saving) this.inFlight = false;
  }

  stop(error: HyrouteError): void {
    for (const { saved } of this.#changes) saved.reject(error);
  }
}
