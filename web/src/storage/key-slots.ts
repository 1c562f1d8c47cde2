// An origin stores numbered keys. A runtime uses one under a Web Lock, so that two tabs never share an address.

import { KeyLease } from "../base/key-lease.ts";
import { acquire, reloadWait } from "../base/lock.ts";

// How long to wait for the lock of this tab's last page. It is short, because a duplicated tab waits in vain.
const previousPageWait = 300;
const storageKey = "hyroute key";

export interface Slot {
  readonly slot: number;
  readonly lease: KeyLease;
}

// The slots in use in this page.
const held = new Map<number, KeyLease>();
let queue: Promise<unknown> = Promise.resolve();

/** Which slots a runtime may take. */
export interface Choice {
  /** Whether the slot that this tab took last will do. */
  resumes(slot: number): boolean;
  /** The slots of the runtime's user, which come next. */
  readonly own: readonly number[];
  /** Whether a slot is nobody's. */
  isFree(slot: number): boolean;
  /** Whether pending messages are saved under the key, so that another one would leave them behind. */
  readonly keep: boolean;
}

/** Locks a slot that is not in use. Rejects if the browser denies Web Locks. */
export function takeSlot(locks: LockManager, lost: () => void, choice: Choice): Promise<Slot> {
  const taken = queue.then(() => take(locks, lost, choice));
  queue = taken.catch(() => undefined);
  return taken;
}

async function take(locks: LockManager, lost: () => void, { resumes, own, isFree, keep }: Choice): Promise<Slot> {
  await Promise.all([...held.values()].map((lease) => lease.settled()));
  const lock = (slot: number, options: LockOptions) => acquire(locks, `hyroute key ${slot}`, options, lost);
  let slot = previousSlot() ?? -1;
  let unlock: (() => void) | undefined;
  if (slot >= 0 && resumes(slot)) {
    unlock = await lock(slot, { ifAvailable: true });
    const wait = keep && wasReloaded() ? reloadWait : previousPageWait;
    if (!held.has(slot)) unlock ??= await lock(slot, { signal: AbortSignal.timeout(wait) });
  }
  for (let next = 0; !unlock; next++) {
    slot = own[next] ?? next - own.length;
    if (next < own.length || isFree(slot)) unlock = await lock(slot, { ifAvailable: true });
  }

  const lease = new KeyLease(() => {
    held.delete(slot);
    unlock();
  });
  held.set(slot, lease);
  rememberSlot(slot);
  return { slot, lease };
}

function wasReloaded(): boolean {
  const [navigation] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
  return navigation?.type === "reload";
}

/** Session storage belongs to a tab and survives a reload. A duplicated tab gets a copy, and finds the lock taken. */
function previousSlot(): number | undefined {
  try {
    const stored = sessionStorage.getItem(storageKey);
    return stored !== null && /^\d+$/.test(stored) ? Number(stored) : undefined;
  } catch {
    return undefined;
  }
}

function rememberSlot(slot: number): void {
  try {
    sessionStorage.setItem(storageKey, String(slot));
  } catch {
    // Workers have no session storage, and a page may be denied it.
  }
}
