import { sha256 } from "@noble/hashes/sha2.js";
import type { Bytes } from "../../base/bytes.ts";

export const blockSize = 262_144;
const bytesPerRead = 8 * blockSize;

export type ReadRange = (start: number, end: number) => Promise<Bytes>;

/** A page that is no secure context has no WebCrypto. */
export async function digest(bytes: Bytes): Promise<Uint8Array> {
  return crypto.subtle ? new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)) : sha256(bytes);
}

/** Yields the end, the SHA-256 and the bytes of each block from `start` to `end`. */
export async function* blockHashes(
  read: ReadRange,
  start: number,
  end: number,
): AsyncGenerator<[number, Uint8Array, Bytes]> {
  for (let at = start; at < end; at += bytesPerRead) {
    const length = Math.min(bytesPerRead, end - at);
    const bytes = await read(at, at + length);
    if (bytes.length !== length) throw new Error(`the file ends after ${at + bytes.length} bytes`);
    const blocks = Array.from({ length: Math.ceil(length / blockSize) }, (_, n) =>
      bytes.subarray(n * blockSize, (n + 1) * blockSize),
    );
    for (const [n, hash] of (await Promise.all(blocks.map(digest))).entries())
      yield [Math.min(end, at + (n + 1) * blockSize), hash, blocks[n]!];
  }
}
