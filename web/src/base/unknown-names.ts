const reported = new Set<string>();

/** Reports a misspelt option or event name once. It is not refused, because working programs may pass it. */
export function warnIfUnknown(kind: string, name: string, known: readonly string[]): void {
  if (!known.includes(name)) warnIgnored(`unknown ${kind} ${name}`);
}

/** Reports an ignored option or event once, whatever its `details` are later. */
export function warnIgnored(input: string, details = ""): void {
  if (reported.has(input)) return;
  reported.add(input);
  console.warn(`hyroute: ignoring the ${input}${details}`);
}
