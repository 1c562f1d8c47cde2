// The payload of a status (docs/internals/yjs-protocol.md). A join costs one for each member, so it is a single byte.

export interface Status {
  /** The sender has compared its document with a source, or is the first member. */
  readonly ready: boolean;
  /** The sender follows the log. */
  readonly stores: boolean;
  /** Asks for a receipt once the recipient has all updates up to the note's `count`. */
  readonly confirm: boolean;
  /** Stands for a receipt to every member. */
  readonly complete: boolean;
  /** The node has refused the sender's entry, so nobody should wait for the updates that it `saves`. */
  readonly refused: boolean;
}

// From the lowest bit up.
const flags = ["ready", "stores", "confirm", "complete", "refused"] as const;

export function encodeStatus(status: Partial<Status>): Uint8Array {
  return Uint8Array.of(flags.reduce((bits, flag, index) => (status[flag] ? bits | (1 << index) : bits), 0));
}

/** Ignores further bits and bytes, which a later version may use. */
export function decodeStatus([bits = 0]: Uint8Array): Status {
  const has = (flag: keyof Status): boolean => (bits & (1 << flags.indexOf(flag))) !== 0;
  return Object.fromEntries(flags.map((flag) => [flag, has(flag)])) as Record<keyof Status, boolean>;
}
