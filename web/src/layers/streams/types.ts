import type { Untyped } from "../../base/message.ts";
// Streams of any size, as a layer above sessions (docs/streams.md). This file has their public types.
import type { PartialFiles } from "../../base/partial-file.ts";

/**
 * What `sendStream` reads from. A `File` is a `Blob`, and a Node.js `Readable` is an async iterable. Reading begins
 * when the receiver accepts, so leave a buffer unchanged until the call settles.
 */
export type StreamSource =
  Blob | ArrayBuffer | ArrayBufferView | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

/** An address, or something that has one, such as a member of a room. */
export type StreamTarget = string | { readonly address: string };

/** How far a stream has got. */
export interface StreamProgress {
  /** At the sender: the bytes that have arrived. At the receiver: the bytes that were read. */
  readonly bytes: number;
  /** The total, if the sender stated it. */
  readonly size: number | undefined;
  /** How many of `bytes` the receiver had from an earlier transfer. Absent if none. */
  readonly resumed?: number;
}

/** Options for reading an incoming stream. */
export interface AcceptOptions {
  /** Called with 0 bytes when the stream is accepted, and then after each piece. */
  progress?: (progress: StreamProgress) => unknown;
  /** Cancels the stream at both ends. */
  signal?: AbortSignal;
}

/**
 * Options of `sendStream`. The call rejects like `send`, with `declined` if the receiver refuses, and with
 * `interrupted` if the transfer is cut off (docs/streams.md).
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * await me.sendStream("bob", new File(["hello"], "notes.txt"), {
 *   progress: ({ bytes, size }) => console.log(`${bytes} of ${size}`),
 * });
 * ```
 */
export interface StreamOptions extends AcceptOptions {
  /** Default: the name of a `File`. */
  name?: string;
  /** The media type. Default: that of a `Blob`. */
  type?: string;
  /** The exact length in bytes. Default: that of a `Blob` or buffer. */
  size?: number;
  /** Any JSON value. */
  metadata?: unknown;
  /** Milliseconds for which the other end may be unreachable. Default 30,000. At most an hour. */
  timeout?: number;
  /** `never` keeps the stream off direct connections. */
  wish?: "never";
  /** The address of another endpoint of this runtime to send from. */
  from?: string;
}

/** The result of a stream that the receiver has read to its end. */
export interface StreamSent {
  /** The length of the stream. */
  readonly bytes: number;
}

/**
 * An offered stream. Call one of its four methods, `receiveFile` or `saveFile`, in the handler or later. Handlers run
 * concurrently, and one that throws declines or cancels its stream.
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * me.on("stream", async (stream) => {
 *   if ((stream.size ?? Infinity) > 100e6) return stream.decline("needs a size of 100 MB at most");
 *   const blob = await stream.blob();
 *   console.log(stream.name, blob.size);
 * });
 * ```
 */
export interface IncomingStream {
  /** The sender's verified address. */
  readonly from: string;
  /** The address that the stream was offered to. */
  readonly to: string;
  /** The sender's user, as verified by this runtime's node. */
  readonly user: string | undefined;
  /** The claim `info` of that user's token. */
  readonly info?: Untyped;
  /** Chosen by the sender, so not safe to use as a path. Empty if there is none. */
  readonly name: string;
  /** The media type that the sender stated. */
  readonly type: string;
  /** If present, a stream of any other length fails. */
  readonly size: number | undefined;
  /** The sender's `metadata` option. */
  readonly metadata: unknown;
  /** Aborts when the stream fails, even before it is accepted. Its reason is a `HyrouteError`. */
  readonly signal: AbortSignal;
  /** Accepts. The result closes only after the last byte, and errors if the stream is cut off. */
  accept(options?: AcceptOptions): ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Accepts, and collects all bytes. */
  blob(options?: AcceptOptions): Promise<Blob>;
  /** Accepts, and writes all bytes. The sender succeeds only after `destination` has closed. */
  pipeTo(destination: WritableStream<Uint8Array<ArrayBuffer>>, options?: AcceptOptions): Promise<void>;
  /** Refuses the stream, or cancels it if it was accepted. The sender's error includes `reason`. */
  decline(reason?: string): void;
  /** For `receiveFile` and `saveFile`. @internal */
  _save<Result>(files: PartialFiles<Result>, options?: AcceptOptions): Promise<Result>;
}
