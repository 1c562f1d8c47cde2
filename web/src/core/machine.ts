import type { Bytes } from "../base/bytes.ts";
import { Door } from "./door.ts";
import { unpack, withDefinitions, type Batch, type Performer } from "./packed.ts";

const minJournal = 1024 * 1024;

const nothing = () => undefined;
const idle = new Proxy({} as Performer, { get: () => nothing });

/** Whether a record of the core stands for its whole state, without earlier ones. */
export function hasAllParts(record: Bytes): boolean {
  return record[1] === 1;
}

/**
 * The machine, and what it takes to make it anew after a trap: the line that it was made from or its last snapshot, and the frames since.
 * The machine is deterministic, so playing them again gives the same machine; the frame that broke it is not among them.
 * A machine that has only lost its shared instance does that by itself, at its next call.
 */
export class Machine {
  /** What the machine's handles mean. */
  readonly names: string[] = [];
  #door: Door;
  #base: string | Bytes;
  #journal: Bytes = new Uint8Array(4096); // the frames, one behind the other
  #ends: number[] = [];
  #defined: string[] = []; // what the body's handles mean
  // The handles at the start of the journal. No copy is needed: until a reset replaces it, the list only gains entries.
  #definedAtBase: string[] = [];
  // A reset stays due if its frame is refused or traps.
  #resetDue = false;
  // The core was revived from a snapshot alone, so the next frame must define the handles.
  #lacksHandles = false;
  #closed = false;
  #size = 0;
  #limit = minJournal;

  private constructor(door: Door, base: string | Bytes) {
    this.#door = door;
    this.#base = base;
  }

  /** Makes a machine from an `open` line or a snapshot. Returns it with the effects of its start. Throws Refused or Trap. */
  static open(door: Door, base: string | Bytes): [Machine, string] {
    try {
      return [new Machine(door, base), door.begin(base)];
    } catch (error) {
      door.close();
      throw error;
    }
  }

  /** Its whole state, which also replaces the journal. Throws Trap. */
  snapshot(): Bytes {
    this.#rebase(this.#core().snapshot());
    return this.#base as Bytes;
  }

  /** A record of what has changed since the last one. The first of a new or revived machine has all parts. Throws Trap. */
  changes(all: boolean): Bytes {
    const record = this.#core().changes(all);
    if (hasAllParts(record)) this.#rebase(record);
    return record;
  }

  /** Steps it. Returns its packed effects, good until the next call. Throws Refused, which changed nothing, or Trap, after which only revive helps. */
  step(batch: Batch, now: number): Bytes {
    this.#resetDue ||= batch.resets;
    const frame = batch.frame(now, this.#resetDue);
    const door = this.#core();
    const effects = door.stepPacked(this.#lacksHandles ? withDefinitions(frame, this.#defined) : frame);
    this.#lacksHandles = false;
    this.#keep(frame);
    if (this.#resetDue) this.#defined = [];
    this.#resetDue = false;
    for (const [handle, address] of batch.defined) this.#defined[handle] = address;
    return effects;
  }

  /** Makes a new snapshot if so much happened since the last one that it pays. Throws Trap. */
  save(): void {
    if (this.#size < this.#limit || this.#closed) return;
    // Should taking it break the machine, revive goes by the one before, and the next try is far away.
    this.#limit = 2 * this.#size;
    this.snapshot();
  }

  /** Makes it anew, as it was before the frame that broke it. Throws if that can not be done. */
  async revive(): Promise<void> {
    const door = await Door.make(this.#door.module);
    if (!this.#closed) this.#replay(door);
  }

  /** Frees it. It must not be called again. */
  close(): void {
    this.#closed = true;
    this.#door.close();
  }

  #core(): Door {
    if (this.#door.lost) this.#replay(this.#door);
    return this.#door;
  }

  #replay(door: Door): void {
    this.#door = door;
    door.begin(this.#base);
    this.names.length = 0;
    // Their effects were carried out long ago; only what the handles mean is of use.
    let at = 0;
    for (const end of this.#ends) {
      const frame = this.#journal.subarray(at, end);
      unpack(door.stepPacked(at === 0 ? withDefinitions(frame, this.#definedAtBase) : frame), this.names, idle);
      at = end;
    }
    this.#lacksHandles = this.#ends.length === 0;
  }

  #rebase(state: Bytes): void {
    this.#base = state;
    this.#definedAtBase = this.#defined;
    this.#ends = [];
    this.#size = 0;
    this.#limit = Math.max(minJournal, 4 * state.length);
    if (this.#journal.length > 4 * this.#limit) this.#journal = new Uint8Array(this.#limit);
  }

  #keep(frame: Bytes): void {
    const at = this.#size;
    this.#ends.push((this.#size += frame.length));
    if (this.#size > this.#journal.length) {
      const journal = new Uint8Array(2 * this.#size);
      journal.set(this.#journal);
      this.#journal = journal;
    }
    this.#journal.set(frame, at);
  }
}
