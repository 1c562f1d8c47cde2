import type { Bytes } from "../../../base/bytes.ts";
import { AppendChain, type AppendRequest } from "./append-chain.ts";
import type { LogService } from "./service.ts";
import type { AppendTerms } from "./types.ts";
import { type Batch, type Envelopes, entryId, maxEntry } from "./wire.ts";

const maxPending = 32 << 20;
const entryOverhead = 128;
const batchBytes = 256 << 10;

interface Append {
  /** Undefined while the value is encoded, and sealed once it has a number. */
  bytes: Bytes | undefined;
  terms: AppendTerms | undefined;
  stored: Promise<string>;
  resolve(id: string): void;
  reject(error: unknown): void;
}

/** Numbers a member's entries, and has the node store them. One batch is in flight, so the rest share the next. */
export class Writer {
  readonly id: number;
  readonly #chain: AppendChain;
  readonly #service: LogService;
  readonly #envelopes: Envelopes;
  readonly #whole: boolean;
  readonly #share: (batch: Batch) => void;
  // In the order of the calls: first those with numbers, from `#first` on, then those without.
  readonly #numbered: Append[] = [];
  #unnumbered: Append[] = [];
  #first = 1;
  #bytes = 0;
  #sending = false;

  constructor(service: LogService, envelopes: Envelopes, whole: boolean, share: (batch: Batch) => void) {
    this.#chain = new AppendChain(service, envelopes);
    this.id = this.#chain.writer;
    this.#service = service;
    this.#envelopes = envelopes;
    this.#whole = whole;
    this.#share = share;
  }

  get pending(): number {
    return this.#numbered.length + this.#unnumbered.length;
  }

  get full(): boolean {
    return this.#bytes + this.pending * entryOverhead > maxPending;
  }

  /** `content` is a form and the value. Resolves with the entry's ID. */
  add(content: Bytes | Promise<Bytes>, terms?: AppendTerms): Promise<string> {
    const append = { terms } as Append;
    append.stored = new Promise((resolve, reject) => Object.assign(append, { resolve, reject }));
    const encoded = (bytes: Bytes): void => {
      append.bytes = bytes;
      this.#bytes += bytes.length;
      if (this.#unnumbered[0] === append) queueMicrotask(() => this.#advance());
    };
    this.#unnumbered.push(append);
    if (!(content instanceof Promise)) encoded(content);
    else
      content.then(encoded, (error) => {
        append.reject(error);
        this.#unnumbered = this.#unnumbered.filter((other) => other !== append);
        this.#advance();
      });
    return append.stored;
  }

  /** Resolves when nothing is pending. */
  async flush(): Promise<void> {
    await Promise.allSettled([...this.#numbered, ...this.#unnumbered].map(({ stored }) => stored));
  }

  /** Posts as much as one request can hold, for a page that cannot wait for answers. */
  sendAll(): void {
    this.#advance();
    if (this.#numbered.length > 0) this.#chain.post(this.#request(), this.#take(maxEntry)).catch(() => undefined);
  }

  /** The service has stopped. Calls that were not awaited must not become unhandled rejections. */
  stop(): void {
    for (const { stored } of [...this.#numbered, ...this.#unnumbered]) stored.catch(() => undefined);
    for (const { reject } of this.#unnumbered.splice(0)) reject(this.#service.stopped);
  }

  #advance(): void {
    const waiting = this.#unnumbered.findIndex(({ bytes }) => !bytes);
    const first = this.#first + this.#numbered.length;
    const entries = this.#unnumbered.splice(0, waiting < 0 ? Infinity : waiting).map((append, i) => {
      const sealed = this.#envelopes.sealEntry(this.id, first + i, append.bytes!);
      this.#bytes += sealed.length - append.bytes!.length;
      append.bytes = sealed;
      this.#numbered.push(append);
      return sealed;
    });
    if (entries.length === 0) return;
    this.#share({ writer: this.id, first, user: undefined, entries });
    if (!this.#sending) void this.#send();
  }

  async #send(): Promise<void> {
    this.#sending = true;
    while (this.#numbered.length > 0) {
      // A log that is trimmed loses whole batches, so they must be a small part of it.
      // Terms apply to a whole request.
      const alone = this.#numbered.some(({ terms }) => terms);
      const entries = this.#take(alone ? 0 : Math.min(batchBytes, this.#service.info!.maxBytes / 4));
      let failure: unknown;
      await this.#chain.append(this.#request(), entries).catch((error) => {
        failure = error;
      });
      for (const { bytes, resolve, reject } of this.#numbered.splice(0, entries.length)) {
        this.#bytes -= bytes!.length;
        if (failure) reject(failure);
        else resolve(entryId(this.id, this.#first));
        this.#first++;
      }
    }
    this.#sending = false;
  }

  #request(): AppendRequest {
    const { terms } = this.#numbered[0]!;
    return { do: "append", writer: this.id, first: this.#first, whole: this.#whole || undefined, ...terms };
  }

  /** The first entries up to a size, and at least one. */
  #take(limit: number): Bytes[] {
    const entries: Bytes[] = [];
    let size = 0;
    for (const { bytes } of this.#numbered) {
      size += bytes!.length + 4;
      if (size > limit && entries.length > 0) break;
      entries.push(bytes!);
    }
    return entries;
  }
}
