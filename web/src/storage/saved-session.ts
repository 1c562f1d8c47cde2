import { deferred } from "../base/async.ts";
import type { Bytes } from "../base/bytes.ts";
import { decodeContent } from "../base/content.ts";
import type { HyrouteError } from "../base/errors.ts";
import type { Event } from "../base/lines.ts";
import type { Message, Sent } from "../base/message.ts";
import type { Hibernation } from "../base/resource.ts";
import { probeId } from "../core/call.ts";
import type { Door } from "../core/door.ts";
import type { Loop } from "../core/loop.ts";
import type { Machine } from "../core/machine.ts";
import type { Outbox, OutboxState, Posted } from "../core/outbox.ts";
import type { KeyStorage } from "../transport/encryption/encrypted-relay.ts";

export const resumedTrace = "# This run resumed from a saved state, so the trace cannot be replayed.\n";
/** Incarnations count time in ticks of 16 ms, and two runs must not start in the same one. */
export const minRunDistance = 32;

/** A message that the previous run of a runtime sent, and whose outcome was still open when that run ended. */
export interface Restored {
  /** The address that it was sent from. */
  readonly from: string;
  /** The address that it was sent to. */
  readonly to: string;
  /** Set for an entry that a page has appended to this room's log. With a secret, its `value` is undefined. */
  readonly room?: string;
  /** The ID of that entry. */
  readonly id?: string;
  /** Set for the erasure of an entry from a room's log. It has no `value`. */
  readonly erases?: { readonly room: string; readonly id: string };
  /** Undefined for a request that was delivered and still waits for its answer. */
  readonly value: unknown;
  /** Settles as the `send` or `request` would have. It is never an unhandled rejection. */
  readonly outcome: Promise<Sent | Message>;
}

/** What the former life of a runtime left. */
export interface Former extends OutboxState {
  readonly now: number;
  /** Empty: its machine was never there. */
  readonly snapshot: Bytes;
  /** What that machine was to be told of messages. */
  readonly early: readonly Event[];
}

/** What a runtime needs from `keep` or `store` to continue its previous run. */
export interface SavedSession {
  readonly former: Former | undefined;
  readonly restored: readonly Restored[];
  /** The wall clock, but later than the previous run's. */
  readonly wall: number;
  /** Present if encryption keys are saved too. @internal */
  readonly keys?: KeyStorage | undefined;
  /** Present if the layers are saved too. @internal */
  readonly hibernation?: Hibernation | undefined;
  /** Sets the runtime URL. The state of another one is given up. */
  name(runtime: string): void;
  /** Awaited before the core starts. */
  begin?(): Promise<void>;
  /** The core starts now. */
  begun(): void;
  /** The saved core. With start effects it continues the previous run; without, it is told `restored`. */
  revive(door: Door): [core: Machine, traceHeader: string, startEffects: string] | undefined;
  attach(loop: Loop, outbox: Outbox, hide: () => void, woken: () => void, end: (error: HyrouteError) => void): void;
  /** The page is about to be unloaded or frozen. */
  save(): void;
  /** The runtime is closed right after `connect`. */
  handOver?(): void;
  /** The previous run was another user's. Leaves its state as it was found. */
  disown?(): void;
  close(): void;
}

type SavedMessage = Pick<Posted, "from" | "to" | "settled"> & Partial<Pick<Posted, "id" | "path">>;

/** Rebuilds an outbox entry, and adds it to `restored` if it is unsettled and no control packet. */
export function restorePosted(saved: SavedMessage, content: Bytes | undefined, restored: Restored[]): Posted {
  const { from, to, id, path, settled } = saved;
  const { promise: outcome, resolve, reject } = deferred<never>();
  const decoded = content && !settled ? decodeContent(content) : undefined;
  if (!settled && decoded?.id !== probeId) restored.push({ from, to, value: decoded?.value, outcome });
  const size = content?.length ?? 0;
  return { from, to, id, content, at: 0, size, path, fault: undefined, settled, resolve, reject, forget: undefined };
}
