import type { Alarms } from "./alarms.ts";
import type { AlarmStorage, ObjectStorage } from "./platform.ts";
import type { Rendezvous } from "./rendezvous.ts";
import type { SqlStore } from "./sql-store.ts";
import { attached, platformObject, replaceMethods } from "./stand-ins.ts";

interface Host {
  readonly alarms: Alarms;
  readonly rendezvous: Rendezvous;
  readonly store: SqlStore;
  holdCommits(): () => void;
}

type Replaced = Pick<ObjectStorage, keyof AlarmStorage | "deleteAll" | "transaction">;

/** The platform's own versions of the methods that `shareStorage` replaces. */
export function platformStorage(given: ObjectStorage): Replaced {
  const storage = platformObject(given);
  return attached(storage, "methods", () => ({
    getAlarm: storage.getAlarm.bind(storage),
    setAlarm: storage.setAlarm.bind(storage),
    deleteAlarm: storage.deleteAlarm.bind(storage),
    deleteAll: storage.deleteAll.bind(storage),
    transaction: storage.transaction.bind(storage),
  }));
}

/**
 * Replaces the storage methods with which an application would unknowingly remove the runtime's alarm or records by
 * ones that affect only its own.
 */
export function shareStorage(storage: ObjectStorage, host: Host): void {
  const platform = platformStorage(storage);
  const alarm: AlarmStorage = {
    getAlarm: () => host.alarms.getAlarm(),
    async setAlarm(time) {
      host.rendezvous.remember();
      await host.alarms.setAlarm(time);
    },
    deleteAlarm: () => host.alarms.deleteAlarm(),
  };
  const deleteAll: Replaced["deleteAll"] = async (...options) => {
    const deleted = host.store.preserve(() => platform.deleteAll(...options));
    await Promise.all([deleted, deleteAllDeletesAlarm() && host.alarms.deleteAlarm()]);
  };
  const transact: Replaced["transaction"] = (action, ...options) => {
    let release: (() => void) | undefined;
    const shared: typeof action = (transaction) => {
      release ??= host.holdCommits();
      const { getAlarm, setAlarm, deleteAlarm, rollback } = transaction;
      // In SQLite storage, every write during a transaction is part of it, so the same methods serve.
      Object.assign(transaction, alarm);
      // From then on, the platform's methods give the right error.
      transaction.rollback = () => rollback.call(Object.assign(transaction, { getAlarm, setAlarm, deleteAlarm }));
      return action(transaction);
    };
    return platform.transaction(shared, ...options).finally(() => release?.());
  };
  replaceMethods(storage, { ...alarm, deleteAll, transaction: transact });
}

// It depends on the compatibility date.
function deleteAllDeletesAlarm(): boolean {
  const { Cloudflare } = globalThis as { Cloudflare?: { compatibilityFlags: Record<string, boolean> } };
  return Cloudflare?.compatibilityFlags.delete_all_deletes_alarm !== false;
}
