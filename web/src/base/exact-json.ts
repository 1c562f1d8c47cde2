// JSON in which an integer beyond 2^53 is a BigInt, and a number of that size has a fraction (docs/internals/cbor.md).

// Of 2^53.
const unsafeDigits = 16;
const tokens = /\\.|"|-?\d[\d.e+-]*/gi;
// Reading a longer integer would let a message block its receiver.
const maxDigits = 4096;

type Fields = Record<string, unknown>;

/** `JSON.parse`, except that an integer that a number would round becomes a BigInt. */
export function parseJson(text: string): unknown {
  const value = JSON.parse(text);
  const quoted = replaceUnsafeIntegers(text, (digits) => `"${digits}"`);
  if (quoted === text) return value;
  // The two results differ only in those integers. A reviver would overflow the stack, and lacks their digits.
  const root = { value };
  const pairs: [Fields, Fields][] = [[root, { value: JSON.parse(quoted) }]];
  for (const [rounded, exact] of pairs) {
    for (const key of Object.keys(rounded)) {
      const [field, digits] = [rounded[key], exact[key]];
      if (typeof field === "object" && field) pairs.push([field as Fields, digits as Fields]);
      if (typeof field !== "number" || typeof digits !== "string") continue;
      if (digits.length > maxDigits) throw new RangeError(`an integer has more than ${maxDigits} digits`);
      rounded[key] = BigInt(digits);
    }
  }
  return root.value;
}

/** `JSON.stringify`, except that `parseJson` reads each number as a number. */
export function writeJson(value: unknown): string {
  return replaceUnsafeIntegers(JSON.stringify(value), (digits) => `${digits}.0`);
}

/** The JSON of a result of `parseJson`, which may hold BigInts. */
export function rewriteJson(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || !value) return writeJson(value ?? null);
  if (Array.isArray(value)) return `[${value.map(rewriteJson)}]`;
  return `{${Object.entries(value).map(([key, field]) => `${JSON.stringify(key)}:${rewriteJson(field)}`)}}`;
}

function replaceUnsafeIntegers(json: string, replace: (digits: string) => string): string {
  if (!mayHaveUnsafeInteger(json)) return json;
  let inString = false;
  return json.replace(tokens, (token) => {
    if (token === '"') inString = !inString;
    return inString || !/^-?\d+$/.test(token) || Number.isSafeInteger(+token) ? token : replace(token);
  });
}

// Every message passes here, so this reads only one character in 16, unless that is a digit.
function mayHaveUnsafeInteger(json: string): boolean {
  for (let at = unsafeDigits - 1; at < json.length; at += unsafeDigits) {
    if (!isDigit(json.charCodeAt(at))) continue;
    let before = at - 1;
    while (before >= 0 && isDigit(json.charCodeAt(before))) before--;
    while (at < json.length && isDigit(json.charCodeAt(at))) at++;
    if (at - before > unsafeDigits && json[before] !== "." && json[before] !== '"') return true;
  }
  return false;
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}
