// The incoming files of a page, in the origin's private file system (docs/internals/stored-formats.md).
import { readBlob } from "../base/bytes.ts";
import { byStorageDeadline } from "../base/deadline.ts";
import { acquire } from "../base/lock.ts";
import { type PartialFile, type PartialFiles, partialFileLifetime } from "../base/partial-file.ts";
import { inContentScript } from "./content-script.ts";
import { SegmentFile } from "./segment-file.ts";

const rootName = "hyroute-files-1";
/** An entry of this name marks a file that is finished or cannot be resumed. */
const temporaryMark = "temporary";
// Not zero, because the download of a finished file can outlast its page.
const temporaryLifetime = 3_600_000;

let nextCleanup = 0;

/** A finished file, which stays locked until it is removed or the page is gone. */
export interface StoredFile {
  readonly content: Blob;
  remove(): Promise<void>;
}

export class PrivateFiles implements PartialFiles<StoredFile> {
  readonly place = rootName;
  readonly #root: FileSystemDirectoryHandle;

  /** Resolves with undefined if the browser lacks or denies something that this needs. */
  static async open(): Promise<PrivateFiles | undefined> {
    const origin = await originDirectory();
    if (!origin || !navigator.locks || !("createWritable" in FileSystemFileHandle.prototype)) return undefined;
    const root = await origin.getDirectoryHandle(rootName, { create: true }).catch(() => undefined);
    return root && new PrivateFiles(root);
  }

  constructor(root: FileSystemDirectoryHandle) {
    this.#root = root;
  }

  async open(key: string, temporary: boolean, owner?: string): Promise<PartialFile<StoredFile> | undefined> {
    // A file without an owner passes to any user. stored(0.9.0)
    const unowned = !owner || (await this.#root.getDirectoryHandle(key).catch(() => undefined));
    const name = unowned ? key : `${key}-${owner}`;
    const unlock = await lock(name);
    if (!unlock) return undefined;
    try {
      await this.#deleteExpired();
      return await this.#openLocked(name, temporary, unlock);
    } catch (cause) {
      unlock();
      throw cause;
    }
  }

  async #openLocked(name: string, temporary: boolean, unlock: () => void): Promise<PartialFile<StoredFile>> {
    const create = (): Promise<FileSystemDirectoryHandle> => this.#root.getDirectoryHandle(name, { create: true });
    const directory = await create().catch(() => this.#deleteOne().then(create)); // even this needs quota
    const segments = new SegmentFile(directory, () => this.#deleteOne());
    const old = await segments.content();
    // Without the mark, the file only stays longer.
    const mark = (): Promise<unknown> => directory.getFileHandle(temporaryMark, { create: true }).catch(() => 0);
    let removed: Promise<void> | undefined;
    const remove = (): Promise<void> => (removed ??= removeEntry(this.#root, name).finally(unlock));
    return {
      size: old.size,
      read: (start, end) => readBlob(old.slice(start, end)),
      hasRoomFor: (bytes) => this.#hasRoomFor(bytes, segments),
      append: (bytes) => segments.append(bytes),
      async truncate(size) {
        await segments.truncate(size);
        if (temporary) await mark();
      },
      async finish(verify) {
        const size = await segments.flush();
        const content = (await segments.content()).slice(0, size);
        if (content.size < size) throw new Error("its first part was deleted meanwhile");
        await verify((start, end) => readBlob(content.slice(start, end)));
        await mark();
        return { content, remove };
      },
      async close(keep) {
        await segments.flush().catch(() => undefined);
        if (keep) unlock();
        else await remove();
      },
    };
  }

  async #hasRoomFor(bytes: number, file: SegmentFile): Promise<boolean> {
    const { quota = Infinity, usage = 0 } = await navigator.storage.estimate().catch((): StorageEstimate => ({}));
    if (bytes <= quota - usage) return true;
    // The estimate may be too low, against fingerprinting, so only a refusal counts.
    return !(await file.exceedsQuota(bytes - (await this.#unusedBytes())));
  }

  /** What `#deleteOne` could free. */
  async #unusedBytes(): Promise<number> {
    let bytes = 0;
    for await (const [name, handle] of this.#root.entries()) {
      const unlock = await lock(name);
      if (!unlock) continue;
      const content = new SegmentFile(handle as FileSystemDirectoryHandle, async () => false).content();
      bytes += await content.then(({ size }) => size).catch(() => 0);
      unlock();
    }
    return bytes;
  }

  async #deleteExpired(): Promise<void> {
    if (Date.now() < nextCleanup) return;
    nextCleanup = Date.now() + temporaryLifetime;
    for (const [name, expiry] of await this.#expiries()) if (expiry < Date.now()) await this.#deleteUnused(name);
  }

  /** Deletes the unused file that would expire first, and says whether there was one. */
  async #deleteOne(): Promise<boolean> {
    for (const [name] of await this.#expiries()) if (await this.#deleteUnused(name)) return true;
    return false;
  }

  async #deleteUnused(name: string): Promise<boolean> {
    const unlock = await lock(name);
    if (!unlock) return false;
    const deleted = removeEntry(this.#root, name).finally(unlock);
    return deleted.then(() => true).catch(() => false);
  }

  /** The name and expiry of each file, the earliest first. */
  async #expiries(): Promise<[string, number][]> {
    const all: [string, number][] = [];
    for await (const [name, handle] of this.#root.entries()) {
      // It fails if another tab is changing that file.
      const expiry = await expiryOf(handle as FileSystemDirectoryHandle).catch(() => Infinity);
      all.push([name, expiry]);
    }
    return all.sort((a, b) => a[1] - b[1]);
  }
}

/** Deletes all files, also those in use. */
export async function removePrivateFiles(): Promise<void> {
  const origin = await originDirectory();
  if (origin) await removeEntry(origin, rootName);
}

async function originDirectory(): Promise<FileSystemDirectoryHandle | undefined> {
  if (inContentScript) return undefined;
  try {
    return await byStorageDeadline("The private file system", navigator.storage.getDirectory());
  } catch {
    return undefined; // no secure context, a private window, or blocked site data
  }
}

/** Of a file's entries, the one written last is the mark, or else the segment with the highest offset. */
async function expiryOf(directory: FileSystemDirectoryHandle): Promise<number> {
  let last: string | undefined;
  for await (const name of directory.keys())
    if (name === temporaryMark || Number(name) > Number(last ?? -1)) last = name;
  if (!last) return 0;
  const { lastModified } = await (await directory.getFileHandle(last)).getFile();
  return lastModified + (last === temporaryMark ? temporaryLifetime : partialFileLifetime);
}

function lock(name: string): Promise<(() => void) | undefined> {
  return acquire(navigator.locks, `${rootName}/${name}`, { ifAvailable: true }, () => {});
}

async function removeEntry(parent: FileSystemDirectoryHandle, name: string): Promise<void> {
  await parent.removeEntry(name, { recursive: true }).catch((cause: DOMException) => {
    if (cause.name !== "NotFoundError") throw cause;
  });
}
