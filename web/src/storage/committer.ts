import { startTimer, type Timer } from "../base/async.ts";
import type { Event } from "../base/lines.ts";
import type { Store } from "./store.ts";

// A commit waits until so many microtasks have passed without an event, so that a run of async listeners shares it.
const quietMicrotasks = 16;
// Steps without output or application work, such as a received acknowledgement, are safe to lose.
const lazyDelay = 100;
// A platform with transactions charges for each write, so there they wait for longer than a round trip.
const chargedLazyDelay = 1000;
// How long the acknowledgements of messages that nobody handles wait for a common commit.
const ignoredDelay = 250;
const maxTaken = 256;

/** What a Committer stores. */
export interface Committed {
  /** Lets the core process all queued events. */
  flush(): void;
  /** Stores the state. False if that is not possible now. */
  writeState(): boolean;
  /** Stores only that these deliveries of the stored state are finished. False if that is not enough. */
  writeTaken(deliveries: number[]): boolean;
}

/** Decides when a runtime's state is stored, and holds its output back until then. */
export class Committer {
  /** Steps were taken that will never be stored. */
  abandoned = false;
  readonly #store: Store;
  readonly #session: Committed;
  readonly #output: (() => void)[] = [];
  // The deliveries finished since the last snapshot, as long as nothing else has happened.
  #taken: number[] | undefined;
  #dirty = false;
  #urgent = false;
  #blocked = false;
  #scheduled = false;
  #quiet = 0;
  #timer: Timer | undefined;
  // The deliveries that were finished since the last commit, less those that `ignored` has announced.
  #handled = 0;
  #posted = false;
  #ignoredTimer: Timer | undefined;

  constructor(store: Store, session: Committed) {
    this.#store = store;
    this.#session = session;
  }

  /** Sends once every step so far is stored. A `repeat` of what is stored only keeps its place in the order. */
  output(send: () => void, repeat = false): void {
    if (this.#dirty && (!repeat || this.#output.length > 0)) {
      this.#output.push(send);
      this.#schedule();
    } else send();
  }

  /** An event was queued for the core. */
  queued(event: Event): void {
    this.#quiet = 0;
    if (event.verb === "delivery-taken") this.#handled++;
    this.#posted ||= event.verb === "message-posted";
    if (event.verb === "delivery-taken" && !this.#store.begin) this.#finished(event.delivery);
    else {
      this.#taken = undefined;
      if (event.verb === "delivery-taken" || event.verb === "message-posted") this.#schedule();
    }
  }

  /** The next delivery to finish has had no effect, so its acknowledgement can wait. */
  ignored(): void {
    this.#handled--;
    this.#ignoredTimer ??= startTimer(ignoredDelay, () => {
      this.#ignoredTimer = undefined;
      this.commit();
    });
  }

  /** The core took a step, whose effects are about to be carried out. */
  stepped(): void {
    this.#dirty = true;
    this.#timer ??= startTimer(this.#store.begin ? chargedLazyDelay : lazyDelay, () => {
      this.#timer = undefined;
      this.commit();
    });
  }

  /** A step's effects were carried out, and listeners are about to run. */
  performed(): void {
    if (this.#urgent) this.#write();
  }

  /** A write that was not possible is possible now. */
  retry(): void {
    if (this.#blocked) this.#schedule();
  }

  commit(): void {
    this.#session.flush();
    this.#write();
  }

  /** Drops what is not stored. Later output, which is only the farewell to the node, passes. */
  stop(): void {
    clearTimeout(this.#timer);
    clearTimeout(this.#ignoredTimer);
    this.#output.length = 0;
    this.abandoned ||= this.#dirty;
    this.#dirty = false;
  }

  // The next listener starts as soon as this returns, and a crash in it must not repeat this one.
  #finished(delivery: number): void {
    const taken = this.#taken;
    if (taken && taken.push(delivery) <= maxTaken && this.#session.writeTaken(taken)) return;
    this.#urgent = true;
    this.commit();
  }

  #write(): void {
    if (!this.#dirty) return;
    this.#blocked = !this.#session.writeState();
    if (this.#blocked) return;
    this.#dirty = this.#urgent = this.#posted = false;
    this.#handled = 0;
    clearTimeout(this.#ignoredTimer);
    this.#ignoredTimer = undefined;
    this.#taken = [];
    if (this.#store.begin) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
    for (const send of this.#output.splice(0)) send();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#store.begin?.();
    void this.#commitWhenQuiet();
  }

  async #commitWhenQuiet(): Promise<void> {
    do {
      for (this.#quiet = 0; this.#quiet < quietMicrotasks; this.#quiet++) await undefined;
      this.#session.flush();
    } while (this.#quiet === 0);
    this.#scheduled = false;
    const waits = this.#ignoredTimer !== undefined && this.#handled <= 0 && !this.#posted;
    if (!waits) this.#write();
  }
}
