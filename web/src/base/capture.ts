import { HyrouteError, messageOf } from "./errors.ts";

const maxDepth = 1000;
const maxQuickDepth = 32;
const maxWarnings = 16;
const extendedType = /^(?:Number|BigInt|ArrayBuffer|Blob|File|Set|Map)$/;
const warned = new Set<string>();

/** A deep copy of a value, with `toJSON` applied, that later changes by the caller cannot reach. */
export interface Captured {
  value: unknown;
  /** The first field that JSON cannot hold, such as `value.tags (Set)`. */
  field: string | undefined;
  /** Blobs are immutable, so they are referenced here and read later. */
  blobs: Blob[];
}

/** The built-in type of a value. Unlike `instanceof`, this also works for values from an iframe or a VM context. */
export function typeName(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Recognises ordinary JSON data without copying it. False means that `capture` has to decide. */
export function isPlainJson(value: unknown, depth = 0): boolean {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return true;
  if (typeof value !== "object") return value === undefined ? depth > 0 : Number.isFinite(value);
  if (depth > maxQuickDepth) return false;
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlainJson(item, depth + 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const key in value) if (!isPlainJson((value as Record<string, unknown>)[key], depth + 1)) return false;
  return true;
}

/**
 * Copies a value. A part that cannot travel is left out as by `JSON.stringify`, with a warning. Throws
 * `unsupported-payload`, naming the field, if the value cannot be encoded or nothing of it would arrive.
 */
export function capture(root: unknown): Captured {
  const captured: Captured = { value: undefined, field: undefined, blobs: [] };
  const path: (string | number)[] = [];
  const ancestors = new Set<object>();
  let illFormed: string | undefined;
  let omitted: string | undefined;

  const here = (): string => `value${path.map(accessor).join("")}`;

  function child(key: string | number, value: unknown): unknown {
    if (path.push(key) > maxDepth) throw new Error(`it is nested more than ${maxDepth} levels deep`);
    checkText(key);
    const result = copy(value, key);
    path.pop();
    return result;
  }

  function checkText(text: unknown): void {
    if (typeof text === "string" && /\p{Surrogate}/u.test(text)) illFormed ??= here();
  }

  function copy(given: unknown, key: string | number): unknown {
    const toJSON = (given as { toJSON?: unknown } | undefined)?.toJSON;
    // A Buffer is binary data, although it has a toJSON.
    let value = typeof toJSON === "function" && !ArrayBuffer.isView(given) ? toJSON.call(given, String(key)) : given;
    const type = typeName(value);
    if (/^(?:String|Number|Boolean|BigInt)$/.test(type)) value = value.valueOf();
    checkText(value);
    if (value === undefined ? path.length > 0 : (typeof value !== "object" || !value) && isPlainJson(value))
      return value;
    if (value === undefined) throw new Error("it is undefined; send null for an empty message");
    if (ancestors.has(value)) throw new Error("it is a circular reference");
    ancestors.add(value);
    let result: unknown;
    if (Array.isArray(value)) result = Array.from(value, (item, i) => child(i, item) ?? null);
    else if (isError(value, type)) result = copyError(value);
    else if (type === "Object") result = copyFields(value);
    else if (ArrayBuffer.isView(value) || extendedType.test(type)) result = copyExtended(value, type);
    else result = copyUnsupported(value, type);
    ancestors.delete(value);
    return result;
  }

  function omit(reason: string, entirely: boolean): undefined {
    if (entirely && path.length === 0) throw new Error(reason);
    omitted ??= `${here()}: ${reason}`;
  }

  function copyFields(value: object): object {
    const keys = Object.keys(value);
    const prototype = Object.getPrototypeOf(value);
    if (keys.length === 0 && prototype && Object.getPrototypeOf(prototype) && Reflect.ownKeys(prototype).length > 1) {
      omit(`this ${value.constructor?.name} has no public fields and no toJSON method`, true);
    }
    const fields = keys.map((key) => [key, child(key, (value as Record<string, unknown>)[key])]);
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
  }

  // The stack stays here, because it shows the sender's code.
  function copyError(error: Error): object {
    if (path.length === 0 && Object.keys(error).length === 0) throw new Error("it is an Error; send { error }");
    return copyFields(Object.assign({ name: error.name, message: error.message }, error));
  }

  function copyExtended(value: unknown, type: string): unknown {
    captured.field ??= `${here()} (${type === "Number" ? value : type})`;
    if (ArrayBuffer.isView(value)) {
      const { buffer } = new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
      return Reflect.construct(Reflect.get(globalThis, type), [buffer]);
    }
    switch (type) {
      case "ArrayBuffer":
        return (value as ArrayBuffer).slice(0);
      case "Blob":
      case "File":
        captured.blobs.push(value as Blob);
        return value;
      case "Set":
        return new Set(Array.from(value as Set<unknown>, (item, i) => child(i, item)));
      case "Map":
        return new Map(
          Array.from(value as Map<unknown, unknown>, ([key, item], i) => [
            child(i, key),
            child(typeof key === "string" ? key : i, item),
          ]),
        );
    }
    return value;
  }

  function copyUnsupported(value: unknown, type: string): unknown {
    const isObject = typeof value === "object";
    omit(`its type, ${type}, is not supported`, !isObject || Object.keys(value as object).length === 0);
    return isObject ? copyFields(value as object) : undefined;
  }

  try {
    captured.value = copy(root, "");
  } catch (cause) {
    throw unsupported(here().slice(0, 200), cause);
  }
  if (captured.field && illFormed) throw unsupported(illFormed, "CBOR text cannot contain an unpaired surrogate");
  if (omitted) warnOfOmission(omitted);
  return captured;
}

function isError(value: unknown, type: string): value is Error {
  return value instanceof Error || type === "Error" || type === "DOMException";
}

// Once for each field, whichever item of an array it is in. The limit is for objects whose keys are data.
function warnOfOmission(text: string): void {
  const key = text.replace(/\[\d+]/g, "");
  if (warned.has(key) || warned.size >= maxWarnings) return;
  warned.add(key);
  console.warn(`hyroute: sending without the content of ${text}`);
}

/** The error for a field that cannot be sent. */
export function unsupported(field: string, cause: unknown): HyrouteError {
  return new HyrouteError("unsupported-payload", `cannot send ${field}: ${messageOf(cause)}`, { cause });
}

function accessor(key: string | number): string {
  return /^[a-z_$][\w$]*$/i.test(String(key)) ? `.${key}` : `[${JSON.stringify(key)}]`;
}
