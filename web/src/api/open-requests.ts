// How long a request counts at least. It counts twice as long at most, because some are never answered.
const openTime = 10_000;

interface Period {
  count: number;
  readonly until: number;
}

/** Counts the requests whose listeners have finished without a final response, which may yet follow. */
export class OpenRequests {
  #current: Period = { count: 0, until: 0 };
  #previous = this.#current;

  /** Whether a recent request has no final response. */
  get any(): boolean {
    const now = performance.now();
    return [this.#current, this.#previous].some(({ count, until }) => count > 0 && now < until);
  }

  /** Counts a request. Call the result once, at its final response. */
  add(): () => void {
    const now = performance.now();
    if (now + openTime > this.#current.until) {
      this.#previous = this.#current;
      this.#current = { count: 0, until: now + 2 * openTime };
    }
    const period = this.#current;
    period.count++;
    return () => {
      period.count--;
    };
  }
}
