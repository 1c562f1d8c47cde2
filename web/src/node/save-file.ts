import { builtin, type FileHandle } from "../base/builtins.ts";
import { badOption } from "../base/options.ts";
import { type PartialFile, type PartialFiles, partialFileLifetime } from "../base/partial-file.ts";
import { readRange } from "../base/read-range.ts";
import type { AcceptOptions, IncomingStream } from "../layers/streams/types.ts";
import { flushDirectory } from "./files.ts";
import { lockFile } from "./lock.ts";

const partialName = /^\.hyroute-js1-([0-9a-f]{32}-\d+)\.part$/;
const cleanupInterval = 3_600_000;
/** When each directory is next searched for expired files. */
const nextCleanups = new Map<string, number>();

/**
 * Accepts a stream into the file at `path`, which appears or is replaced only when it is complete. If the transfer is
 * cut off, the next offer of the same file continues it, also after a restart. A file that exceeds the free disk space
 * is refused before any of it is sent.
 *
 * @throws `interrupted` if the transfer is cut off, and `store` if the file cannot be written.
 * @example
 * ```ts
 * import { connect } from "hyroute";
 * import { saveFile } from "hyroute/node";
 *
 * const me = await connect("localhost:8080");
 * me.on("stream", (stream) => saveFile(stream, "inbox/video.mp4"));
 * ```
 */
export async function saveFile(stream: IncomingStream, path: string, options?: AcceptOptions): Promise<void> {
  if (!stream?._save) throw badOption("stream", 'the argument of a "stream" handler', stream);
  if (typeof path !== "string" || !path) throw badOption("path", "the path of a file", path);
  await stream._save(new Directory(builtin("path").resolve(path)), options);
}

/** The partial files in the directory of `target` (docs/internals/stored-formats.md). */
class Directory implements PartialFiles<void> {
  readonly place: string;
  readonly #target: string;

  constructor(target: string) {
    this.place = builtin("path").dirname(target);
    this.#target = target;
  }

  async open(name: string): Promise<PartialFile<void> | undefined> {
    const { promises: fs, constants } = builtin("fs");
    await fs.mkdir(this.place, { recursive: true });
    // Renaming would fail only at the end, or replace a device.
    const existing = await fs.stat(this.#target).catch(() => undefined);
    if (existing && !existing.isFile()) throw new Error(`${this.#target} is no regular file`);
    const path = this.#pathOf(name);
    const unlock = await lockFile(path, name);
    if (!unlock) return undefined;
    let handle: FileHandle | undefined;
    try {
      await this.#deleteExpired();
      handle = await fs.open(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW);
      return this.#partialFile(path, handle, (await handle.stat()).size, unlock);
    } catch (cause) {
      unlock();
      await handle?.close();
      throw cause;
    }
  }

  #partialFile(path: string, handle: FileHandle, size: number, unlock: () => void): PartialFile<void> {
    const fs = builtin("fs").promises;
    let end = 0;
    return {
      size,
      read: (start, end) => readRange(handle, start, end),
      hasRoomFor: async (bytes) => {
        const disk = await fs.statfs(this.place).catch(() => undefined);
        return !disk?.blocks || bytes <= disk.bavail * disk.bsize; // some file systems report no size
      },
      async truncate(size) {
        await handle.truncate(size);
        end = size;
      },
      async append(bytes) {
        for (let at = 0; at < bytes.length;)
          at += (await handle.write(bytes, at, bytes.length - at, end + at)).bytesWritten;
        end += bytes.length;
      },
      finish: async (verify) => {
        await handle.sync();
        const before = await handle.stat();
        await verify((start, end) => readRange(handle, start, end));
        const [after, named] = await Promise.all([handle.stat(), fs.lstat(path)]);
        if (after.size !== end || after.mtimeMs !== before.mtimeMs || after.ino !== named.ino)
          throw new Error("another program changed the partial file");
        await handle.close();
        await fs.rename(path, this.#target);
        flushDirectory(this.place);
        unlock();
      },
      async close(keep) {
        try {
          await handle.close();
          if (!keep) await fs.unlink(path);
        } finally {
          unlock();
        }
      },
    };
  }

  #pathOf(name: string): string {
    return `${this.place}/.hyroute-js1-${name}.part`;
  }

  async #deleteExpired(): Promise<void> {
    const now = Date.now();
    for (const [place, time] of nextCleanups) {
      if (time > now) break; // they are in order
      nextCleanups.delete(place);
    }
    if (nextCleanups.has(this.place)) return;
    nextCleanups.set(this.place, now + cleanupInterval);
    for (const entry of await builtin("fs")
      .promises.readdir(this.place)
      .catch(() => [])) {
      const name = partialName.exec(entry)?.[1];
      // It may be another user's, or have been finished meanwhile.
      if (name) await this.#deleteIfOlder(name, now - partialFileLifetime).catch(() => undefined);
    }
  }

  async #deleteIfOlder(name: string, time: number): Promise<void> {
    const fs = builtin("fs").promises;
    const path = this.#pathOf(name);
    if ((await fs.stat(path)).mtimeMs >= time) return;
    const unlock = await lockFile(path, name);
    if (unlock) await fs.unlink(path).finally(unlock);
  }
}
