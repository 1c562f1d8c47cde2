import { useEffect, useMemo, useState } from "react";
import { _decodeCbor, type HyrouteError, type RoomLogEntry } from "../../index.ts";
import { fromBase64, itemsOf, type LogPage, type PageItem } from "../log-page.ts";

interface Preloaded {
  readonly entries?: readonly RoomLogEntry[];
  readonly error?: HyrouteError;
}

// The pages that the node's answer has replaced. A component that mounts again must not show an erased entry again.
const outdated = new WeakSet<LogPage>();

/**
 * The last entries of a page that a server has read, until the node has `answered` for the first time. They are
 * replaced and not merged, so it does not matter what has happened to the log in between.
 */
export function usePreloadedEntries(page: LogPage | null | undefined, last: number, answered: boolean): Preloaded {
  const [isOver, setOver] = useState(() => !!page && outdated.has(page));
  if (page && answered && !isOver) setOver(true);
  const preloaded = useMemo(() => (page ? readPage(page, last) : {}), [page, last]);
  useEffect(() => {
    if (page && isOver && preloaded.entries) outdated.add(page);
  }, [page, isOver, preloaded]);
  return isOver ? { error: preloaded.error } : preloaded;
}

function readPage(page: LogPage, last: number): Preloaded {
  try {
    const items = new Map<string, PageItem>();
    for (const item of itemsOf(page)) {
      if (item.type === "entry") items.set(item.id, item);
      if (item.type === "erased") items.delete(item.id);
      if (item.type === "snapshot") items.clear();
    }
    return { entries: [...items.values()].slice(-last).flatMap((item) => entryOf(item) ?? []) };
  } catch (error) {
    return { error: error as HyrouteError };
  }
}

/** Undefined if the value is unreadable, which a reader of the log takes for a gap. */
function entryOf(item: PageItem): RoomLogEntry | undefined {
  const { position, id, user } = item;
  const time = item.time ? Date.parse(item.time) : undefined;
  try {
    return {
      type: "entry",
      position,
      id,
      user,
      time,
      value: decodeValue(item),
      own: false,
      stored: true,
      path: "relay",
    };
  } catch {
    return undefined;
  }
}

function decodeValue({ value, text, bytes, cbor }: PageItem): unknown {
  if (bytes !== undefined) return fromBase64(bytes);
  if (cbor !== undefined) return _decodeCbor(fromBase64(cbor));
  return text ?? value;
}
