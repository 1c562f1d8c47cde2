// A browser can drop an IndexedDB transaction that begins in `pagehide`: WebKit always does, and the others if it has
// to wait for an earlier one. So the `keep` state is also written to localStorage, which is synchronous. The value is
// one line of JSON, then the state with one character per byte.
import type { Bytes } from "../base/bytes.ts";

/** Identifies the run that saved a state. A state is valid until a later turn begins. */
export interface Mark {
  life: string;
  wall: number;
  turn: number;
}

export interface Backup {
  readonly mark: Mark;
  /** Undefined if the state did not fit. */
  readonly state: Bytes | undefined;
}

const version = 1;
const maxArguments = 8192;
// No browser gives an origin more characters.
const quota = 5 << 20;
export const statePrefix = "hyroute state ";
const storageKey = (id: string): string => statePrefix + id;
const staleKey = (id: string): string => `${statePrefix}${id} stale`;

/** Saves the state. If it exceeds the quota, saves only the mark, so that the next page can say so. */
export function writeBackup(id: string, { life, wall, turn }: Mark, state: Bytes): void {
  const header = `${JSON.stringify({ version, life, wall, turn, size: state.length })}\n`;
  const values = state.length > quota ? [header] : [header + toText(state), header];
  for (const value of values) {
    try {
      localStorage.setItem(storageKey(id), value);
      return;
    } catch {
      // Over the quota, or storage is denied.
    }
  }
}

function toText(bytes: Bytes): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += maxArguments) {
    text += String.fromCharCode(...bytes.subarray(at, at + maxArguments));
  }
  return text;
}

export function readBackup(id: string): Backup | undefined {
  try {
    const value = localStorage.getItem(storageKey(id));
    if (value === null) return undefined;
    const start = value.indexOf("\n") + 1;
    const header = JSON.parse(value.slice(0, start)) as Mark & { version: number; size: number };
    if (header.version !== version) return undefined;
    const whole = value.length - start === header.size;
    const state = whole ? new Uint8Array(header.size).map((_, i) => value.charCodeAt(start + i)) : undefined;
    return { mark: header, state };
  } catch {
    return undefined; // storage is denied, or the value is not ours
  }
}

export function removeBackup(id: string): void {
  ifAllowed(() => localStorage.removeItem(storageKey(id)));
}

/** Notes, in any browser, that a run went on after the saved state and could not tell IndexedDB so. */
export function markStale(id: string, stale: boolean): void {
  ifAllowed(() => (stale ? localStorage.setItem(staleKey(id), "") : localStorage.removeItem(staleKey(id))));
}

export function isStale(id: string): boolean {
  return ifAllowed(() => localStorage.getItem(staleKey(id))) === "";
}

/** Removes the backups of all runtimes, and with `marks` also what `markStale` wrote. */
export function removeBackups(marks: boolean): void {
  for (const key of ifAllowed(() => Object.keys(localStorage)) ?? []) {
    if (key.startsWith(statePrefix) && (marks || !key.endsWith(" stale"))) localStorage.removeItem(key);
  }
}

// Workers have no localStorage, and a page may be denied it.
function ifAllowed<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
