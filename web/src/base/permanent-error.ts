// A program can have two copies of this class, as in a worker's bundle and in a library's.
const mark = Symbol.for("hyroute.permanent");

/** A queue's handler throws this if no further attempt can succeed. The message then becomes a dead letter at once. */
export class PermanentError extends Error {
  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    Object.assign(this, { name: "PermanentError", [mark]: true });
  }
}

/** @internal */
export function isPermanent(cause: unknown): boolean {
  try {
    return mark in (cause as object);
  } catch {
    return false; // an application can throw anything
  }
}
