declare global {
  interface JSON {
    rawJSON?(text: string): object;
  }
}

/** Like `JSON.parse`, but a number that JavaScript would round keeps its digits for `JSON.stringify`. */
export function parseExactly(text: string): unknown {
  try {
    return JSON.parse(text, keepDigits);
  } catch {
    return JSON.parse(text); // a reviver recurses, so it fails on a deeply nested value
  }
}

function keepDigits(_key: string, value: unknown, context?: { source?: string }): unknown {
  const source = context?.source;
  if (typeof value !== "number" || source === undefined || source === String(value)) return value;
  return JSON.rawJSON?.(source) ?? value;
}
