import { readBlob } from "../../base/bytes.ts";
import { typeName } from "../../base/capture.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import type { ReadRange } from "./block-hashes.ts";
import { type ReadStream, reopener } from "./read-stream.ts";
import type { StreamSource } from "./types.ts";

const bytesPerRange = 1 << 20;
// The iterators and Node.js streams that a send has taken, and the iterables that have given one a chunk.
const taken = new WeakSet<object>();
const yielded = new WeakSet<object>();

interface Chunks extends AsyncIterable<unknown>, ReadStream {
  destroy?(): void;
}

/** Any kind of source, with what it says about itself. */
export interface Source {
  readonly name?: string;
  readonly type?: string;
  readonly size?: number;
  /** Present if the source can be read at any position. */
  readonly range?: ReadRange | undefined;
  /** For a source without `range`, at its end: the same bytes for a second reading, if they can be had. */
  readonly reopen?: (() => ReadRange | undefined) | undefined;
  /** For a Blob: its first bytes as a new source. A browser streams them three times as fast as it reads ranges. */
  readonly prefix?: (size: number) => Source;
  read(): Promise<{ done?: boolean; value?: unknown }>;
  cancel(reason: unknown): Promise<unknown>;
}

/** Throws `unsupported-payload`. Kinds are told by their methods, because a source may come from another frame. */
export function openSource(source: StreamSource): Source {
  const bytes = bytesOf(source);
  if (bytes)
    return { ...fromIterator([bytes].values()), size: bytes.length, range: async (at, end) => bytes.slice(at, end) };
  const given: Partial<File & ReadableStream> = Object(source);
  if (typeof given.stream === "function" || /^(?:Blob|File)$/.test(typeName(source))) return fromBlob(source as File);
  const { _range: range }: { _range?: ReadRange } = Object(source); // of a `fileSource`
  if (range) return { ...fromIterator(readInRanges(range, 0, given.size!)), name: given.name, size: given.size, range };
  if (given.getReader) {
    if (given.locked || isDisturbed(source as ReadableStream)) throw alreadyRead();
    return fromStream(source as ReadableStream);
  }
  if (given[Symbol.asyncIterator]) return fromIterable(source as Chunks);
  throw new HyrouteError(
    "unsupported-payload",
    `cannot stream a value of type ${typeName(source)}: use a File, Blob, buffer, ReadableStream or async iterable`,
  );
}

export function bytesOf(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return typeName(value) === "ArrayBuffer" ? new Uint8Array(value as ArrayBuffer) : undefined;
}

/** The rest of a source that has `range`. */
export function skipTo(offset: number, source: Source): Source {
  return fromIterator(readInRanges(source.range!, offset, source.size!));
}

/**
 * A second reading of a source, if it has one. After `skipTo`, its own reader is still unused, and only that finds the
 * real end of a File that has grown in Firefox.
 */
export function readAgain(source: Source, size: number, skipped: boolean): AsyncIterable<Uint8Array> | undefined {
  const unread = skipped ? source : source.prefix?.(size);
  if (unread) {
    const iterator = { next: unread.read, return: unread.cancel } as AsyncIterator<Uint8Array>;
    return { [Symbol.asyncIterator]: () => iterator };
  }
  const range = source.range ?? source.reopen?.();
  return range && readInRanges(range, 0, size);
}

export async function* readInRanges(range: ReadRange, start: number, end: number): AsyncGenerator<Uint8Array> {
  for (let at = start; at < end; at += bytesPerRange) yield await range(at, Math.min(end, at + bytesPerRange));
}

// An open Blob holds a buffer or a file handle, and thousands may be waiting for their turn.
function fromBlob(blob: File): Source {
  let opened: Source | undefined;
  return {
    name: blob.name,
    type: blob.type,
    size: blob.size,
    range: typeof blob.slice === "function" ? (start, end) => readBlob(blob.slice(start, end)) : undefined,
    prefix: (size) => fromBlob(blob.slice(0, size) as File),
    read() {
      opened ??= blob.stream ? fromStream(blob.stream()) : fromIterator(readWhole(blob));
      return opened.read();
    },
    cancel: async (reason) => opened?.cancel(reason),
  };
}

async function* readWhole(blob: Blob): AsyncGenerator<Uint8Array> {
  yield await readBlob(blob);
}

function fromIterable(source: Chunks): Source {
  const iterator = source[Symbol.asyncIterator]();
  // All iterators of a Node.js Readable share its bytes.
  const reader = "readableFlowing" in source ? source : iterator;
  if (taken.has(reader) || source.readableDidRead || source.readableFlowing) throw alreadyRead();
  taken.add(reader);
  // A Node.js Readable ignores `return` before its first read and during a pending one.
  const { cancel } = fromIterator(iterator, () => source.destroy?.());
  let empty = true;
  return {
    name: typeof source.path === "string" ? source.path.split(/[/\\]/).at(-1) : undefined, // of an fs.ReadStream
    reopen: reopener(source),
    cancel,
    async read() {
      const result = await iterator.next();
      // Only this shows that a new iterator wraps one that is used up.
      if (empty && result.done && yielded.has(source)) throw alreadyRead();
      if (empty && !result.done) yielded.add(source);
      empty = false;
      return result;
    },
  };
}

// The platform tells this in no other way.
function isDisturbed(stream: ReadableStream): boolean {
  try {
    if (typeof Response === "function") new Response(stream);
    return false;
  } catch (error) {
    return /disturbed|already|used/i.test(messageOf(error));
  }
}

function alreadyRead(): HyrouteError {
  const text = "cannot stream a source that is locked, or was already read or sent: make a new one for each send";
  return new HyrouteError("unsupported-payload", text);
}

function fromStream(stream: ReadableStream): Source {
  const reader = stream.getReader();
  return { read: () => reader.read(), cancel: (reason) => reader.cancel(reason) };
}

function fromIterator(iterator: Iterator<unknown> | AsyncIterator<unknown>, destroy?: () => void): Source {
  return {
    read: async () => iterator.next(),
    async cancel() {
      destroy?.();
      await iterator.return?.();
    },
  };
}
