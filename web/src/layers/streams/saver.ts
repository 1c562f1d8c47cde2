import { type Deferred, deferred } from "../../base/async.ts";
import { type Bytes, concat, fromHex, hex, utf8 } from "../../base/bytes.ts";
import { HyrouteError, messageOf } from "../../base/errors.ts";
import type { PartialFile, PartialFiles } from "../../base/partial-file.ts";
import { blockHashes, blockSize, digest } from "./block-hashes.ts";
import { type Checksum, extend, noBytes, verify } from "./checksum.ts";
import type { Link } from "./link.ts";
import type { ReceiveBuffer } from "./receive-buffer.ts";
import { SenderHashes } from "./sender-hashes.ts";
import { readInRanges } from "./source.ts";

/** The streams of all runtimes here that have a partial file open, by its place and name. */
const writers = new Map<string, { link: Link; closed: Deferred<void> }>();

/** Stores an accepted stream in a partial file, after the blocks that this has in common with the sender's source. */
export class Saver<Result> {
  /** The application has refused the stream, so nothing of it is kept. */
  discard = false;
  readonly #link: Link;
  readonly #buffer: ReceiveBuffer;
  readonly #files: PartialFiles<Result>;
  readonly #hashes: SenderHashes;
  #unregister: (() => void) | undefined;

  constructor(link: Link, buffer: ReceiveBuffer, files: PartialFiles<Result>) {
    this.#link = link;
    this.#buffer = buffer;
    this.#files = files;
    this.#hashes = new SenderHashes(link);
    buffer.onHash = (packet) => this.#hashes.receive(packet);
  }

  /** Settles only when the partial file is closed, so that the next offer finds all of it. */
  async run(user: string | undefined, receiver: string | undefined): Promise<Result> {
    const link = this.#link;
    const { resumable, size = 0 } = link.route.offer;
    const temporary = !resumable || size <= blockSize;
    let keep = !temporary;
    let explanation = "the receiver cannot store it";
    let file: PartialFile<Result> | undefined;
    try {
      if (link.ended) throw link.signal.reason;
      const key = temporary ? hex(crypto.getRandomValues(new Uint8Array(16))) : await this.#key(size, user);
      const owner = receiver && hex(await digest(utf8(receiver))).slice(0, 16);
      for (let copy = 0; !file; copy++) file = await this.#open(`${key}-${copy}`, temporary, owner);
      if (!(await file.hasRoomFor(size - file.size))) {
        const text = `${size - file.size} more bytes do not fit: no space left on device`;
        keep &&= file.size > 0;
        explanation += `: ${text}`;
        throw new Error(text);
      }
      const common = await this.#commonPart(file, size);
      await file.truncate(common.size);
      const written = await this.#copy(file, common);
      const result = await file.finish((read) => verify(written, readInRanges(read, 0, written.size)));
      link.finish();
      return result;
    } catch (cause) {
      const text = `cannot store the stream from ${link.route.remote}: ${messageOf(cause)}`;
      link.abort("cancelled", explanation, new HyrouteError("store", text, { cause }));
      await file?.close(keep && !this.discard).catch(() => undefined); // the first error is the one to report
      throw link.signal.reason;
    } finally {
      this.#unregister?.();
    }
  }

  async #key(size: number, user = ""): Promise<string> {
    this.#hashes.ask(1);
    const first = fromHex(await this.#hashes.get(blockSize))!;
    const text = `${size} ${utf8(user).length} ${user}${this.#link.route.offer.name}`;
    return hex(await digest(concat([first, utf8(text)]))).slice(0, 32);
  }

  /** Takes a file over from a stream whose sender is gone. Resolves with undefined if the file stays in use. */
  async #open(name: string, temporary: boolean, owner?: string): Promise<PartialFile<Result> | undefined> {
    const id = `${this.#files.place}/${name}`;
    for (let writer = writers.get(id); writer; writer = writers.get(id)) {
      if (await writer.link.probe()) return undefined;
      await writer.closed.promise;
    }
    if (this.#link.ended) throw this.#link.signal.reason;
    const closed = deferred();
    writers.set(id, { link: this.#link, closed });
    this.#unregister = () => {
      this.#unregister = undefined;
      writers.delete(id);
      closed.resolve();
    };
    const file = await this.#files.open(name, temporary, owner);
    if (!file) this.#unregister();
    return file;
  }

  async #commonPart(file: PartialFile<Result>, size: number): Promise<Checksum> {
    const whole = file.size >= size ? size : file.size - (file.size % blockSize);
    if (whole > blockSize) this.#hashes.ask(whole);
    let common = noBytes;
    try {
      for await (const [end, hash, block] of blockHashes((start, end) => file.read(start, end), 0, whole)) {
        if (hex(hash) !== (await this.#hashes.get(end))) break;
        common = extend(common, block);
      }
    } catch (cause) {
      if (this.#link.ended) throw cause; // otherwise the rest is unreadable, and is sent again
    }
    return common;
  }

  /** After a failure, this still stores what has arrived. */
  async #copy(file: PartialFile<Result>, common: Checksum): Promise<Checksum> {
    let written = common;
    this.#buffer.startSaving(common.size);
    for (;;) {
      let next: Bytes | undefined;
      await this.#buffer.read((piece) => {
        next = piece;
      });
      if (!next) break;
      written = extend(written, next);
      await file.append(next);
    }
    if (this.#link.ended) throw this.#link.signal.reason;
    return written;
  }
}
