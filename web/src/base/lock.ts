import { byStorageDeadline } from "./deadline.ts";

/**
 * Takes a Web Lock, and resolves with a function that gives it back, or with undefined if it is not to be had. `lost` is called if
 * somebody takes it away. Rejects if the browser denies Web Locks, as it does with blocked cookies or in a sandboxed frame, or
 * does not answer.
 */
export function acquire(locks: LockManager, name: string, options: LockOptions, lost: () => void): Promise<(() => void) | undefined> {
  const acquired = new Promise<(() => void) | undefined>((resolve, reject) => {
    let held = false;
    const hold = (lock: Lock | null) => {
      held = lock !== null;
      return lock ? new Promise<void>((release) => resolve(release)) : resolve(undefined);
    };
    locks.request(name, options, hold).catch((error: unknown) => {
      if (held) lost();
      else if (options.signal?.aborted) resolve(undefined);
      else reject(error);
    });
  });
  return byStorageDeadline("Web Locks", acquired, (release) => release?.());
}

/** How many ms a page that is being replaced may take to release its locks, on a busy machine. */
export const reloadWait = 3000;
