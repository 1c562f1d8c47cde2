// p2p/internal/parallel has the same values. Times are in ms, and rates in bytes per ms.
const roundLength = 500;
const roundBytes = 262_144; // a round lasts twice as long while it has moved less
const warmUp = 2500; // a lone connection first overshoots, and then repairs its losses
const trialLength = 4000;
const risingFactor = 1.2; // a rate that grows by more from round to round has not settled
const minRate = 32; // less is a large message now and then, not a transfer
const fastEnough = 10_000;
const firstCount = 8; // fewer new connections do not reliably beat one that has opened its congestion window
const minGain = 0.15; // for each doubling of the connections
const keptShare = 0.9; // of the rate, for fewer connections to count as enough
const firstPause = 5000;
const maxPause = 640_000;

/** A number of connections and the rate that they reached. */
interface Level {
  readonly count: number;
  readonly rate: number;
}

/** Decides how many connections a transfer has. It tries another number, and goes back if that was no improvement. */
export class Trials {
  /** Whether more connections may soon raise the rate. */
  trying = false;
  #since = 0; // when the transfer began or the number of connections was changed
  #roundStart = 0;
  #bytes = 0;
  #lastRate = 0;
  #before: Level | undefined; // set during a trial
  #triesFewer = false;
  #pause = firstPause;
  #notBefore = 0;

  /** Counts bytes of bulk data that the connections moved. */
  moved(size: number): void {
    this.#bytes += size;
  }

  /** Starts to measure a new transfer. The pause after a failed trial goes on. */
  begin(now: number): void {
    this.trying = this.#notBefore <= now + warmUp;
    if (this.trying) this.#notBefore = now + warmUp;
    this.#restart(now);
  }

  /** Returns how many connections there should be, where there are `count`. Call it several times in a second. */
  wanted(count: number, limit: number, now: number): number {
    const overdue = now >= this.#since + trialLength;
    const rate = this.#settledRate(now, overdue);
    if (rate === undefined) return count;
    const before = this.#before;
    if (!before) return this.#tryMore({ count, rate }, limit, now);
    if (this.#triesFewer) {
      if (rate >= keptShare * before.rate) return this.#tryFewer({ count, rate: before.rate }, now);
    } else if (count <= before.count) {
      // No new connection stayed, as when they meet a full link. Some of the old ones may then be needless too.
      return this.#tryFewer({ count, rate: before.rate }, now);
    } else if (rate >= before.rate * (1 + minGain * Math.log2(count / before.count))) {
      this.#pause = firstPause;
      return this.#tryMore({ count, rate }, limit, now);
    }
    return overdue ? this.#stayAt(before.count, now) : count;
  }

  /** Ends a round if it is time. Returns the mean rate of the last two, unless the rate is still rising. */
  #settledRate(now: number, overdue: boolean): number | undefined {
    const elapsed = now - this.#roundStart;
    if (elapsed < (this.#bytes < roundBytes ? 2 : 1) * roundLength) return undefined;
    const rate = this.#bytes / elapsed;
    const previous = this.#lastRate;
    this.#roundStart = now;
    this.#bytes = 0;
    this.#lastRate = rate;
    return rate <= risingFactor * previous || overdue ? (rate + previous) / 2 : undefined;
  }

  #tryMore(level: Level, limit: number, now: number): number {
    const { count, rate } = level;
    this.#before = undefined;
    const mayHelp = count < limit && rate >= minRate && rate < fastEnough;
    if (!mayHelp) this.trying = false;
    if (!mayHelp || now < this.#notBefore) return count;
    this.trying = true;
    this.#restart(now, level);
    return Math.min(Math.max(2 * count, firstCount), limit);
  }

  #tryFewer(level: Level, now: number): number {
    if (level.count === 1) return this.#stayAt(1, now);
    this.#restart(now, level);
    this.#triesFewer = true;
    return level.count >> 1;
  }

  #stayAt(count: number, now: number): number {
    this.trying = false;
    this.#notBefore = now + this.#pause;
    this.#pause = Math.min(4 * this.#pause, maxPause);
    this.#restart(now);
    return count;
  }

  #restart(now: number, before?: Level): void {
    this.#since = now;
    this.#roundStart = now;
    this.#bytes = 0;
    this.#lastRate = 0;
    this.#before = before;
    this.#triesFewer = false;
  }
}
