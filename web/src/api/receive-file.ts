import { badOption } from "../base/options.ts";
import { blockSize } from "../layers/streams/block-hashes.ts";
import type { AcceptOptions, IncomingStream } from "../layers/streams/types.ts";
import { PrivateFiles, type StoredFile } from "../storage/private-files.ts";

/** The result of `receiveFile`. */
export interface ReceivedFile {
  /** Has the sender's name and type. It can be read until `remove` is called or the page is gone. */
  readonly file: File;
  /** Frees the file's storage. */
  remove(): Promise<void>;
}

/**
 * Accepts a stream into the origin's private file system. If the transfer is cut off, the next offer of the same file
 * continues it, also after a reload. Where there is no such file system, this works like `stream.blob()`. A file that
 * exceeds the quota is refused before any of it is sent.
 *
 * @throws `interrupted` if the transfer is cut off, and `store` if the file cannot be written.
 * @example
 * ```ts
 * import { connect, receiveFile } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * me.on("stream", async (stream) => {
 *   const { file, remove } = await receiveFile(stream);
 *   console.log(await file.text());
 *   await remove();
 * });
 * ```
 */
export async function receiveFile(stream: IncomingStream, options?: AcceptOptions): Promise<ReceivedFile> {
  if (!stream?._save) throw badOption("stream", 'the argument of a "stream" handler', stream);
  const files = (stream.size ?? Infinity) > blockSize ? await PrivateFiles.open() : undefined;
  const { content, remove }: StoredFile = files
    ? await stream._save(files, options)
    : { content: await stream.blob(options), remove: async () => {} };
  return { file: new File([content], stream.name, { type: stream.type }), remove };
}
