import { aborted, onAbort } from "../../../base/async.ts";
import { type Bytes, concat } from "../../../base/bytes.ts";
import type { HyrouteError } from "../../../base/errors.ts";
import type { Path } from "../../../base/lines.ts";
import { formCbor } from "../../../base/value.ts";
import type { Port } from "../../port.ts";
import { decode } from "../event-queue.ts";
import { Cursor } from "./cursor.ts";
import { Freshness } from "./freshness.ts";
import { type LogService, type ReadAhead, type ReadRequest, readRequest } from "./service.ts";
import { sizeOf } from "./sharing.ts";
import type { RoomLogItem } from "./types.ts";
import { type Answer, type Batch, type Envelopes, readBatches } from "./wire.ts";

// Between reads, while the members' own entries come first anyway.
const idlePause = 500;
const maxEarly = 4 << 20;
const batchOverhead = 1024;

/** What the readers of one log share. */
export interface ReaderContext {
  readonly port: Port;
  readonly label: string;
  readonly service: LogService;
  readonly envelopes: Envelopes;
  readonly ownWriter: number;
  readonly live: boolean;
  /** Those that are running. */
  readonly readers: Set<LogReader>;
}

export interface EarlyBatch extends Batch {
  readonly path: Path;
}

/** Merges what the node has stored with what comes straight from the members. */
export class LogReader {
  readonly #context: ReaderContext;
  readonly #follow: boolean;
  readonly #signal: AbortSignal | undefined;
  readonly #freshness: Freshness;
  #cursor: Cursor;
  #early: EarlyBatch[] = [];
  #earlyBytes = 0;
  // The index at which the reader is current. Undefined before the first answer.
  #goal: number | undefined;
  #current = false;
  #ended = false;
  #fetching = false;
  #fetched: (() => Answer) | undefined;
  #ahead: ReadAhead | undefined;
  #endPause: (() => void) | undefined;
  #changed = false;
  #resume: (() => void) | undefined;

  constructor(
    context: ReaderContext,
    cursor: Cursor,
    follow: boolean,
    signal: AbortSignal | undefined,
    ahead?: ReadAhead,
  ) {
    this.#context = context;
    this.#ahead = ahead;
    this.#cursor = cursor;
    this.#freshness = new Freshness(context.envelopes, cursor);
    this.#follow = follow;
    this.#signal = signal;
  }

