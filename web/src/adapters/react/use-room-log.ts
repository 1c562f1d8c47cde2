import { useCallback, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { HyrouteError } from "../../base/errors.ts";
import type { Untyped } from "../../base/message.ts";
import { type OptionNames, optionsError } from "../../base/option-names.ts";
import type { Room, RoomLog, RoomLogEntry } from "../../index.ts";
import type { LogChanges } from "../../layers/rooms/stored/types.ts";
import type { LogPage } from "../log-page.ts";
import { EntryList, emptyList, type ListState } from "./entry-list.ts";
import { type FailedChange, type PendingChange, PendingList, pendingListOf } from "./pending-list.ts";
import { useLatest } from "./use-latest.ts";
import { usePreloadedEntries } from "./use-preloaded-entries.ts";
import { type RoomTarget, targets, type UseRoomResult } from "./use-room.ts";

/** The options of `useRoomLog`. */
export interface UseRoomLogOptions {
  /** How many entries it loads at first, and with each `loadOlder`. Default 50. */
  last?: number;
  /** What a server has read with `GET logs/ROOM?last=…`. It is in `entries` until the node's own entries arrive. */
  preloaded?: LogPage | null | undefined;
}

/** A log's entries, and the functions that change it. Those stay the same between renders. */
export interface UseRoomLogResult<Entry = Untyped> {
  /** The stored entries that are loaded, the oldest first. Erased and trimmed ones leave the list. */
  readonly entries: readonly RoomLogEntry<Entry>[];
  /** True while `loadOlder` may find more. */
  readonly hasOlder: boolean;
  /** How many `gap` items it has met: places where entries were trimmed, withheld or unreadable. */
  readonly gaps: number;
  /** `loading` until the room is joined and its last entries have arrived. */
  readonly status: "loading" | "ready" | "failed";
  /** Why the log cannot be opened or read. */
  readonly error: HyrouteError | undefined;
  /** Puts the previous page in front of `entries`. Calls that overlap load one page. */
  loadOlder(): Promise<void>;
  /** As `RoomLog.append`. The entry appears in `entries` when it is stored. */
  append(value: Entry): Promise<string>;
  /** As `RoomLog.erase`. */
  erase(id: string): Promise<boolean>;
}

/** The result of `useRoomLog`. */
export interface RoomLogView<Entry = Untyped> extends UseRoomLogResult<Entry> {
  /** The appends and erasures that `entries` does not show yet, in order. With `keep`, also those of earlier pages. */
  readonly pending: readonly PendingChange<Entry>[];
  /** Those that have failed since the last call of `append` or `erase`. */
  readonly failed: readonly FailedChange<Entry>[];
}

const logOptions: OptionNames<UseRoomLogOptions> = { last: true, preloaded: true };
// A membership opens its log once, however many components mount.
const logs = new WeakMap<Room, Promise<RoomLog>>();
const openLogs = new WeakMap<Room, RoomLog>();
const nothingPending = new PendingList([]);

function logOf(room: Room | null | undefined, last: number): Promise<RoomLog> {
  if (!room) return Promise.reject(new HyrouteError("closed", "useRoomLog: the room is not joined"));
  const log = logs.get(room) ?? room.openLog({ last, deadline: Infinity });
  logs.set(room, log);
  log.then(
    (open) => openLogs.set(room, open),
    () => logs.delete(room),
  );
  return log;
}

/**
 * Keeps the last entries of a room's log, and follows it while the component is mounted. What is loaded stays through
 * a reconnect or a gap. The hook opens the log itself, so do not call `openLog` on the same room. Given
 * the whole result of `useRoom`, it takes changes even before the room is joined (docs/react.md).
 *
 * A snapshot empties the list. It starts anew if the log is gone, or if it has missed more than 2,000 entries and more
 * than `last`.
 *
 * @example
 * ```tsx
 * import type { Room } from "hyroute";
 * import { useRoomLog } from "hyroute/react";
 *
 * export function Lines({ room }: { room: Room<unknown, unknown, string> | undefined }) {
 *   const { entries } = useRoomLog(room);
 *   return <ul>{entries.map(({ id, value }) => <li key={id}>{value}</li>)}</ul>;
 * }
 * ```
 */
export function useRoomLog<State, Value, Entry = Untyped>(
  room: Room<State, Value, Entry> | UseRoomResult<State, Value, Entry> | null | undefined,
  options?: UseRoomLogOptions,
): RoomLogView<Entry>;
export function useRoomLog(source: Source, options: UseRoomLogOptions = {}): RoomLogView {
  const { last = 50 } = options;
  const { room, target, isUsable } = readSource(source);
  const name = target?.name ?? room?.name;
  const owner = target?.runtime ?? room;
  const changes = owner ? pendingListOf(owner) : nothingPending;
  const list = useListOf(room?.name);
  const latest = useLatest({ room, last, list, target, isUsable, name, changes });

  useEffect(() => {
    if (!room) return;
    const { last } = latest.current;
    const controller = new AbortController();
    const { signal } = controller;
    logOf(room, last)
      .then((log) => list.follow(log, last, signal))
      .catch((error: HyrouteError) => signal.aborted || error.code === "closed" || list.update({ error }));
    return () => controller.abort();
  }, [room, list, latest]);

  const read = (): ListState => (room ? list.state : emptyList);
  const { hasOlder, gaps, loaded, ...live } = useSyncExternalStore(list.subscribe, read, read);
  const preloaded = usePreloadedEntries(options.preloaded, last, loaded || !!live.error);
  const entries = preloaded.entries ?? live.entries;
  const error = optionsError("useRoomLog", options, logOptions) ?? live.error ?? preloaded.error;
  const open = useCallback(() => logOf(latest.current.room, latest.current.last), [latest]);
  const loadOlder = useCallback(async () => {
    const { list, last } = latest.current;
    await list.loadOlder(await open(), last);
  }, [open, latest]);
  const { append, erase } = useMemo(() => {
    // Nothing waits here, where a reload would lose it.
    async function change<T>(make: (log: LogChanges) => Promise<T>): Promise<T> {
      const { room, target, isUsable } = latest.current;
      const log = room && openLogs.get(room);
      return make(log ?? (target && isUsable ? target.runtime._detachedLog(target.name, target.secret) : await open()));
    }
    return {
      async append(value: unknown): Promise<string> {
        const { changes, name } = latest.current;
        // A test double has only the public methods.
        const run = (named?: (id: string) => void) =>
          change((log) => log.appendWith?.(value, undefined, named) ?? (log as RoomLog).append(value));
        return name === undefined ? run() : changes.append(name, value, run);
      },
      async erase(id: string): Promise<boolean> {
        const { changes, name } = latest.current;
        const run = () => change((log) => log.erase(id));
        return name === undefined ? run() : changes.erase(name, id, run);
      },
    };
  }, [open, latest]);

  const version = useSyncExternalStore(changes.subscribe, changes.version, changes.version);
  const { pending, failed } = useMemo(
    () => ({ version, pending: changes.pending(name, entries), failed: changes.failed(name) }),
    [changes, version, name, entries],
  );
  useEffect(() => changes.forgetShown(name, entries));
  const status = error ? "failed" : loaded ? "ready" : "loading";
  return { entries, hasOlder, gaps, status, error, loadOlder, append, erase, pending, failed };
}

type Source = Room | UseRoomResult<unknown> | null | undefined;

/** A room that has closed, or cannot be joined, takes no changes. */
function readSource(source: Source): { room: Room | undefined; target: RoomTarget | undefined; isUsable: boolean } {
  const isUsable = source?.status !== "closed" && source?.status !== "failed";
  if (source && "room" in source) return { room: source.room, target: source._target, isUsable };
  return { room: source ?? undefined, target: source ? targets.get(source) : undefined, isUsable };
}

/** The list stays while there is no room, since the next one may be another membership of the same. */
function useListOf(name: string | undefined): EntryList {
  const [kept, keep] = useState(() => ({ name, list: new EntryList() }));
  if (name === undefined || name === kept.name) return kept.list;
  const next = { name, list: new EntryList() };
  keep(next);
  return next.list;
}
