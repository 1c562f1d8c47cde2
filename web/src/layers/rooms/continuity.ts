export type SavedContinuity = [
  listed: boolean,
  resumed: boolean,
  mark: number,
  has: number,
  flushed: boolean,
  provisional: boolean,
];

/** What a member shows a restarted node in order to resume (docs/internals/room-protocol.md#restarts). */
export class Continuity {
  /** The node has said since the latest welcome that the member list is complete. */
  listed = false;
  /** That welcome has continued a membership. */
  resumed = false;
  #mark = 0;
  #has = 0;
  #flushed = false;
  // Another member may still show that this one has missed something.
  #provisional = false;

  /** The fields of a join. */
  get claim(): object {
    return { mark: this.#mark, has: this.#has, flushed: this.#flushed };
  }

  save(): SavedContinuity {
    return [this.listed, this.resumed, this.#mark, this.#has, this.#flushed, this.#provisional];
  }

  restore(saved: SavedContinuity): void {
    [this.listed, this.resumed, this.#mark, this.#has, this.#flushed, this.#provisional] = saved;
  }

  welcome(resumed: boolean): void {
    this.listed = false;
    this.resumed = resumed;
    this.#provisional = resumed && !this.#flushed;
    this.#flushed = false;
  }

  see(mark = 0): void {
    this.#mark = Math.max(this.#mark, mark);
    if (!this.#provisional) this.#has = this.#mark;
  }

  complete(mark: number | undefined): void {
    this.listed = true;
    this.#provisional = false;
    this.see(mark);
  }

  flush(): void {
    this.#flushed = !this.#provisional;
  }
}
