import { readAddress } from "../base/address.ts";
import type { Source } from "../base/held.ts";
import type { Identity } from "../base/identity.ts";
import type { Json } from "../base/json.ts";
import { verifySignal, type Signal } from "../base/signature.ts";
import type { Warning } from "../base/errors.ts";
import type { Event } from "../base/lines.ts";

/** Session descriptions and candidates that came before there was a peer connection to give them to. */
export interface Early {
  offer: string | undefined;
  /** The verified user and info of the offer's sender. */
  sender?: Source | undefined;
  candidates: string[];
}

/** What signalling does for its owner. */
export interface SignallingHooks {
  push(event: Event): void;
  /** Send this to the node that reaches the peer. */
  send(peer: string, text: string): void;
  /** What a verified peer says of its paths, for the connection of that attempt. False: there is none (yet). */
  describe(peer: string, attempt: number, kind: string, value: string, sender?: Source): boolean;
  warn(warning: Warning): void;
}

const maxCandidates = 64;
const maxListed = 1024;
const maxValue = 64 * 1024;

/** Reads a signal that came in, and verifies it. A string says why it is to be dropped. */
export async function readSignal(json: Json, runtime: string, identity: Identity): Promise<Signal | string> {
  const { method, kind, attempt = 0, value = "", key, signature } = json.body ?? {};
  if (method !== "signal" || typeof kind !== "string" || typeof value !== "string" || value.length > maxValue || !isAttempt(attempt)) return "malformed";
  const peer = json.from.replace(/\/p2p$/, "");
  const signal = { from: peer, to: runtime, kind, attempt, value };
  if (peer === json.from || peer === runtime || readAddress(peer) !== peer || !(await verifySignal(identity, signal, key, signature))) return "its signature does not verify";
  return signal;
}

/** Tells the hooks of a signal. What is early for its attempt goes to what `keep` gives. Returns why it is dropped, if it is. */
export function takeSignal(
  { from: peer, kind, attempt, value }: Signal, hooks: SignallingHooks, keep: (peer: string, attempt: number) => Early,
  sender: Source,
): string | undefined {
  switch (kind) {
    case "refuse":
    case "bye":
    case "restart":
      hooks.push({ verb: "signal-received", peer, kind, attempt });
      return undefined;
    case "offer":
      Object.assign(keep(peer, attempt), { offer: value, sender });
      hooks.push({ verb: "signal-received", peer, kind, attempt });
      return undefined;
    case "answer":
    case "reoffer":
    case "reanswer":
    case "extra":
      hooks.describe(peer, attempt, kind, value, sender);
      return undefined;
    case "candidate": {
      if (hooks.describe(peer, attempt, kind, value)) return undefined;
      const { candidates } = keep(peer, attempt);
      if (candidates.length < maxCandidates) candidates.push(value);
      return undefined;
    }
    case "list":
      return listed(peer, value, hooks);
    default:
      return `${JSON.stringify(kind.slice(0, 32))} is not a known kind of signal`;
  }
}

function listed(peer: string, value: string, hooks: SignallingHooks): string | undefined {
  let list: unknown;
  try {
    list = JSON.parse(value);
  } catch {
    list = undefined;
  }
  if (!Array.isArray(list) || list.length > maxListed) return "its address list is malformed";
  const addresses = list.map(readAddress);
  if (addresses.includes(undefined)) return "its list contains an invalid address";
  hooks.push({ verb: "peer-listed", peer, addresses: addresses as string[] });
  return undefined;
}

function isAttempt(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) < 2 ** 32;
}
