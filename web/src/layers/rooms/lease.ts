import type { Port } from "../port.ts";
import type { Roster } from "./roster.ts";

/**
 * The time in which the node will not remove a member with a timeout as lost. It counts from the sending of a request,
 * and so ends before the node's own count.
 */
export class Lease {
  readonly timeout: number;
  readonly #port: Port;
  readonly #roster: Roster;
  readonly #changed: (holds: boolean) => void;
  #end = -Infinity;
  // The member's. A rejoin changes it, and with it the order of the list.
  #number: number | undefined;
  #reported = false;
  #cancelTimer: (() => void) | undefined;

  constructor(port: Port, roster: Roster, timeout: number, changed: (holds: boolean) => void) {
    this.timeout = timeout;
    this.#port = port;
    this.#roster = roster;
    this.#changed = changed;
  }

  /** It reads the clock, because a page's timers can be late. */
  get holds(): boolean {
    return this.#number === this.#roster.number && this.#port.now() < this.#end;
  }

  renew(end: number, number: number | undefined): void {
    if (end < this.#end) return;
    this.#end = end;
    this.#number = number;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#port.after(end - this.#port.now(), () => {
      this.#number = undefined;
      this.check();
    });
    this.check();
  }

  /** Calls back if `holds` has changed. */
  check(): void {
    if (this.holds === this.#reported) return;
    this.#reported = !this.#reported;
    this.#changed(this.#reported);
  }
}
