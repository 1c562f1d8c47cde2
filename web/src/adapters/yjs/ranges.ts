/** The clocks of one Yjs client from `start` up to, but without, `end`. */
export interface Range {
  readonly client: number;
  readonly start: number;
  readonly end: number;
}

/** A clock for each of some Yjs clients, as in a state vector. */
export type Clocks = Map<number, number>;

export function raise(clocks: Clocks, client: number, clock: number): void {
  if (clock > (clocks.get(client) ?? 0)) clocks.set(client, clock);
}

/** A set of Yjs IDs. */
export class RangeSet {
  /** Each list is sorted, and its ranges do not touch. */
  readonly clients = new Map<number, Range[]>();

  constructor(ranges: Range[] = []) {
    for (const range of ranges) this.add(range);
  }

  get ranges(): Range[] {
    return [...this.clients.values()].flat();
  }

  add({ client, start, end }: Range): void {
    const list = this.clients.get(client) ?? [];
    this.clients.set(client, list);
    const first = firstReaching(list, start);
    let next = first;
    for (; next < list.length && list[next]!.start <= end; next++) {
      start = Math.min(start, list[next]!.start);
      end = Math.max(end, list[next]!.end);
    }
    list.splice(first, next - first, { client, start, end });
  }

  has({ client, start, end }: Range): boolean {
    return this.firstMissing(client, start) >= end;
  }

  /** The lowest clock of a client, from `clock` on, that is not in the set. */
  firstMissing(client: number, clock: number): number {
    const list = this.clients.get(client) ?? [];
    const range = list[firstReaching(list, clock)];
    return range && range.start <= clock ? range.end : clock;
  }
}

function firstReaching(list: Range[], clock: number): number {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (list[middle]!.end < clock) low = middle + 1;
    else high = middle;
  }
  return low;
}
