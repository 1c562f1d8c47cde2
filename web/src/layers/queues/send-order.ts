/** The place of an unanswered send among the others. */
export interface Place {
  readonly id: string;
  /** The node refuses the send unless it has seen this one. */
  previous: Place | undefined;
  next?: Place | undefined;
  /** It belongs to a call, which may wait long after the node has seen it, so no send names it. */
  readonly isCall: boolean;
  resume?: (() => void) | undefined;
}

/** Keeps sends to queues and topics in order when some have to be repeated after a restart of the node. */
export class SendOrder {
  readonly #prefix: string;
  readonly #pause: () => Promise<void>;
  readonly #places = new Set<Place>();
  #last: Place | undefined;
  #count = 0;
  #paused = false;

  constructor(prefix: string, pause: () => Promise<void>) {
    this.#prefix = prefix;
    this.#pause = pause;
  }

  /** Whether sends are waiting to be repeated, so that a new one has to wait too. */
  get paused(): boolean {
    return this.#paused;
  }

  add(isCall: boolean): Place {
    const place: Place = { id: `${this.#prefix}-${++this.#count}`, previous: this.#last, isCall };
    this.#places.add(place);
    if (isCall) return place;
    if (this.#last) this.#last.next = place;
    this.#last = place;
    return place;
  }

  /** Returns the ID of the unanswered send that a place must follow. */
  after(place: Place): string | undefined {
    while (place.previous && !this.#places.has(place.previous)) place.previous = place.previous.previous;
    return place.previous?.id;
  }

  remove(place: Place): void {
    this.#places.delete(place);
    if (place.isCall) return;
    if (place.previous) place.previous.next = place.next;
    if (place.next) place.next.previous = place.previous;
    else this.#last = place.previous;
    place.next = undefined; // a call may keep this place, and must not keep the later ones
  }

  /** Resolves after a pause that all waiting sends share, in their original order. */
  turn(place: Place): Promise<void> {
    if (!this.#paused) void this.#resumeAfterPause();
    return new Promise((resolve) => {
      place.resume = resolve;
    });
  }

  async #resumeAfterPause(): Promise<void> {
    this.#paused = true;
    await this.#pause();
    this.#paused = false;
    for (const place of this.#places) place.resume?.();
  }
}
