import type { Port } from "../port.ts";

/** Warns once of each loss, which the node may report both in a delivery and in the answer to a renewal. */
export class Losses {
  /** The revision in the latest answer. */
  answered: number | undefined;
  readonly #report: () => void;
  #marked = 0;
  #due = false;

  constructor(port: Port, topic: string, missed?: () => void) {
    const text = `a subscriber of ${topic} may have missed messages`;
    this.#report = missed ?? (() => port.warn({ code: "missed", topic, text }));
  }

  /** The first answer is news only with `missed`. */
  answer(revision: number, missed: boolean | undefined): void {
    if (missed || this.answered !== undefined) this.#note(revision);
    this.answered = revision;
  }

  /** Takes the revision of the delivery whose turn has come. */
  reach(revision = 0): void {
    this.#note(revision);
    // A mark that repeats the answer may be older than the last one.
    if (revision && revision !== this.answered) this.#marked = revision;
    this.warn();
  }

  /** Gives the warning if one is due. */
  warn(): void {
    if (!this.#due) return;
    this.#due = false;
    this.#report();
  }

  #note(revision: number): void {
    this.#due ||= revision !== 0 && revision !== this.answered && revision !== this.#marked;
  }
}
