import { connect, type Queue, type Runtime, type Schema } from "hyroute";
import { same } from "./same";
import type { App, Order } from "./schema";

const me = await connect<App>("localhost");
const orders = me.queue("orders");
orders.send({ id: 1 });
orders.send({ id: "1" }); // TS2322
me.queue("mail").send({ id: 1 }); // TS2345
me.queue("order"); // TS2345
me.queue("news"); // TS2345
orders.consume(({ value }) => same<typeof value, Order>(true));
orders.consume(({ value }: { value: string }) => value); // TS2345
for await (const { value } of orders.browse()) same<typeof value, Order>(true);
const answer = await orders.request<number>({ id: 1 });
same<typeof answer.value, number>(true);
orders.consume((message) => message.reply(message.value.id));
orders.request({ id: "1" }); // TS2322
(me as Runtime).queue("replies").send(1);
export const untyped: Queue = orders;

// `replies` gives the type of a queue's answers.
const shop = await connect<{ queues: { prices: string; mail: string }; replies: { prices: number } }>("localhost");
const price = await shop.queue("prices").request("tea");
same<typeof price.value, number>(true);
shop.queue("prices").consume((message) => message.reply(120));
shop.queue("prices").consume((message) => message.reply("cheap")); // TS2345
shop.queue("prices").request<string>("tea"); // TS2344
const receipt = await shop.queue("mail").request("hello");
same<typeof receipt.value, unknown>(true);
export const anyQueue: Queue = shop.queue("prices");
connect<{ queues: { prices: string }; replies: { prizes: number } }>("localhost"); // TS2344

me.topic("news").publish("hello");
me.topic("news").publish(1); // TS2345
me.topic("prices.tea").publish("1"); // TS2345
me.topic("prices.#").subscribe(({ value }) => same<typeof value, number>(true));

// A section that is left out stays untyped, and an index signature allows further names.
declare const name: string;
const partly = await connect<{ queues: { orders: Order; [name: string]: unknown } }>("localhost");
partly.queue("orders").send(1); // TS2345
partly.queue(name).consume(({ value }) => same<typeof value, unknown>(true));
partly.topic(name).publish(1);
partly.send(name, 1);
(await partly.join(name)).broadcast(1);

interface OnlyTopics extends Schema {
  topics: { news: string };
}
const inherited = await connect<OnlyTopics>("localhost");
inherited.topic("news").publish(1); // TS2345
inherited.queue(name).send(1);
inherited.send(name, 1);
