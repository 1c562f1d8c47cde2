import { useCallback, useEffect, useState, useSyncExternalStore } from "react";
import { HyrouteError } from "../../base/errors.ts";
import type { Untyped } from "../../base/message.ts";
import { type OptionNames, optionsError } from "../../base/option-names.ts";
import type { Room, RoomLog, RoomLogEntry } from "../../index.ts";
import type { LogPage } from "../log-page.ts";
import { EntryList, emptyList, type ListState } from "./entry-list.ts";
import { useLatest } from "./use-latest.ts";
import { usePreloadedEntries } from "./use-preloaded-entries.ts";

/** The options of `useRoomLog`. */
export interface UseRoomLogOptions {
  /** How many entries it loads at first, and with each `loadOlder`. Default 50. */
  last?: number;
  /** What a server has read with `GET logs/ROOM?last=…`. It is in `entries` until the node's own entries arrive. */
  preloaded?: LogPage | null | undefined;
}

/** The result of `useRoomLog`. Its functions stay the same between renders. */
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

const logOptions: OptionNames<UseRoomLogOptions> = { last: true, preloaded: true };
// A membership opens its log once, however many components mount.
const logs = new WeakMap<Room, Promise<RoomLog>>();

function logOf(room: Room | null | undefined, last: number): Promise<RoomLog> {
  if (!room) return Promise.reject(new HyrouteError("closed", "useRoomLog: the room is not joined"));
  const log = logs.get(room) ?? room.openLog({ last, deadline: Infinity });
  logs.set(room, log);
  log.catch(() => logs.delete(room));
  return log;
}

/**
 * Keeps the last entries of a room's log, and follows it while the component is mounted. What is loaded stays through
 * a reconnect or a gap. The hook opens the log itself, so do not call `openLog` on the same room (docs/react.md).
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
  room: Room<State, Value, Entry> | null | undefined,
  options?: UseRoomLogOptions,
): UseRoomLogResult<Entry>;
export function useRoomLog(room: Room | null | undefined, options: UseRoomLogOptions = {}): UseRoomLogResult {
  const { last = 50 } = options;
  const list = useListOf(room?.name);
  const latest = useLatest({ room, last, list });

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
  const append = useCallback(async (value: unknown) => (await open()).append(value), [open]);
  const erase = useCallback(async (id: string) => (await open()).erase(id), [open]);
  const status = error ? "failed" : loaded ? "ready" : "loading";
  return { entries, hasOlder, gaps, status, error, loadOlder, append, erase };
}

/** The list stays while there is no room, since the next one may be another membership of the same. */
function useListOf(name: string | undefined): EntryList {
  const [kept, keep] = useState(() => ({ name, list: new EntryList() }));
  if (name === undefined || name === kept.name) return kept.list;
  const next = { name, list: new EntryList() };
  keep(next);
  return next.list;
}
