// A file in the origin's private file system, as a directory of segments (docs/internals/stored-formats.md).
// A page can write only through createWritable, which stores nothing before it is closed, and appends to a file by
// copying all of it. So each segment is a file of its own, and is written once.
import type { Timer } from "../base/async.ts";
import { type Bytes, concat } from "../base/bytes.ts";

// A reload loses the bytes that wait for their segment. Each segment costs 10 to 20 ms.
const segmentSize = 4 << 20;
const minSegmentSize = 256 << 10;
const maxDelay = 2000;
const probeName = "probe";

export class SegmentFile {
  readonly #directory: FileSystemDirectoryHandle;
  readonly #freeSpace: () => Promise<boolean>;
  #stored = 0;
  #pending: Bytes[] = [];
  #pendingSize = 0;
  #written = Promise.resolve();
  #timer: Timer | undefined;

  /** `freeSpace` is called when the quota is used up, and says whether it deleted something. */
  constructor(directory: FileSystemDirectoryHandle, freeSpace: () => Promise<boolean>) {
    this.#directory = directory;
    this.#freeSpace = freeSpace;
  }

  /** The stored bytes up to the first gap. A segment counts only up to the start of the next. */
  async content(): Promise<Blob> {
    const offsets: number[] = [];
    for await (const name of this.#directory.keys()) if (isOffset(name)) offsets.push(Number(name));
    offsets.sort((a, b) => a - b);
    const files = await Promise.all(offsets.map((offset) => this.#segment(offset)));
    const parts: Blob[] = [];
    let size = 0;
    for (const [n, file] of files.entries()) {
      if (offsets[n] !== size || !file) break;
      const part = file.slice(0, (offsets[n + 1] ?? size + file.size) - size);
      parts.push(part);
      size += part.size;
    }
    return new Blob(parts);
  }

  /** Deletes every entry but the segments that start before `size`, and appends there from now on. */
  async truncate(size: number): Promise<void> {
    const names: string[] = [];
    for await (const name of this.#directory.keys()) names.push(name);
    for (const name of names) {
      if (isOffset(name) && Number(name) < size) continue;
      await this.#directory.removeEntry(name, { recursive: true }).catch((cause: DOMException) => {
        // Others are the browser's temporary files, which it may be deleting itself.
        if (isOffset(name)) throw cause;
      });
    }
    this.#stored = size;
  }

  async append(bytes: Bytes): Promise<void> {
    this.#pending.push(bytes);
    this.#pendingSize += bytes.length;
    if (this.#pendingSize >= segmentSize) await this.flush();
    // The next flush reports a failure of this one.
    else if (this.#pendingSize >= minSegmentSize)
      this.#timer ??= setTimeout(() => this.flush().catch(() => 0), maxDelay);
  }

  /** Stores what was appended, and resolves with the length. After one failure, every call fails. */
  async flush(): Promise<number> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const bytes = concat(this.#pending);
    this.#pending = [];
    this.#pendingSize = 0;
    if (bytes.length > 0) this.#written = this.#written.then(() => this.#write(bytes));
    await this.#written;
    return this.#stored;
  }

  /** Whether the browser refuses to reserve so many bytes. */
  async exceedsQuota(bytes: number): Promise<boolean> {
    let writable: FileSystemWritableFileStream | undefined;
    try {
      const handle = await this.#directory.getFileHandle(probeName, { create: true });
      writable = await handle.createWritable();
      await writable.truncate(Math.max(0, bytes));
      return false;
    } catch {
      return !!writable; // beyond the largest file of the disk, Firefox gives no QuotaExceededError
    } finally {
      await writable?.abort().catch(() => undefined);
      await this.#directory.removeEntry(probeName).catch(() => undefined);
    }
  }

  #segment(offset: number): Promise<File | undefined> {
    const file = this.#directory.getFileHandle(String(offset)).then((handle) => handle.getFile());
    return file.catch(() => undefined);
  }

  async #write(bytes: Bytes): Promise<void> {
    let writable: FileSystemWritableFileStream | undefined;
    try {
      const handle = await this.#directory.getFileHandle(String(this.#stored), { create: true });
      writable = await handle.createWritable();
      await writable.write(bytes);
      await writable.close();
      this.#stored += bytes.length;
    } catch (cause) {
      await writable?.abort().catch(() => undefined);
      if ((cause as DOMException).name !== "QuotaExceededError" || !(await this.#freeSpace())) throw cause;
      await this.#write(bytes);
    }
  }
}

function isOffset(name: string): boolean {
  return /^(?:0|[1-9]\d{0,14})$/.test(name);
}
