import { connect, type Room } from "hyroute";
import { same } from "./same";
import type { App, Chat, Person } from "./schema";

const me = await connect<App>("localhost");
const lobby = await me.join("lobby", { state: { name: "Alice", status: "here" } });
same<typeof lobby, Room<Person, Chat>>(true);
lobby.broadcast({ kind: "text", text: "hello" });
lobby.broadcast({ kind: "text" }); // TS2345
lobby.broadcast("hello"); // TS2345
lobby.send(lobby.self, { kind: "typing" });
lobby.send(lobby.self, { kind: "waving" }); // TS2322
lobby.setState({ name: 1 }); // TS2322
lobby.on("message", ({ value, member }) => {
  same<typeof value, Chat>(true);
  same<typeof member.state, Person>(true);
  value.text; // TS2339
});
me.join("lobby", { state: { name: "Alice", status: "gone" } }); // TS2322
me.join("lobby", { state: { name: "Alice", age: 7 } }); // TS2353
me.join("loby"); // TS2345

declare const id: string;
const board = await me.join(`board.${id}`, { state: { pen: 1 } });
same<typeof board, Room<{ pen: number }, [x: number, y: number]>>(true);
board.broadcast([1]); // TS2345
me.join(id); // TS2345

const open = await connect<{ rooms: { lobby: { message: Chat }; [name: string]: {} } }>("localhost");
(await open.join("lobby")).broadcast(1); // TS2345
(await open.join(id)).broadcast(1);

export const untyped: Room<Person> = lobby;
export const wrong: Room<Person, string> = lobby; // TS2322
