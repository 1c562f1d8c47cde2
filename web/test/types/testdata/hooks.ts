import type { Room } from "hyroute";
import { useRoom, useRoomEvent, useRuntime, useRuntimeEvent, useTopic } from "hyroute/react";
import { HyrouteProvider } from "hyroute/yjs";
import { useYjs } from "hyroute/yjs/react";
import { same } from "./same";
import type { App, Chat, Person } from "./schema";

const { runtime } = useRuntime<App>("localhost");
const { room, members } = useRoom(runtime, "lobby", { state: { name: "Alice", status: "away" } });
same<typeof room, Room<Person, Chat> | undefined>(true);
same<(typeof members)[number]["state"], Person>(true);
room?.broadcast("hello"); // TS2345
useRoom(runtime, "lobby", { state: { name: 1 } }); // TS2322
useRoom(runtime, "loby"); // TS2345
useRoomEvent(room, "message", ({ value }) => same<typeof value, Chat>(true));
useRoomEvent(room, "message", ({ value }: { value: string }) => value); // TS2345
useRuntimeEvent(runtime, "message", ({ value }) => same<typeof value, Chat>(true));
useRuntimeEvent(runtime, "message", (message) => message.reply("yes")); // TS2345
runtime?.queue("orders").send("tea"); // TS2345

declare const id: string | undefined;
const board = useRoom(runtime, id ? `board.${id}` : null, { state: { pen: 1 } });
same<typeof board.room, Room<{ pen: number }, [x: number, y: number]> | undefined>(true);

const doubler = useRuntime<App, "doubler">("localhost", { name: "doubler" }).runtime;
useRuntimeEvent(doubler, "message", ({ value }) => same<typeof value, number>(true));
useRoom(doubler, "loby"); // TS2345

// The room of a document needs no declaration.
const { doc } = useYjs(runtime, "notes");
new HyrouteProvider(runtime!, "notes", doc);

const price = useTopic(runtime, id ? `prices.${id}` : null).value;
same<typeof price, number | undefined>(true);
const news = useTopic(runtime, "news").value;
same<typeof news, string | undefined>(true);
useTopic(runtime, "nws"); // TS2345
