const reported = new Set<string>();

/** Reports a misspelt event name once. It is not refused, because libraries listen for other providers' events. */
export function warnIfUnknown(kind: string, name: string, known: readonly string[]): void {
  const input = `unknown ${kind} ${name}`;
  if (known.includes(name) || reported.has(input)) return;
  reported.add(input);
  console.warn(`hyroute: ignoring the ${input}`);
}
