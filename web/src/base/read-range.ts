import type { FileHandle } from "./builtins.ts";
import type { Bytes } from "./bytes.ts";

/** Reads from a file in Node.js. The result is shorter only if the file ends before `end`. */
export async function readRange(file: FileHandle, start: number, end: number): Promise<Bytes> {
  const bytes = new Uint8Array(end - start);
  for (let at = 0; at < bytes.length;) {
    const { bytesRead } = await file.read(bytes, at, bytes.length - at, start + at);
    if (bytesRead === 0) return bytes.subarray(0, at);
    at += bytesRead;
  }
  return bytes;
}
