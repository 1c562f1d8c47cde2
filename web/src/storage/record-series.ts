// A whole state in the record `state`, and what has changed since in `changes/1`, `changes/2` and so on
// (docs/internals/stored-formats.md). The next series overwrites them, because platforms charge for deleting a record.
import type { Bytes } from "../base/bytes.ts";
import { damaged, decodeRecord, encodeRecord } from "./record.ts";
import type { Store } from "./store.ts";

const latestFormat = 3;
// A smaller state is always written whole, and a series ends this much before it is as large as its state.
const smallState = 8 * 1024;
// A store without transactions pays nothing for its number of records, so its series are up to this much longer.
const extraStates = 3;
const maxExtraBytes = 16 * 1024 * 1024;
// No record of changes is smaller.
const minRecordSize = 512;
// A state that shrinks and grows again does not pay for deleting so many records.
const spareRecords = 128;

/** What the series adds to a record's header. Formats 1 and 2 have only `format`, and no changes. */
interface Frame {
  format: number;
  /** Counts the records of a run from a random number, which tells those of a series from all others. */
  serial?: number;
  /** Of the bytes after the header. */
  size?: number;
  /** In `state`: the highest position at which an earlier series may have left a record. */
  highest?: number;
}

/** The changes of one write to a store. */
export type Writes = Map<string, Uint8Array | undefined>;

export class RecordSeries<Header> {
  /** Of the latest record that was read or written. */
  serial: number | undefined;
  readonly #store: Store;
  #nextSerial = Math.floor(Math.random() * 2 ** 48);
  #position = 0;
  #highest = 0;
  // The bytes that the series has left for changes.
  #room = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  /** The next record should be a whole state. So is the first of each run, and a series never mixes versions. */
  get wantsAll(): boolean {
    return this.#room < smallState;
  }

  /** Whether the store still has the latest record, which a transaction of the application may have taken back. */
  get intact(): boolean {
    return this.#get(this.#position)?.[0].serial === this.serial;
  }

  /** Returns the state and its changes, or nothing from an empty store. */
  read(): [Header, Bytes][] {
    const state = this.#get(0);
    if (!state) return [];
    const { format, serial, highest = 0 } = state[0];
    if (!(format >= 1 && format <= latestFormat)) {
      throw new Error(
        `it has format ${format}, and this version reads 1 to ${latestFormat}; use the version that wrote it`,
      );
    }
    if (serial === undefined) return [state];
    const series = [];
    for (let next: typeof state | undefined = state; next; next = this.#follower(serial, series.length)) {
      if (next[0].size !== next[1].length) damaged(keyAt(series.length));
      series.push(next);
    }
    // Missing last records leave a valid older state. Peers notice that, as they do an old copy of the store.
    const after = series.length + 1;
    if (this.#leftover(after)?.serial === serial + after) damaged(keyAt(series.length));
    this.serial = serial + series.length - 1;
    this.#highest = Math.max(highest, series.length - 1);
    return series;
  }

  /** Adds the next record to `writes`. With `all`, it begins a new series. */
  add(writes: Writes, all: boolean, header: Header, body: Bytes[]): void {
    const size = body.reduce((sum, { length }) => sum + length, 0);
    this.serial = this.#nextSerial++;
    this.#position = all ? 0 : this.#position + 1;
    this.#highest = Math.max(this.#highest, this.#position);
    // No series of this state can reach those records again.
    while (all && this.#highest > spareRecords + this.#roomAfter(size) / minRecordSize) {
      writes.set(keyAt(this.#highest), undefined);
      this.#highest--;
    }
    const frame: Frame = { format: latestFormat, serial: this.serial, size, highest: all ? this.#highest : undefined };
    const record = encodeRecord(Object.assign(frame, header), body);
    writes.set(keyAt(this.#position), record);
    this.#room = all ? this.#roomAfter(record.length) : this.#room - record.length;
  }

  /** Adds to `writes`, which must begin a new series, the emptying of the records of changes that pass the test. */
  erase(writes: Writes, test: (header: Partial<Header>) => boolean): void {
    for (let position = 1; position <= this.#highest; position++) {
      const header = this.#leftover(position);
      // To delete a record, and to add it again later, would cost more rows.
      if (!header || test(header)) writes.set(keyAt(position), encodeRecord({}, []));
    }
  }

  #roomAfter(stateSize: number): number {
    const isLonger = !this.#store.begin && stateSize >= smallState;
    return stateSize + (isLonger ? Math.min(extraStates * stateSize, maxExtraBytes) : 0);
  }

  /** The header of a record that nothing needs. Undefined if it is damaged. */
  #leftover(position: number): Partial<Frame & Header> | undefined {
    try {
      return this.#get(position)?.[0] ?? {};
    } catch {
      return undefined;
    }
  }

  /** The record at this position, if it belongs to the series that begins with `serial`. */
  #follower(serial: number, position: number): [Frame & Header, Bytes] | undefined {
    const record = this.#get(position);
    return record?.[0].serial === serial + position ? record : undefined;
  }

  #get(position: number): [Frame & Header, Bytes] | undefined {
    const key = keyAt(position);
    const record = this.#store.get(key);
    return record && decodeRecord(key, record);
  }
}

function keyAt(position: number): string {
  return position === 0 ? "state" : `changes/${position}`;
}
