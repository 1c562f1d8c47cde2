// The layout that all records of a store share: a line of JSON, and then bytes.
import { type Bytes, concat, fromUtf8, utf8 } from "../base/bytes.ts";

export function encodeRecord(header: unknown, body: Uint8Array[]): Bytes {
  return concat([utf8(`${JSON.stringify(header)}\n`), ...body]);
}

export function decodeRecord<Header>(key: string, record: Uint8Array): [Header, Bytes] {
  // A plain view, because the slice method of a Node.js Buffer does not copy.
  const bytes = new Uint8Array(record.buffer as ArrayBuffer, record.byteOffset, record.length);
  const end = bytes.indexOf(0x0a) + 1;
  try {
    return [JSON.parse(fromUtf8(bytes.subarray(0, end)) ?? ""), bytes.subarray(end)];
  } catch {
    return damaged(key);
  }
}

export function damaged(key: string): never {
  throw new Error(`the record ${key} is missing or damaged`);
}
