import { connect, type Message, type Topic } from "hyroute";
import { same } from "./same";

type Topics = { "news.sport": string; "news.tech": number; "news.tech.ai": boolean; "jobs.*": Date; other: null };
const me = await connect<{ topics: Topics & { [name: `prices.${string}`]: bigint } }>("localhost");
me.topic("news.*").subscribe(({ value }) => same<typeof value, string | number>(true));
me.topic("news.#").subscribe(({ value }) => same<typeof value, string | number | boolean>(true));
me.topic("news.tech.>").subscribe(({ value }) => same<typeof value, number | boolean>(true));
me.topic("*.sport").subscribe(({ value }) => same<typeof value, string | Date | bigint>(true));
me.topic("news.tech").subscribe(({ value }) => same<typeof value, number>(true));
me.topic("prices.*").subscribe(({ value }) => same<typeof value, bigint>(true));
me.topic("jobs.new").publish(new Date());
me.topic("jobs.new").publish(1); // TS2345
me.topic("jobs.new.urgent"); // TS2769
me.topic("nwes.*"); // TS2769
me.topic("news.sprot"); // TS2769
me.topic("news"); // TS2769
declare const text: string;
me.topic(text); // TS2769
declare const oneIsWrong: "news.*" | "nwes.*";
me.topic(oneIsWrong); // TS2769

const plain = await connect<{ topics: Topics }>("localhost");
export const wrapped = <Name extends keyof Topics>(name: Name): Topic<Topics[Name]> => plain.topic(name);

type Files = {
  "files/*": { message: "read"; reply: Blob };
  "files/logs/*": { message: "tail"; reply: string };
  "files/index": { message: "list"; reply: string[] };
};
const files = await connect<{ endpoints: Files }>("localhost");
const file = await files.request("hyperty://localhost/files/a/b", "read");
same<typeof file.value, Blob>(true);
files.send(`hyperty://localhost/files/${text}`, "read");
files.send("hyperty://localhost/files/a", "tail"); // TS2345
const log = await files.request("hyperty://localhost/files/logs/today", "tail");
same<typeof log.value, string>(true);
files.send("hyperty://localhost/files/index", "read"); // TS2345
files.send("hyperty://localhost/flies/a", "read"); // TS2345
files.register("files/*", ({ value }) => same<typeof value, "read">(true));

// Beside "*", both entries apply.
const open = await connect<{ endpoints: Files & { "*": { message: number; reply: { id: 1 } } } }>("localhost");
(await open.request("hyperty://localhost/files/a", "read")).value.size;
(await open.request("hyperty://localhost/files/a", 1)).value.id;
open.send("hyperty://localhost/files/a", true); // TS2345
open.send(text, "read"); // TS2345

type Replies = { ping: { reply: void }; maybe: { reply: number | undefined }; count: { reply: number } };
const replies = await connect<{ endpoints: Replies }>("localhost");
replies.register("ping", (message) => message.reply());
replies.register("ping", (message) => message.reply(undefined));
replies.register("ping", (message) => message.reply("busy", { code: 503 }));
replies.register("ping", (message) => message.reply(1)); // TS2345
replies.register("ping", (message: Message) => message.reply(1));
replies.register("maybe", (message) => message.reply());
replies.register("count", (message) => message.reply()); // TS2554
