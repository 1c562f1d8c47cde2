// The page of the chat. This file has its data, and main.tsx starts it.
import type { RoomLogEntry, Schema } from "hyroute";

/** A new line, or with `edits` a new text for the line with that ID. */
export interface Entry {
  text: string;
  edits?: string;
  /** In one's own inbox: the user to whom the line was sent. */
  to?: string;
}

export interface App extends Schema {
  rooms: {
    [name: `chat.${string}`]: { entry: Entry; state: { typing: boolean } | undefined };
    [name: `inbox.${string}`]: { entry: Entry };
  };
}

export interface Line {
  id: string;
  user: string;
  time: number;
  text: string;
  /** The IDs of its edits. */
  edits: string[];
}

/** Applies each edit to its line. A modified client can store anything, so only `id`, `user` and `time` are trusted. */
export function linesOf(entries: readonly RoomLogEntry<Entry>[]): Line[] {
  const lines = new Map<string, Line>();
  for (const { id, user, time = 0, value } of entries) {
    if (!user || typeof value?.text !== "string") continue;
    const { text, edits } = value;
    const edited = edits === undefined ? undefined : lines.get(edits);
    if (edited?.user === user) lines.set(edited.id, { ...edited, text, edits: [...edited.edits, id] });
    else if (edits === undefined && !lines.has(id)) lines.set(id, { id, user, time, text, edits: [] });
  }
  return [...lines.values()];
}

/** The other user of an entry in the inbox of `owner`. Anyone can append there, so only the owner's `to` counts. */
export function partnerOf({ user, value }: RoomLogEntry<Entry>, owner: string): string | undefined {
  if (user !== owner) return user;
  return typeof value?.to === "string" ? value.to : undefined;
}
