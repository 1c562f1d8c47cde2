import type { Bytes } from "../../base/bytes.ts";
import { forwardPrefix } from "../../base/frame.ts";
import type { FrameBuffers, OutgoingFrame } from "../frame-buffers.ts";
import type { RelaySocket } from "../relay.ts";
import { type Cipher, unloadCipher } from "./cipher.ts";
import { toggleEncrypted, writeNonce } from "./format.ts";
import { OrderedQueue } from "./ordered-queue.ts";

// Other listeners and their microtasks may still send for so long after the page was hidden.
const unloadTime = 1000;

/** The key of the frames to one peer. It is never stored, and never used on a second socket. */
export interface SendKey {
  readonly id: number;
  readonly secret: Bytes;
  readonly cipher: Cipher;
  /** Until the peer has confirmed the key. */
  introduction: Bytes | undefined;
  counter: number;
}

let scratch = new Uint8Array(0);

/** Encrypts the frames of one socket, and writes them and all other messages in order. */
export class FrameWriter {
  /** The bytes that wait here. They count towards the socket's back-pressure. */
  queued = 0;
  readonly #link: RelaySocket;
  readonly #buffers: FrameBuffers;
  readonly #failed: (handle: number) => void;
  readonly #queue = new OrderedQueue();
  #hiddenAt: number | undefined;

  /** `failed` is told of a frame that could not be encrypted, and is lost. */
  constructor(link: RelaySocket, buffers: FrameBuffers, failed: (handle: number) => void) {
    this.#link = link;
    this.#buffers = buffers;
    this.#failed = failed;
  }

  write(data: Bytes | string): void {
    if (this.#queue.empty) {
      this.#link.out.send(data);
      return;
    }
    const copy = typeof data === "string" ? data : data.slice();
    this.#queue.add(() => this.#release(copy.length, copy));
    this.#reserve(copy.length);
  }

  /** `confirmed` is the ID of the peer's key that last opened a frame. */
  encrypt(handle: number, frame: OutgoingFrame, key: SendKey, confirmed: number): void {
    const { introduction, secret } = key;
    const nonce = writeNonce(key.id, confirmed, !!introduction, ++key.counter);
    const head = frame.head.slice();
    toggleEncrypted(head);
    // Sealing the same plaintext again under its nonce gives the same bytes, of which only one copy is sent.
    const syncCipher = unloadCipher();
    if (scratch.length < frame.size) scratch = new Uint8Array(frame.size);
    const plaintext = syncCipher ? new Uint8Array(frame.size) : scratch.subarray(0, frame.size);
    frame.fill(plaintext, 0);
    const sealNow = syncCipher && (() => syncCipher(secret).seal(nonce, head, plaintext));
    const sealed = sealNow && this.#unloading ? sealNow() : key.cipher.seal(nonce, head, plaintext);
    const join = (pieces: Bytes[]): Bytes =>
      this.#join([forwardPrefix(handle), head, ...pieces, introduction ?? [], nonce]);
    if (Array.isArray(sealed) && this.#queue.empty) {
      this.#link.out.send(join(sealed));
      return;
    }
    const size = head.length + frame.size;
    const send = (pieces: Bytes[] | undefined): void => {
      this.#release(size, pieces && join(pieces));
      if (!pieces) this.#failed(handle);
    };
    this.#queue.addResult<Bytes[] | undefined>(sealed, send, sealNow);
    this.#reserve(size);
  }

  /** The page gets no further task: writes what waits, and for a moment all that follows, at once. */
  hide(): void {
    this.#hiddenAt = performance.now();
    this.#queue.hurry();
  }

  stop(): void {
    this.#queue.clear();
  }

  get #unloading(): boolean {
    // The application's listener may run before the runtime's, and Firefox ends a closing tab's script within moments.
    if ((globalThis as { event?: Event }).event?.type === "pagehide") return true;
    return this.#hiddenAt !== undefined && performance.now() < this.#hiddenAt + unloadTime;
  }

  #join(parts: ArrayLike<number>[]): Bytes {
    const bytes = this.#buffers.take(parts.reduce((size, part) => size + part.length, 0));
    let at = 0;
    for (const part of parts) {
      bytes.set(part, at);
      at += part.length;
    }
    return bytes;
  }

  // Called after the message is queued, because a mark may have to follow it.
  #reserve(size: number): void {
    this.queued += size;
    this.#link.out.added(size);
  }

  #release(size: number, data: Bytes | string | undefined): void {
    const { socket, out } = this.#link;
    this.queued -= size;
    if (data !== undefined && socket.readyState === 1) socket.send(data);
    out.look();
  }
}
