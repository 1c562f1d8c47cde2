import { applyUpdate, Doc, encodeStateAsUpdate } from "yjs";
import { HyrouteError } from "../../base/errors.ts";
import type { RoomLog, RoomLogItem } from "../../index.ts";
import type { SnapshotTerms } from "../../layers/rooms/stored/types.ts";
import { clocksOf } from "./contents.ts";
import { applyItem, type Entry, type History, isEssential, sizeOfRanges } from "./log-entries.ts";
import { Payers } from "./payers.ts";
import type { Clocks } from "./ranges.ts";

/** Changes that a snapshot has beyond those of the log. */
export interface Addition {
  readonly entries: readonly Entry[];
  /** The user who stores them, and the insertions that are that user's own. */
  readonly user: string | undefined;
  readonly own: Clocks;
}

export interface Snapshot {
  readonly position: string;
  readonly value: Uint8Array;
  readonly terms: SnapshotTerms;
}

/** All items of a log, up to `current`. */
export async function readAll(log: RoomLog): Promise<RoomLogItem[]> {
  const items: RoomLogItem[] = [];
  for await (const item of log.read({ follow: false })) items.push(item);
  return items.slice(0, items.findIndex(({ type }) => type === "current") + 1);
}

/**
 * Makes a snapshot from the log, and with nothing unsaved, so that competing snapshots lose nothing. One with an
 * addition must be stored as a rewrite: members that have read the log would never get its changes otherwise.
 * Unreadable entries are dropped, since every reader has reported them.
 */
export function makeSnapshot(items: RoomLogItem[], history: History, addition?: Addition): Snapshot {
  const copy = new Doc({ gcFilter: (item) => !history(item) });
  const payers = new Payers();
  const stored = copy.transact(() => {
    for (const [i, item] of items.entries()) {
      const why = applyItem(copy, item);
      if (!why) payers.addItem(item);
      else if (isEssential(item, i === 0)) throw damaged(why);
    }
    const clocks = clocksOf(copy);
    for (const { update } of addition?.entries ?? []) applyUpdate(copy, update);
    return clocks;
  });
  const all = clocksOf(copy);
  const sizeUpTo = (ends: Clocks | undefined): number => {
    const ranges = [...all].map(([client, end]) => {
      return { client, start: stored.get(client) ?? 0, end: Math.min(end, ends?.get(client) ?? 0) };
    });
    return sizeOfRanges(copy, ranges);
  };
  const terms = {
    checked: true,
    payers: payers.totals(copy, stored),
    added: sizeUpTo(all),
    own: sizeUpTo(addition?.own),
  };
  for (const { update } of addition?.entries ?? []) payers.addUpdate(addition?.user, update);
  return { position: items.at(-1)!.position, value: payers.appendTo(encodeStateAsUpdate(copy), copy, all), terms };
}

export function damaged(why: string, label = "the document's log"): HyrouteError {
  return new HyrouteError("unsupported-payload", `${label} is damaged: ${why}`, { reason: "log-damaged" });
}
