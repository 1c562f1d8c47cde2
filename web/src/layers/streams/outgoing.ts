import { deferred, onAbort } from "../../base/async.ts";
import { typeName } from "../../base/capture.ts";
import { messageOf } from "../../base/errors.ts";
import type { Port } from "../port.ts";
import { sleep } from "../waiting.ts";
import { blockHashes, blockSize } from "./block-hashes.ts";
import { type Checksum, extend, noBytes, verify } from "./checksum.ts";
import { Coalescer } from "./coalescer.ts";
import type { Limiter } from "./limiter.ts";
import type { Link } from "./link.ts";
import { Kind, type Packet } from "./packet.ts";
import { bytesOf, readAgain, type Source, skipTo } from "./source.ts";
import type { StreamSent } from "./types.ts";

// The pauses between offers to a receiver that has no room.
const firstOfferPause = 100;
const maxOfferPause = 2000;

/** The sending end: once the stream is accepted, it reads the source as far as the receiver's credit reaches. */
export class Outgoing {
  readonly result = deferred<StreamSent>();
  readonly #port: Port;
  readonly #link: Link;
  readonly #source: Source;
  readonly #queued: Limiter;
  #credit = deferred();
  /** The receiver has asked for the hashes up to here. */
  #checked = 0;
  /** The checksums up to the end of each block whose hash was sent. */
  readonly #hashed = new Map([[0, noBytes]]);
  /** Of the bytes that were skipped or sent. Undefined once the source is verified, or if it cannot be. */
  #checksum: Checksum | undefined;
  #hashing = Promise.resolve();
  #limit = 0;
  #sent = 0;
  #arrived = 0;

  constructor(port: Port, link: Link, source: Source, queued: Limiter) {
    this.#port = port;
    this.#link = link;
    this.#source = source;
    this.#queued = queued;
    if (source.range || source.reopen) this.#checksum = noBytes;
    link.onPacket = (packet) => this.#receive(packet);
    onAbort(link.signal, () => {
      this.result.reject(link.signal.reason);
      source.cancel(link.signal.reason).catch(() => undefined); // a source that failed rejects this too
    });
  }

  /** Waits for the stream's turn, and offers it until the receiver has room. */
  async offer(turns: Limiter, body: Uint8Array): Promise<void> {
    const link = this.#link;
    void link.released.then(await turns.acquire(link.route.remote));
    for (let pause = firstOfferPause; !link.ended; pause = Math.min(2 * pause, maxOfferPause)) {
      const free = await this.#queued.acquire(link.route.remote);
      link.known = !link.ended;
      if (link.known) await link.ask(Kind.offer, body, free);
      free();
      if (link.known) return link.keepAlive();
      await sleep(this.#port, pause, link.released);
    }
  }

  #receive({ kind, offset }: Packet): void {
    const link = this.#link;
    if (kind === Kind.check) this.#check(offset);
    else if (kind === Kind.skip) this.#skip(offset);
    else if (kind === Kind.credit && offset > this.#limit) {
      if (this.#limit === 0) {
        if (this.#checked === 0) link.progress(0);
        this.#copy().catch((cause) => this.#sourceFailed(cause));
      }
      this.#limit = offset;
      this.#credit.resolve();
      this.#credit = deferred();
    } else if (kind === Kind.done && link.inDoubt) {
      this.#report(this.#sent);
      link.finish();
      this.result.resolve({ bytes: this.#sent });
    } else if (kind === Kind.done) link.abort("protocol", "confirmed before its end");
  }

  #check(offset: number): void {
    const link = this.#link;
    const { resumable, size = 0 } = link.route.offer;
    if (!resumable) link.abort("protocol", "asked for hashes that were not offered");
    const [start, end] = [this.#checked, Math.min(size, Math.ceil(offset / blockSize) * blockSize)];
    if (link.ended || this.#limit > 0 || end <= start) return;
    this.#checked = end;
    if (start === 0) link.progress(0);
    this.#hashing = this.#hashing.then(() => this.#sendHashes(start, end)).catch((cause) => this.#sourceFailed(cause));
  }

  async #sendHashes(start: number, end: number): Promise<void> {
    const link = this.#link;
    for await (const [offset, hash, block] of blockHashes(this.#source.range!, start, end)) {
      const free = await this.#queued.acquire(link.route.remote);
      if (link.ended || this.#limit > 0) return free();
      this.#hashed.set(offset, extend(this.#hashed.get(offset - block.length)!, block));
      void link.send(Kind.hash, offset, hash, free).then(free);
    }
  }

  #skip(offset: number): void {
    const checksum = this.#hashed.get(offset);
    if (this.#limit > 0 || !checksum) this.#link.abort("protocol", "skipped bytes that were not compared");
    else {
      this.#checksum &&= checksum;
      this.#sent = this.#link.resumed = offset;
      this.#report(offset);
    }
  }

  #sourceFailed(cause: unknown): void {
    this.#link.abort("source-failed", "", this.#link.error("source-failed", messageOf(cause), cause));
  }

  async #copy(): Promise<void> {
    const link = this.#link;
    const source = new Coalescer(this.#sent > 0 ? skipTo(this.#sent, this.#source) : this.#source, this.#port);
    const { size } = link.route.offer;
    while (!link.ended) {
      const { done, value } = await source.read();
      if (link.ended) return;
      const bytes = done ? new Uint8Array() : bytesOf(value);
      if (!bytes) throw new TypeError(`chunks must be bytes, got ${typeName(value)}`);
      const total = this.#sent + bytes.length;
      if (size !== undefined && (done ? total < size : total > size))
        return link.abort("size-mismatch", `read ${total} bytes, expected ${size}`);
      if (done) {
        if (this.#checksum) await this.#verify();
        if (link.ended) return;
        link.inDoubt = true;
        return void link.send(Kind.end, total);
      }
      await this.#write(bytes);
    }
  }

  async #write(bytes: Uint8Array): Promise<void> {
    const link = this.#link;
    for (let at = 0; at < bytes.length;) {
      while (this.#sent >= this.#limit) await this.#credit.promise;
      let piece = bytes.subarray(at, at + Math.min(link.bodySize, this.#limit - this.#sent));
      const end = this.#sent + piece.length;
      // Not even a receiver that only counts bytes may take a mix of versions for the whole.
      if (this.#checksum && end === link.route.offer.size) {
        piece = piece.slice();
        this.#checksum = extend(this.#checksum, piece);
        await this.#verify();
      }
      const free = await this.#queued.acquire(link.route.remote);
      if (link.ended) return free();
      this.#checksum &&= extend(this.#checksum, piece);
      void link.send(Kind.data, this.#sent, piece, free).then(() => {
        free();
        this.#report(end);
      });
      this.#sent = end;
      at += piece.length;
    }
  }

  /** Throws if the source has changed since its bytes were read. */
  async #verify(): Promise<void> {
    const checksum = this.#checksum!;
    const pieces = readAgain(this.#source, checksum.size, this.#link.resumed > 0);
    this.#checksum = undefined;
    if (pieces) await verify(checksum, pieces, this.#link.signal);
  }

  #report(arrived: number): void {
    if (arrived <= this.#arrived) return;
    this.#arrived = arrived;
    this.#link.progress(arrived);
  }
}
