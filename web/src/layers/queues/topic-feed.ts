import { deferred } from "../../base/async.ts";
import { ItemFeed, type Packet } from "../item-feed.ts";
import type { Port } from "../port.ts";
import type { Job } from "./delivered.ts";

// How long a packet may wait for the handler before the node hears that it has arrived.
const progressDelay = 250;

/** A subscriber's position in its feed. */
export interface FeedProgress {
  readonly stream: number;
  readonly next: number;
  readonly handled: number;
}

export interface TopicFeedHooks {
  /** Queues a delivery for the handler. Returns false for one that has come before. */
  add(job: Job, handled: () => void): boolean;
  send(progress: FeedProgress): Promise<unknown>;
}

/**
 * Takes the deliveries of a non-durable subscription from a feed, and tells the node the position. A report on the
 * socket says that a packet is handled, so a request is needed for packets from the session, and for those that the
 * handler is late for.
 */
export class TopicFeed {
  readonly items: ItemFeed<Job>;
  readonly #port: Port;
  readonly #hooks: TopicFeedHooks;
  // Resolves when all deliveries so far are handled.
  #drained = Promise.resolve();
  #handled = 0;
  // Counts of packets. The handling of those up to `owed` needs a request.
  #arrived = 0;
  #done = 0;
  #owed = 0;
  #due = false;
  #told = "";
  #timing = false;

  constructor(port: Port, hooks: TopicFeedHooks) {
    this.#port = port;
    this.#hooks = hooks;
    this.items = new ItemFeed(port, (packet) => this.#take(packet));
  }

  /** The position for a request. The node then ignores reports of the packets so far. */
  disclose(): FeedProgress {
    this.#owed = this.#arrived;
    const { stream, next } = this.items;
    return { stream, next, handled: this.#handled };
  }

  async #take({ items, prompt, onSocket }: Packet<Job>): Promise<void> {
    this.#arrived++;
    if (!onSocket) this.#owed = this.#arrived;
    this.#checkLater();
    for (const { number, follows, position, head, body } of items)
      this.#add({ ...head, epoch: this.items.owner, delivery: number, follows, position, receipt: true, body });
    await this.#drained;
    this.#done++;
    if (this.#done > this.#owed || !this.#handled) return;
    this.#due = true;
    if (prompt) this.#tell();
    else this.#checkLater();
  }

  #add(job: Job): void {
    const { promise, resolve } = deferred();
    const isNew = this.#hooks.add(job, () => {
      resolve();
      // The node needs no word of its first place.
      if (job.place && job.delivery - 1 === job.epoch) return;
      this.#handled = job.delivery;
      if (this.#done >= this.#owed) return;
      this.#due = true;
      this.#checkLater();
    });
    if (isNew) this.#drained = promise;
  }

  #checkLater(): void {
    if (this.#timing) return;
    this.#timing = true;
    const expected = this.#arrived;
    this.#port.after(progressDelay, () => this.#check(expected), true);
  }

  #check(expected: number): void {
    this.#timing = false;
    if (this.#due || this.#done < expected) this.#tell();
    if (Math.max(this.#done, this.#owed) < this.#arrived) this.#checkLater();
  }

  #tell(): void {
    this.#due = false;
    const progress = this.disclose();
    const text = JSON.stringify(progress);
    if (text === this.#told) return;
    this.#told = text;
    this.#hooks.send(progress).catch(() => {
      this.#told = "";
      this.#due = true;
      this.#checkLater();
    });
  }
}
