import { utf8 } from "./bytes.ts";
import { type Captured, capture, isPlainJson, typeName, unsupported } from "./capture.ts";
import { encode, readBlobs } from "./cbor.ts";
import { HyrouteError } from "./errors.ts";
import { writeJson } from "./exact-json.ts";

/** Content forms, by their number on the wire (docs/internals/frames.md). */
export const formBytes = 0;
export const formText = 1;
export const formJson = 2;
export const formCbor = 3;

const maxMessage = 16 * 1024 * 1024;

/** An encoded value. */
export interface Body {
  readonly form: number;
  /** A promise while a Blob is read. With `formBytes` this is still the caller's memory. */
  readonly bytes: Uint8Array | Promise<Uint8Array>;
  /** With `formCbor`: the field that JSON cannot hold. */
  readonly field?: string | undefined;
}

/** Encodes a value as it is now, in the simplest form that holds it. Throws `unsupported-payload` or `too-big`. */
export function encodeValue(value: unknown): Body {
  if (value instanceof Uint8Array || (ArrayBuffer.isView(value) && typeName(value) === "Uint8Array")) {
    return { form: formBytes, bytes: value as Uint8Array };
  }
  // An unpaired surrogate becomes U+FFFD. JSON could escape it, but a receiver of text would then see quotes.
  if (typeof value === "string") return { form: formText, bytes: utf8(value) };
  try {
    if (isPlainJson(value)) return json(value);
  } catch {
    // A getter threw. capture reports it with its path.
  }
  const captured = capture(value);
  const { field, blobs } = captured;
  if (!field) return json(captured.value);
  const size = blobs.reduce((sum, blob) => sum + blob.size, 0);
  if (size > maxMessage)
    throw new HyrouteError("too-big", `cannot send ${size} bytes of Blob data: the limit is 16 MiB`);
  if (blobs.length === 0) return { form: formCbor, bytes: encode(captured.value), field };
  // Under zone.js, the result of an async function is no `instanceof Promise`.
  const bytes = Promise.resolve(encodeLater(captured));
  bytes.catch(() => undefined); // the send may fail for another reason before it awaits this
  return { form: formCbor, bytes, field };
}

/** The bytes of a body, safe to keep after the call has returned. */
export function ownedBytes({ form, bytes }: Body): Body["bytes"] {
  return form === formBytes ? new Uint8Array(bytes as Uint8Array) : bytes;
}

function json(value: unknown): Body {
  return { form: formJson, bytes: utf8(writeJson(value)) };
}

async function encodeLater({ value, blobs }: Captured): Promise<Uint8Array> {
  try {
    return encode(value, await readBlobs(blobs));
  } catch (cause) {
    throw unsupported("value", cause);
  }
}
