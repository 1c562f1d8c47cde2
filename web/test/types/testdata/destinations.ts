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
const answer = await orders.request!<number>({ id: 1 });
same<typeof answer.value, number>(true);
orders.consume((message) => message.reply?.(message.value.id));
orders.request?.({ id: "1" }); // TS2322
(me as Runtime).queue("replies").send(1);
export const untyped: Queue = orders;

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
