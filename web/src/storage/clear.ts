import { HyrouteError, messageOf } from "../base/errors.ts";
import { checkNoOptions } from "../base/option-names.ts";
import { inContentScript } from "./content-script.ts";
import { removeKeys } from "./keystore.ts";
import { removePrivateFiles } from "./private-files.ts";
import { removeBackups } from "./state-backup.ts";
import { removeStates } from "./state-store.ts";

/**
 * Deletes the keys, the `keep` sessions and the files of `receiveFile` of all tabs of this origin, as at logout. The
 * next `connect` gets a new address. Runtimes that are still open go on, but save nothing more. Rejects with `store` if
 * something may be left.
 */
export function clearStorage(): Promise<void>;
export async function clearStorage(none?: unknown): Promise<void> {
  checkNoOptions("clearStorage", none);
  if (!("indexedDB" in globalThis) || inContentScript) return;
  const results = await Promise.allSettled([removeKeys(), removeStates(), removePrivateFiles()]);
  const failure = results.find((result) => result.status === "rejected");
  removeBackups(!failure);
  if (!failure) return;
  const cause: unknown = failure.reason;
  throw new HyrouteError("store", `cannot clear the stored keys, sessions and files: ${messageOf(cause)}`, { cause });
}
