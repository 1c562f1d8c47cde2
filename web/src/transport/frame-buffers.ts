import type { Bytes } from "../base/bytes.ts";

// The largest frame that the core normally builds.
const slabSize = 60 * 1024 + 64;
// A process may have hundreds of runtimes that send next to nothing.
const firstSlabSize = 4096;

/** A session frame that the core is sending. It is valid only during the call that it is passed to. */
export interface OutgoingFrame {
  readonly head: Bytes;
  /** The length of what follows the head. */
  readonly size: number;
  /** Writes what follows the head. */
  fill(to: Bytes, at: number): void;
}

/** Joins a frame, behind a prefix. */
export function assemble(buffers: FrameBuffers, prefix: number[], { head, size, fill }: OutgoingFrame): Bytes {
  const bytes = buffers.take(prefix.length + head.length + size);
  bytes.set(prefix);
  bytes.set(head, prefix.length);
  fill(bytes, prefix.length + head.length);
  return bytes;
}

/**
 * Memory for outgoing frames. Browsers copy a buffer during `send`, so one buffer serves all their frames. Other
 * implementations may read it after `send` has returned, and get memory that is never written again.
 */
export class FrameBuffers {
  readonly #reuse: boolean;
  #slab: Bytes = new Uint8Array(0);
  #used = 0;

  /** `implementation` lists the functions that a frame passes through; any of them may be a wrapper. */
  constructor(...implementation: unknown[]) {
    this.#reuse = "document" in globalThis && implementation.every((part) => String(part).includes("[native code]"));
  }

  take(size: number): Bytes {
    if (!this.#reuse && size > slabSize / 4) return new Uint8Array(size);
    let at = this.#reuse ? 0 : this.#used;
    if (at + size > this.#slab.length) {
      this.#slab = new Uint8Array(Math.max(size, this.#slab.length === 0 ? firstSlabSize : slabSize));
      at = 0;
    }
    this.#used = at + size;
    return this.#slab.subarray(at, this.#used);
  }
}
