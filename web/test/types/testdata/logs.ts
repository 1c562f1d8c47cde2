import { connect, type RoomLog, type RoomLogEntry } from "hyroute";
import { useRoom, useRoomLog, useRuntime } from "hyroute/react";
import { same } from "./same";
import type { Chat } from "./schema";

interface App {
  rooms: { chat: { entry: Chat }; other: { message: string } };
}

const me = await connect<App>("localhost");
const log = await (await me.join("chat")).openLog();
same<typeof log, RoomLog<Chat>>(true);
const id = await log.append({ kind: "typing" });
same<typeof id, string>(true);
log.append("hello"); // TS2345
for await (const item of log.read({ last: 50 })) if (item.type === "entry") same<typeof item.value, Chat>(true);

// What a program for 0.5.0 may say.
const plain = await (await me.join("other")).openLog();
export const stored: Promise<void> = plain.append(1);
for await (const item of plain.read()) if (item.type !== "gap" && item.type !== "current") item.value;

const { entries, append } = useRoomLog(useRoom(useRuntime<App>("localhost").runtime, "chat").room);
same<typeof entries, readonly RoomLogEntry<Chat>[]>(true);
append("hello"); // TS2345

const view = useRoomLog(useRoom(useRuntime<App>("localhost").runtime, "chat"));
for (const { value } of [...view.pending, ...view.failed]) same<typeof value, Chat | undefined>(true);
view.append("hello"); // TS2345
