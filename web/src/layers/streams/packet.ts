// The wire format of streams (docs/internals/stream-protocol.md).

import { type Bytes, fromUtf8 } from "../../base/bytes.ts";
import { parseJson } from "../../base/exact-json.ts";

export const Kind = {
  offer: 1,
  data: 2,
  end: 3,
  credit: 4,
  done: 5,
  abort: 6,
  ping: 7,
  pong: 8,
  check: 9,
  hash: 10,
  skip: 11,
} as const;

/** Marks a response with the ID 0 as a packet. Runtimes without streams acknowledge and ignore it. */
export const controlCode = 101;
/** With its headers, a packet of this size is still one session chunk. */
export const maxBody = 59_904;
const headerSize = 17;
const receiverFlag = 0x80;
const scratch = new Uint8Array(headerSize + maxBody);
const scratchView = new DataView(scratch.buffer);

export interface Packet<Body = Bytes> {
  readonly kind: number;
  readonly fromReceiver: boolean;
  readonly id: bigint;
  readonly offset: number;
  readonly body: Body;
}

export interface Offer {
  readonly name?: string;
  readonly type?: string;
  readonly size?: number;
  readonly metadata?: unknown;
  readonly timeout: number;
  readonly relayOnly?: boolean;
  /** The sender can hash its blocks and skip them. */
  readonly resumable?: boolean;
}

/** The result is valid until the next call. */
export function encodePacket({ kind, fromReceiver, id, offset, body }: Packet<ArrayLike<number>>): Bytes {
  scratch[0] = fromReceiver ? kind | receiverFlag : kind;
  scratchView.setBigUint64(1, id);
  scratchView.setBigUint64(9, BigInt(offset));
  scratch.set(body, headerSize);
  return scratch.subarray(0, headerSize + body.length);
}

/** The body shares memory with `value`. */
export function decodePacket(value: unknown): Packet | undefined {
  if (!(value instanceof Uint8Array) || value.length < headerSize || value.length > scratch.length) return undefined;
  const view = new DataView(value.buffer, value.byteOffset);
  return {
    kind: value[0]! & ~receiverFlag,
    fromReceiver: value[0]! >= receiverFlag,
    id: view.getBigUint64(1),
    offset: Number(view.getBigUint64(9)),
    body: value.subarray(headerSize) as Bytes,
  };
}

export function isSize(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export function decodeOffer(body: Bytes): Offer | undefined {
  const { name = "", type = "", size, metadata, timeout, relayOnly, resumable } = decodeObject(body);
  if (typeof name !== "string" || typeof type !== "string" || !isSize(timeout) || timeout === 0) return undefined;
  if (size !== undefined && !isSize(size)) return undefined;
  return { name, type, size, metadata, timeout, relayOnly: relayOnly === true, resumable: resumable === true };
}

export function decodeAbort(body: Bytes): { reason: string; text: string } {
  const { reason, text } = decodeObject(body);
  return { reason: typeof reason === "string" ? reason : "protocol", text: typeof text === "string" ? text : "" };
}

function decodeObject(body: Bytes): Record<string, unknown> {
  try {
    return Object(parseJson(fromUtf8(body) ?? ""));
  } catch {
    return {};
  }
}
