import { type DirectFailure, diagnose } from "./direct-failure.ts";

// An attempt that ends sooner is merely replaced, as when both sides offer at once, or is ended by a page that closes.
const longEnough = 4000;
const maxText = 64 * 1024;

const refusal: DirectFailure = {
  cause: "refused",
  text:
    "the peer has no WebRTC, has accepted no message from this runtime, or its options, policy or limits forbid " +
    "the connection (--turn on the node would not help)",
  turnHelps: false,
};

/** Keeps the signals of one attempt at a direct connection, to say afterwards why it failed. */
export class AttemptLog {
  refused = false;
  pathFound = false;
  #sent = "";
  #received = "";
  #exhausted = false;
  #over = false;
  readonly #timer = setTimeout(() => this.exhausted(), longEnough);

  /** The attempt has had the time to find a path. */
  exhausted(): void {
    this.#exhausted = true;
  }

  sent(signal: string): void {
    if (!this.#over && this.#sent.length < maxText) this.#sent += signal;
  }

  received(signal: string): void {
    if (!this.#over && this.#received.length < maxText) this.#received += signal;
  }

  /** Ends the log. The first call returns the failure, if the attempt was refused or exhausted. */
  end(configuration: RTCConfiguration): DirectFailure | undefined {
    if (this.#over) return;
    const failure = this.#exhausted ? diagnose(configuration, this.#sent, this.#received, this.pathFound) : undefined;
    this.discard();
    return this.refused ? refusal : failure;
  }

  discard(): void {
    clearTimeout(this.#timer);
    this.#over = true;
    this.#sent = this.#received = "";
  }
}
