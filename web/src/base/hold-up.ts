import type { Warning } from "./errors.ts";

// Checks are counted instead of time, so that a suspended process does not blame its handler. They are short, because
// the last one keeps a Durable Object from hibernating.
const checkInterval = 500;
const checksBeforeWarning = 10;

interface Clock {
  after(delay: number, callback: () => void, background: boolean): unknown;
}

/** Warns once if one call of a handler keeps messages waiting for seconds. It has a timer only while messages wait. */
export class HoldUpMonitor {
  readonly #clock: Clock;
  readonly #blocker: () => unknown;
  readonly #warn: () => void;
  #last: unknown;
  #checks = 0;
  // Stays true after the warning.
  #started = false;

  /** `blocker` identifies the call that messages wait for. Its result is undefined if they wait for none. */
  constructor(clock: Clock, blocker: () => unknown, warn: () => void) {
    this.#clock = clock;
    this.#blocker = blocker;
    this.#warn = warn;
  }

  /** A message waits for a handler. */
  start(): void {
    if (this.#started) return;
    this.#started = true;
    this.#clock.after(checkInterval, this.#check, true);
  }

  readonly #check = (): void => {
    const blocker = this.#blocker();
    this.#checks = blocker === this.#last ? this.#checks + 1 : 1;
    this.#last = blocker;
    if (blocker === undefined) this.#started = false;
    else if (this.#checks < checksBeforeWarning) this.#clock.after(checkInterval, this.#check, true);
    else this.#warn();
  };
}

/** The warning about a handler of an address, room or topic. `option` is an option that helps too. */
export function holdUpWarning(subject: string, option?: string): Warning {
  const problem = `a handler of ${subject} has held up later messages for 5 s; they wait until it has finished`;
  const remedy = "Start slow work, or work that needs a later message, without awaiting or returning its promise";
  return { code: "slow-handler", text: `${problem}. ${remedy}${option ? `, or raise ${option}` : ""}` };
}
