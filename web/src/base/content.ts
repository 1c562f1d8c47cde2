import { decode } from "./cbor.ts";
import { parseJson } from "./exact-json.ts";
import { formBytes, formCbor, formJson } from "./value.ts";
import { concat, fromUtf8, type Bytes } from "./bytes.ts";
import { readVarint, varint } from "./frame.ts";

/** The values that every receiver can read. docs/values.md lists the further types that travel as CBOR. */
export type Value = string | Uint8Array | number | boolean | null | readonly Value[] | { readonly [key: string]: Value | undefined };

/** The message types of the JSON world, by their number on the wire. */
export const messageTypes = [
  "", "create", "read", "update", "delete", "subscribe", "unsubscribe", "response", "forward", "execute", "event",
] as const;

/** What a message is for, in the JSON world; empty where nobody cares. */
export type MessageType = (typeof messageTypes)[number];

/** The content of one message (docs/internals/frames.md, Message content): what is left when sender and receiver are taken away. */
export interface Content extends Head {
  value: unknown;
}

/** The fields that precede the value. */
export interface Head {
  type: MessageType;
  /** Of a request, and of the response to it. */
  id?: number | undefined;
  /** Of a response. */
  code?: number | undefined;
}

const request = 4;
const response = 8;
// Two bytes and two varints.
const maxHead = 18;

/** Writes the bytes that precede a value of that form. */
export function encodeHead(form: number, content: Head): number[] {
  const kind = content.id === undefined ? 0 : content.code === undefined ? request : response;
  const head = [form | kind, messageTypes.indexOf(content.type)];
  if (content.id !== undefined) head.push(...varint(content.id));
  if (content.id !== undefined && content.code !== undefined) head.push(...varint(content.code));
  return head;
}

/** Reads a content, of which `more` may follow the first part; undefined if it is none. Bytes are a copy, the only one that is made. */
export function decodeContent(bytes: Bytes, more: Bytes[] = []): Content | undefined {
  if (bytes.length < maxHead && more.length > 0) bytes = concat([bytes, ...more.splice(0)]);
  const flags = bytes[0];
  const type = messageTypes[bytes[1] ?? -1];
  if (flags === undefined || type === undefined || flags > 15 || (flags & 12) === 12) return undefined;
  const content: Content = { value: undefined, type };
  let at = 2;
  if (flags & (request | response)) {
    const id = readVarint(bytes, at);
    if (!id) return undefined;
    [content.id, at] = id;
  }
  if (flags & response) {
    const code = readVarint(bytes, at);
    if (!code) return undefined;
    [content.code, at] = code;
  }
  const joined = more.length > 0 ? concat([bytes.subarray(at), ...more]) : undefined;
  if ((flags & 3) === formBytes) {
    content.value = joined ?? bytes.slice(at);
    return content;
  }
  if ((flags & 3) === formCbor) {
    try {
      return { ...content, value: decode(joined ?? bytes.subarray(at)) };
    } catch {
      return undefined;
    }
  }
  const text = fromUtf8(joined ?? bytes.subarray(at));
  if (text === undefined) return undefined;
  content.value = text;
  if ((flags & 3) === formJson) {
    try {
      content.value = parseJson(text);
    } catch {
      return undefined;
    }
  }
  return content;
}

/** The form of an encoded content. */
export function formOf(bytes: Bytes): number {
  return (bytes[0] ?? 0) & 3;
}
