// The file behind an fs.ReadStream of Node.js, which is read again to see that it has not changed.
import { builtin, type Stats } from "../../base/builtins.ts";
import { readRange } from "../../base/read-range.ts";
import type { ReadRange } from "./block-hashes.ts";

export interface ReadStream {
  readonly path?: string;
  readonly fd?: number | null;
  readonly start?: number;
  readonly bytesRead?: number;
  readonly readableLength?: number;
  readonly readableDidRead?: boolean;
  readonly readableFlowing?: boolean | null;
  once?(event: "open", listener: () => void): unknown;
}

/** Implements `Source.reopen` for a stream that has not been read yet. */
export function reopener(stream: ReadStream): (() => ReadRange | undefined) | undefined {
  const { path, start = 0 } = stream;
  if (!path || stream.bytesRead !== 0 || stream.readableLength !== 0) return undefined;
  let opened: Stats | undefined;
  const identify = (): void => {
    opened = attempt(() => builtin("fs").fstatSync(stream.fd!));
  };
  if (typeof stream.fd === "number") identify();
  else stream.once?.("open", identify);
  return () => {
    const now = attempt(() => builtin("fs").statSync(path));
    // A file that was replaced or deleted has stayed as it was. Those in /proc have no size, and differ at each read.
    if (!now?.isFile() || now.ino !== opened?.ino || now.size + opened.size === 0) return undefined;
    return async (from, to) => {
      const handle = await builtin("fs").promises.open(path, "r");
      return readRange(handle, start + from, start + to).finally(() => handle.close());
    };
  };
}

function attempt(stat: () => Stats): Stats | undefined {
  try {
    return stat();
  } catch {
    return undefined; // the path is gone, or the stream is of a virtual file system
  }
}
