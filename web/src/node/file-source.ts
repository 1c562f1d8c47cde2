import { builtin, type Stats } from "../base/builtins.ts";
import type { Bytes } from "../base/bytes.ts";
import { HyrouteError } from "../base/errors.ts";
import { badOption } from "../base/options.ts";
import { readRange } from "../base/read-range.ts";
import { readInRanges } from "../layers/streams/source.ts";

/** A file as it was when `fileSource` was called. Reading it fails once the file has changed. */
export interface FileSource extends AsyncIterable<Uint8Array> {
  /** The file's name, without its directory. */
  readonly name: string;
  /** The file's length in bytes. */
  readonly size: number;
  /** @internal */
  _range(start: number, end: number): Promise<Bytes>;
}

/**
 * A file as a source for `sendStream` whose transfer can be continued. `fs.createReadStream` cannot skip, and
 * `fs.openAsBlob` of Node.js 20 gets sizes from 4 GiB wrong.
 *
 * @throws `unsupported-payload` if the path is not a regular file, and Node.js's own error if it does not exist.
 * @example
 * ```ts
 * import { connect } from "hyroute";
 * import { fileSource } from "hyroute/node";
 *
 * const me = await connect("localhost:8080");
 * await me.sendStream("bob", fileSource("video.mp4"));
 * ```
 */
export function fileSource(path: string): FileSource {
  if (typeof path !== "string" || !path) throw badOption("path", "the path of a file", path);
  const fs = builtin("fs");
  const absolute = builtin("path").resolve(path);
  const first = fs.statSync(absolute);
  if (!first.isFile()) throw new HyrouteError("unsupported-payload", `cannot stream ${path}: it is no regular file`);
  async function range(start: number, end: number): Promise<Bytes> {
    const handle = await fs.promises.open(absolute, "r");
    try {
      const bytes = await readRange(handle, start, end);
      if (versionOf(await handle.stat()) !== versionOf(first)) throw new Error(`${path} has changed`);
      return bytes;
    } finally {
      await handle.close();
    }
  }
  return {
    name: builtin("path").basename(absolute),
    size: first.size,
    _range: range,
    [Symbol.asyncIterator]: () => readInRanges(range, 0, first.size),
  };
}

function versionOf({ ino, size, mtimeMs }: Stats): string {
  return `${ino} ${size} ${mtimeMs}`;
}
