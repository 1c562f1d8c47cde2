const maxAhead = 256;
// A mark outlasts so many other writers, more than at the node. Its writer's next entry then comes from the log.
const maxMarks = 2048;
const positionSyntax = /^\d{1,15}\.\d{1,15}(?:\.\d{1,15}-\d{1,15}){0,256}$/;

/**
 * Which entries a reader has: those of the log up to `index`, and those that came straight from their writers. Each
 * writer's entries come in order on both routes, so one number for each writer describes the latter.
 */
export class Cursor {
  run = 0;
  index = 0;
  /** By writer: the last entry that came early, until the log has reached it. */
  ahead = new Map<number, number>();
  // By writer: its last entry up to `index`. Undefined until the node has told.
  #stored: Map<number, number> | undefined;
  // The marks from before `#stored` was last emptied.
  #older: Map<number, number> | undefined;
  #suffix: string | undefined;

  /** Undefined if the text is not a position. */
  static parse(position: unknown): Cursor | undefined {
    if (typeof position !== "string" || !positionSyntax.test(position)) return undefined;
    const [run, index, ...ahead] = position.split(".");
    const cursor = new Cursor();
    [cursor.run, cursor.index] = [Number(run), Number(index)];
    cursor.ahead = new Map(ahead.map((pair) => pair.split("-").map(Number) as [number, number]));
    return cursor;
  }

  get position(): string {
    this.#suffix ??= [...this.ahead]
      .sort(([a], [b]) => a - b)
      .map(([writer, last]) => `.${writer}-${last}`)
      .join("");
    return `${this.run}.${this.index}${this.#suffix}`;
  }

  /** Without marks, it cannot tell whether an early entry is new. */
  get hasMarks(): boolean {
    return !!this.#stored;
  }

  /** Takes each writer's last entry up to `index`. */
  setMarks(marks: Iterable<[number, number]>): void {
    this.#stored = new Map();
    this.#older = new Map(marks);
    for (const [writer, last] of this.#older) this.#reach(writer, last);
  }

  /** Moves over entries that are no longer in the log. */
  skipTo(index: number): void {
    this.index = index;
    this.#stored = undefined;
  }

  cameEarly(writer: number, number: number): boolean {
    return number <= (this.ahead.get(writer) ?? 0);
  }

  /** Moves over the next entry of the log. */
  takeStored(writer: number, number: number): void {
    this.index++;
    if (this.#stored?.size === maxMarks) {
      this.#older = this.#stored;
      this.#stored = new Map();
    }
    this.#stored?.set(writer, number);
    this.#reach(writer, number);
  }

  /** The number of the only entry that may come early from a writer now; 0 if none may. */
  expected(writer: number): number {
    const last = this.ahead.get(writer);
    if (!this.#stored || (!last && this.ahead.size >= maxAhead)) return 0;
    return (last ?? this.#stored.get(writer) ?? this.#older?.get(writer) ?? 0) + 1;
  }

  takeEarly(writer: number, number: number): void {
    this.ahead.set(writer, number);
    this.#suffix = undefined;
  }

  #reach(writer: number, number: number): void {
    if ((this.ahead.get(writer) ?? Infinity) > number) return;
    this.ahead.delete(writer);
    this.#suffix = undefined;
  }
}
