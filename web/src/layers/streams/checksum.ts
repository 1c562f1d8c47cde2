// Shows that the bytes of a transfer are one version of a file: they are summed as they pass, and the file is then read
// again. Modification times cannot show it: they miss writes through a memory map, and Firefox does not check them.

/** A 64-bit sum of a file's first `size` bytes. It is meant to find accidents, several times as fast as SHA-256. */
export interface Checksum {
  readonly size: number;
  readonly a: number;
  readonly b: number;
  /** The bytes after the last whole 32-bit word. */
  readonly tail: number;
}

export const noBytes: Checksum = { size: 0, a: 1, b: 1, tail: 0 };

/** The result does not depend on how the bytes are divided among calls. */
export function extend({ size, a, b, tail }: Checksum, bytes: Uint8Array): Checksum {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const { length } = bytes;
  let filled = (size % 4) | 0;
  for (let at = 0; at < length;) {
    if (filled === 0 && at + 4 <= length) {
      tail = view.getInt32(at, true);
      at += 4;
    } else {
      tail |= view.getUint8(at) << (8 * filled);
      at++;
      filled = (filled + 1) % 4;
      if (filled > 0) continue;
    }
    a = Math.imul(a ^ tail, 0x9e3779b1);
    a ^= a >>> 15;
    b = Math.imul((b + tail) | 0, 0x85ebca77);
    b = (b << 13) | (b >>> 19);
    tail = 0;
  }
  return { size: size + length, a, b, tail };
}

/** Throws unless a second reading of a file gives the summed bytes. */
export async function verify(
  expected: Checksum,
  pieces: AsyncIterable<Uint8Array>,
  signal?: AbortSignal,
): Promise<void> {
  let found = noBytes;
  for await (const piece of pieces) {
    if (signal?.aborted) throw signal.reason;
    found = extend(found, piece);
  }
  const { size, a, b, tail } = expected;
  if (found.size !== size || found.a !== a || found.b !== b || found.tail !== tail)
    throw new Error("its content changed during the transfer");
}
