import type { QueueConsumer } from "./consumer.ts";
import type { CloseOptions } from "./destinations.ts";

/** An application's consumer, which `drain` closes, and may open again for requests. */
export class Intake {
  readonly #first: QueueConsumer;
  readonly #reopen: (concurrency: number) => Promise<QueueConsumer>;
  // The consumers that were opened again. Their jobs count towards the concurrency of the first.
  readonly #later: QueueConsumer[] = [];
  #open = true;
  #ended = false;
  /** A consumer is being opened, and may begin a job at any time. */
  opening = false;

  constructor(first: QueueConsumer, reopen: (concurrency: number) => Promise<QueueConsumer>) {
    this.#first = first;
    this.#reopen = reopen;
  }

  admit(wanted: boolean): void {
    const all = [this.#first, ...this.#later];
    const open = wanted && all.every((consumer) => consumer.onlyRequests);
    if (this.opening || open === this.#open) return;
    if (!open) {
      this.#open = false;
      // If this fails, the node takes the jobs back when the runtime leaves.
      all
        .at(-1)!
        .close({})
        .catch(() => undefined);
      return;
    }
    const free = all.reduce((left, { running }) => left - running.length, this.#first.concurrency);
    if (free <= 0) return;
    this.#open = this.opening = true;
    void this.#reopen(free)
      .then((consumer) => {
        this.#later.push(consumer);
        return this.#ended ? consumer.close({}) : undefined;
      })
      .catch(() => undefined) // the requests then wait for the next run
      .finally(() => {
        this.opening = false;
      });
  }

  /** `ended` is called unless the options are bad. */
  async close(options: CloseOptions, ended: () => void): Promise<void> {
    const closed = Promise.all([this.#first, ...this.#later].map((consumer) => consumer.close(options)));
    this.#ended = this.#first.stopped;
    if (this.#ended) ended();
    await closed;
  }
}