  /** Takes entries that may not be stored yet. */
  offer(batch: EarlyBatch): void {
    if (!this.#follow) return;
    this.#early.push(batch);
    this.#earlyBytes += sizeOf(batch) + batchOverhead;
    while (this.#earlyBytes > maxEarly) this.#earlyBytes -= sizeOf(this.#early.shift()!) + batchOverhead;
    this.wake();
  }

  readonly wake = (): void => {
    this.#changed = true;
    this.#resume?.();
  };

  async *items(): AsyncGenerator<RoomLogItem> {
    const forget = this.#signal && onAbort(this.#signal, this.wake);
    this.#context.readers.add(this);
    try {
      while (this.#proceeds()) {
        this.#changed = false;
        if (!this.#fetching && !this.#endPause) void this.#fetch();
        const fetched = this.#fetched;
        for (const item of fetched ? this.#readAnswer(fetched()) : this.#readEarly()) {
          if (!this.#proceeds()) return;
          yield item;
        }
        if (this.#current && !this.#follow) return;
        if (!fetched && !this.#changed)
          await new Promise<void>((resolve) => {
            this.#resume = resolve;
          });
      }
    } finally {
      this.#ended = true;
      this.#stopPause();
      this.#context.readers.delete(this);
      forget?.();
    }
  }

  /** A reader that has an end must not seem to have reached it. */
  #proceeds(): boolean {
    const { service, label } = this.#context;
    const cause = this.#signal?.aborted ? aborted(label, this.#signal) : service.stopped;
    if (cause && (!this.#follow || (cause.code !== "aborted" && cause.code !== "closed"))) throw cause;
    return !cause;
  }

  async #fetch(): Promise<void> {
    this.#fetching = true;
    try {
      const answer = await this.#request();
      this.#fetched = () => answer;
    } catch (error) {
      this.#fetched = () => {
        throw error;
      };
    }
    this.wake();
  }

  /** The payload of a snapshot's answer is all of it. */
  async #request(): Promise<Answer> {
    const { service, live } = this.#context;
    const marks = live && this.#follow && !this.#cursor.hasMarks;
    const read = readRequest(this.#cursor, marks, this.#current && !marks);
    const wanted = (): boolean => !this.#ended;
    for (;;) {
      const answer = this.#takeAhead(read) ?? (await service.call(read, undefined, wanted));
      const { snapshot, info, payload } = answer;
      if (!snapshot) return answer;
      if (payload.length > info.snapshotBytes) return this.#splitTail(answer, marks);
      const parts = [payload];
      try {
        for (let offset = payload.length; offset < info.snapshotBytes; offset += parts.at(-1)!.length)
          parts.push((await service.call({ do: "fetch", snapshot, offset }, undefined, wanted)).payload);
        return { ...answer, payload: concat(parts) };
      } catch (error) {
        if ((error as HyrouteError).reason !== "snapshot-replaced") throw error;
      }
    }
  }

  /** Returns the snapshot, and keeps the entries behind it as the answer to the next read. */
  #splitTail(answer: Answer, marks: boolean): Answer {
    const { run = 0, index = 0, info, payload } = answer;
    const tail = { ...answer, snapshot: 0, payload: payload.subarray(info.snapshotBytes) };
    this.#ahead = { request: readRequest({ run, index }, marks, false), answer: tail };
    return { ...answer, payload: payload.subarray(0, info.snapshotBytes) };
  }

  #takeAhead({ run, index, marks }: ReadRequest): Answer | undefined {
    const { request, answer } = this.#ahead ?? {};
    this.#ahead = undefined;
    return request?.run === run && request.index === index && request.marks === marks ? answer : undefined;
  }

  *#readAnswer({ run = 0, index = 0, end = 0, snapshot, marks = [], payload }: Answer): Generator<RoomLogItem> {
    const { envelopes, live, port } = this.#context;
    this.#goal ??= end;
    let known = false;
    if (snapshot) {
      const opened = envelopes.openSnapshot(index, payload);
      const cursor = Cursor.parse(opened?.position);
      const usable = cursor && this.#freshness.restart(this.#cursor, cursor);
      if (usable) this.#cursor = cursor;
      else this.#freshness.skipped();
      this.#cursor.run = run;
      this.#cursor.skipTo(usable ? index : Math.max(index, this.#cursor.index));
      yield this.#decode(usable ? opened!.content : undefined, { type: "snapshot" });
    } else {
      const cursor = this.#cursor;
      const wantsMarks = live && !cursor.hasMarks;
      cursor.run = run;
      if (index > cursor.index) {
        cursor.skipTo(index);
        this.#freshness.skipped();
        yield { type: "gap", position: this.#position };
      }
      known = payload.length > 0;
      for (const batch of readBatches(payload))
        for (const [i, entry] of batch.entries.entries()) {
          const early = cursor.cameEarly(batch.writer, batch.first + i);
          known &&= early;
          if (early) cursor.takeStored(batch.writer, batch.first + i);
          else yield* this.#readStored(batch, batch.first + i, entry);
        }
      if (wantsMarks && cursor.index === end) cursor.setMarks(marks);
    }
    if (!this.#current && this.#cursor.index >= this.#goal) {
      this.#current = true;
      yield { type: "current", position: this.#position };
    }
    this.#fetching = false;
    this.#fetched = undefined;
    if (known && this.#cursor.index === end) this.#endPause = port.after(idlePause, () => this.#stopPause());
  }

  *#readStored(batch: Batch, number: number, entry: Bytes): Generator<RoomLogItem> {
    const { content, missed } = this.#freshness.open(batch.writer, number, entry) ?? {};
    if (missed) yield { type: "gap", position: this.#position };
    this.#cursor.takeStored(batch.writer, number);
    if (content) this.#freshness.take(batch.writer, number, true);
    yield this.#entry(batch, content, true, "relay");
  }

  *#readEarly(): Generator<RoomLogItem> {
    const cursor = this.#cursor;
    const batches = this.#early;
    const kept: EarlyBatch[] = [];
    this.#early = [];
    this.#earlyBytes = 0;
    for (const batch of batches) {
      const { writer, first, entries } = batch;
      let number = cursor.expected(writer);
      if (number < first) kept.push(batch);
      for (; number >= first && number < first + entries.length; number++) {
        const { content, missed } = this.#freshness.open(writer, number, entries[number - first]!) ?? {};
        if (!content || missed) break;
        cursor.takeEarly(writer, number);
        this.#freshness.take(writer, number, false);
        yield this.#entry(batch, content, false, batch.path);
      }
    }
    if (kept.length === 0) return;
    this.#early.unshift(...kept);
    for (const batch of kept) this.#earlyBytes += sizeOf(batch) + batchOverhead;
    if (this.#endPause) this.#stopPause(); // the node has the entries that are missing before these
  }

  get #position(): string {
    return this.#freshness.position(this.#cursor);
  }

  #stopPause(): void {
    this.#endPause?.();
    this.#endPause = undefined;
    this.wake();
  }

  #entry({ writer, user }: Batch, content: Bytes | undefined, stored: boolean, path: Path): RoomLogItem {
    return this.#decode(content, { type: "entry", user, own: writer === this.#context.ownWriter, stored, path });
  }

  #decode(content: Bytes | undefined, fields: object): RoomLogItem {
    const position = this.#position;
    try {
      if (!content?.length || content[0]! > formCbor)
        throw new TypeError("it is malformed or out of order, or has another secret");
      return { ...fields, value: decode(content[0]!, content.subarray(1)), position } as RoomLogItem;
    } catch (cause) {
      this.#context.port.warn({
        code: "bad-input",
        text: `${this.#context.label}: cannot read an item of the log`,
        cause,
      });
      return { type: "gap", position };
    }
  }
}
