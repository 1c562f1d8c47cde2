// The pieces into which a large frame is cut for parallel connections (docs/internals/parallel-connections.md).
import { type Bytes, concat } from "../../base/bytes.ts";

/** The size in bytes from which a frame is bulk data. */
export const largeFrame = 8192;
/** What the receiver answers to each piece, on the connection that brought it. */
export const acknowledgement: Bytes = new Uint8Array(1);

const headerSize = 7;
const maxPiece = 16_384;
// Keeps a peer from causing more bytes of acknowledgements, with their overhead, than it sends.
const minPiece = 1024;
const maxPieces = 4;
const maxIncomplete = 128;

/** Cuts a frame into pieces of about equal size. */
export function cutIntoPieces(frame: Bytes, frameNumber: number): Bytes[] {
  const count = Math.ceil(frame.length / maxPiece);
  const size = Math.ceil(frame.length / count);
  return Array.from({ length: count }, (_, index) => {
    const header = Uint8Array.of(0, 0, 0, 0, 0, index, count);
    new DataView(header.buffer).setUint32(1, frameNumber);
    return concat([header, frame.subarray(index * size, (index + 1) * size)]);
  });
}

/** Whether a message that starts with a zero byte is a valid piece. */
export function isPiece(message: Bytes): boolean {
  const size = message.length - headerSize;
  return size >= minPiece && size <= maxPiece && message[5]! < message[6]! && message[6]! <= maxPieces;
}

/** Puts frames together from pieces that come in any order, and possibly twice. */
export class Reassembly {
  readonly #incomplete = new Map<number, (Bytes | undefined)[]>();

  /** Returns the frame that this piece completes, if any. */
  add(piece: Bytes): Bytes | undefined {
    const index = piece[5]!;
    const count = piece[6]!;
    const frameNumber = new DataView(piece.buffer, piece.byteOffset).getUint32(1);
    const parts = this.#incomplete.get(frameNumber) ?? new Array<Bytes | undefined>(count).fill(undefined);
    if (parts.length !== count) return undefined;
    parts[index] = piece.subarray(headerSize);
    if (!parts.includes(undefined)) {
      this.#incomplete.delete(frameNumber);
      return concat(parts as Bytes[]);
    }
    this.#incomplete.set(frameNumber, parts);
    // A repeated piece of a delivered frame would wait for ever. If a frame is dropped in error, its session repeats it.
    if (this.#incomplete.size > maxIncomplete) this.#incomplete.delete(this.#incomplete.keys().next().value!);
    return undefined;
  }

  clear(): void {
    this.#incomplete.clear();
  }
}
