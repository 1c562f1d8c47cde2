import type { Port } from "../port.ts";
import type { Job } from "./delivered.ts";
import { numberGap } from "./seen-deliveries.ts";

export interface PrefetchHooks {
  /** Whether a delivery is queued. */
  waits(): boolean;
  /** Whether all handlers are running. */
  busy(): boolean;
  giveBack(epoch: number | undefined, through: number): void;
}

/** Gives back all that a consumer has not begun, once a delivery has waited too long for a handler. */
export class Prefetch {
  /** That time in ms, from the node. 0 means no limit. */
  patience = 0;
  readonly #port: Port;
  readonly #hooks: PrefetchHooks;
  #epoch: number | undefined;
  // The highest numbers.
  #arrived = 0;
  #begun = 0;
  #givenBack = 0;
  #timing = false;

  constructor(port: Port, hooks: PrefetchHooks) {
    this.#port = port;
    this.#hooks = hooks;
  }

  add({ epoch, delivery }: Job): void {
    if (epoch !== this.#epoch) {
      this.#epoch = epoch;
      this.#begun = 0;
      this.#givenBack = 0;
    }
    this.#arrived = delivery;
  }

  hasGivenBack({ epoch, delivery }: Job): boolean {
    return epoch === this.#epoch && delivery <= this.#givenBack;
  }

  /** Calls a handler. While that blocks the event loop, no timer fires and no delivery is seen to wait. */
  run<T>({ epoch, delivery }: Job, call: () => T): T {
    if (epoch === this.#epoch) this.#begun = Math.max(this.#begun, delivery);
    if (!this.patience) return call();
    const start = this.#port.now();
    const result = call();
    if (this.#port.now() - start > this.patience / 2) this.#giveBack();
    return result;
  }

  /** Starts the timer for the latest delivery, if one waits. */
  watch(): void {
    const watched = this.#arrived;
    if (this.#timing || !this.patience || watched <= this.#givenBack || !this.#hooks.waits()) return;
    this.#timing = true;
    const check = (): void => {
      this.#timing = false;
      if (!this.patience) return; // the consumer has moved to a node that takes nothing back
      if (this.#begun < watched && this.#hooks.waits() && this.#hooks.busy()) this.#giveBack();
      this.watch();
    };
    this.#port.after(this.patience, check, true);
  }

  #giveBack(): void {
    if (this.#arrived <= this.#givenBack) return;
    this.#givenBack = this.#arrived + numberGap;
    this.#hooks.giveBack(this.#epoch, this.#givenBack);
  }
}
