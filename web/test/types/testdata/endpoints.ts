import { type Address, connect, type Message, type MessageAt, type Runtime, type ValidSchema } from "hyroute";
import { same } from "./same";
import type { App, Chat, Order } from "./schema";

const me = await connect<App>("localhost");
const { value } = await me.request("hyperty://localhost/doubler", 21);
same<typeof value, number>(true);
me.request("hyperty://localhost/doubler", "21"); // TS2345
me.send("hyperty://localhost/doubler", "21"); // TS2345

const byName = await me.request("doubler", 21);
same<typeof byName.value, number>(true);
me.send("doubler", "21"); // TS2345

declare const text: string;
me.send(`hyperty://${text}/doubler`, "21"); // TS2345
const file = await me.request(`hyperty://localhost/files/${text}`, "read");
same<typeof file.value, Blob>(true);
me.request("hyperty://localhost/render", { id: 1 }, {
  progress: ({ value }) => same<typeof value, { percent: number }>(true),
});

const render = me.register("render", (message) => {
  same<typeof message.value, Order>(true);
  message.reply(new Uint8Array());
  message.reply(new Uint8Array(), { code: 201 });
  message.reply("done"); // TS2345
  message.reply({ percent: 50 }, { code: 183 });
  message.reply({ percent: 50 }); // TS2353
  message.reply("half", { code: 183 }); // TS2345
  message.reply("no such order", { code: 404 });
});
same<typeof render.address, Address<"render">>(true);
me.send(render.address, 1); // TS2345
render.send("hyperty://localhost/doubler", "1"); // TS2345
render.listen(({ value }) => same<typeof value, Order>(true));
render.listen((message: Message) => message.value.anything);
render.listen((message: MessageAt<App, "doubler">) => message); // TS2345
for await (const { value } of me.register("files/*")) same<typeof value, "read">(true);

// "*" covers the runtime's own address, and addresses that are only known at run time.
me.on("message", (message) => {
  same<typeof message.value, Chat>(true);
  message.reply(1); // TS2345
  me.send(message.from, { kind: "typing" });
  me.send(message.from, 1); // TS2345
});
for await (const { value } of me) same<typeof value, Chat>(true);

const doubler = await connect<App, "doubler">("localhost", { name: "doubler" });
doubler.on("message", (message) => message.reply(message.value * 2));
doubler.on("message", (message) => message.reply(`${message.value}`)); // TS2345
me.request(doubler.address, "21"); // TS2345

// Without "*", only declared addresses are allowed.
type Closed = { endpoints: { doubler: { message: number } } };
const closed = await connect<Closed>("localhost");
closed.send("hyperty://localhost/doubler", 1);
closed.send("hyperty://localhost/dubler", 1); // TS2345
closed.send("doubler", 1);
closed.send("dubler", 1); // TS2345
closed.send(text, 1); // TS2345
closed.register("dubler"); // TS2345
connect<Closed, "dubler">("localhost"); // TS2344

connect<{ room: { lobby: { message: string } } }>("localhost"); // TS2344
connect<{ rooms: { lobby: { message: string; stat: string } } }>("localhost"); // TS2344
connect<{ rooms: { lobby: string } }>("localhost"); // TS2344
connect<{ endpoints: { doubler: { message: number; response: number } } }>("localhost"); // TS2344

export const untyped: Runtime = me;
export const anyOwn: Runtime<App> = doubler;
export const other: Runtime<Closed> = me; // TS2322
export const open = <Any extends ValidSchema<Any>>(): Promise<Runtime<Any>> => connect<Any>("localhost");
