import type { Doc } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import type { RoomLog } from "../../index.ts";
import { emptyUpdate, historyOf } from "./log-entries.ts";
import { makeSnapshot, readAll } from "./snapshot.ts";

const attempts = 10;

/**
 * Replaces a log by one snapshot under another secret. The node switches when it has stored all of that, and only if
 * nothing was appended meanwhile.
 */
export async function changeSecret(log: RoomLog, doc: Doc, secret: string | null): Promise<void> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    try {
      const items = await readAll(log);
      if (items.length === 1) {
        await log.append(emptyUpdate); // only a log has a secret
        continue;
      }
      const { position, value, terms } = makeSnapshot(items, historyOf(doc));
      if (await log.snapshotWith(position, value, { ...terms, rewrite: true, secret })) return;
    } catch (error) {
      if ((error as HyrouteError).reason !== "log-lost") throw error;
    }
  }
  throw new HyrouteError("too-many", "cannot change the secret, because other members keep saving; try again");
}
