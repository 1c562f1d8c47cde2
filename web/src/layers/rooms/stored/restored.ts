import type { Bytes } from "../../../base/bytes.ts";
import { decode } from "../event-queue.ts";
import { Reader } from "../wire.ts";
import { type Answer, entryId, readAnswer, shortAppend } from "./wire.ts";

/** The fields of the request of `LogService.postLast`. */
interface LastAppend extends Answer {
  readonly unloading?: boolean;
  readonly room: string;
  readonly check?: string;
  readonly writer: number;
  readonly first: number;
}

/** Finds the appends that a page has left pending among its saved messages, and returns one for each entry. */
export function restoredAppends<Saved extends { to: string; value: unknown }>(saved: readonly Saved[]): Saved[] {
  // A page that has come back from the cache may have posted an entry twice.
  const byId = new Map<string, Saved>();
  for (const message of saved) {
    if (!message.to.endsWith("/destinations/room-logs") || !message.value) continue;
    if ((message.value as Bytes)[0] === shortAppend) continue;
    const { unloading, room, check, writer, first, payload } = readAnswer(message.value as Bytes) as LastAppend;
    const reader = new Reader(payload);
    for (let number = first; unloading && reader.more; number++) {
      const entry = reader.bytes(reader.number());
      const value = check ? undefined : decode(entry[0]!, entry.subarray(1));
      byId.set(entryId(writer, number), { ...message, room, value });
    }
  }
  return [...byId.values()];
}
