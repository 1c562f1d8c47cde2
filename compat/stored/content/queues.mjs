// Queues and topics, as hyroute's own clients use them.
import assert from "node:assert/strict";
import { collect } from "../pair.mjs";
import { drain } from "./site.mjs";

const values = ["text", { json: [1, 2] }, new Uint8Array([0, 255]), "x".repeat(150_000), ...Array(20).keys()];

/** @type {import("./index.mjs").Part} */
export const queue = {
  since: "0.2.0",
  async write(site) {
    const sender = (await site.connect("sender")).queue("orders");
    await sender.send("consumed");
    const worker = await site.connect("worker");
    await collect(1, (add) => worker.queue("orders").consume(add));
    await worker.close();
    for (const value of values) await sender.send(value, { headers: { region: "eu" } });
    await sender.send("urgent", { priority: 9, headers: { region: "eu" } });
  },
  async check(site) {
    const messages = await drain((await site.connect("worker")).queue("orders"));
    assert.deepEqual(
      messages.map(({ value, headers, user }) => [value, headers.region, user]),
      ["urgent", ...values].map((value) => [value, "eu", "sender"]),
    );
  },
};

/** @type {import("./index.mjs").Part} */
export const deadLetter = {
  since: "0.2.0",
  async write(site) {
    const me = await site.connect("worker");
    await me.queue("fragile").send("poison", { headers: { region: "eu" } });
    await me.queue("fragile").send("next");
    const fail = () => Promise.reject(new Error("this job is meant to fail"));
    const handle = (done) => me.queue("fragile").consume(({ value }) => (value === "next" ? done() : fail()));
    await collect(1, handle);
  },
  async check(site) {
    const me = await site.connect("worker");
    const letters = (await drain(me.queue("failed"))).map(({ value, headers }) => [value, headers.region]);
    assert.deepEqual([letters, await drain(me.queue("fragile"))], [[["poison", "eu"]], []]);
  },
};

/** Makes a durable subscription, and publishes while its client is away. */
async function publishToAbsent(site, topic, published) {
  const subscriber = await site.connect("subscriber");
  await subscriber.topic(topic).subscribe(() => undefined, { durable: topic });
  await subscriber.close();
  const publisher = await site.connect("sender");
  for (const value of published) await publisher.topic(topic).publish(value);
}

/** @type {import("./index.mjs").Part} */
export const durableSubscription = {
  since: "0.2.0",
  write: (site) => publishToAbsent(site, "prices", values),
  async check(site) {
    const topic = (await site.connect("subscriber")).topic("prices");
    await topic.publish("end");
    const take = (add) => topic.subscribe(({ value }) => add(value), { durable: "prices" });
    assert.deepEqual(await collect(values.length + 1, take), [...values, "end"]);
  },
};

/** @type {import("./index.mjs").Part} */
export const untoldLoss = {
  since: "0.8.0",
  write: (site) => publishToAbsent(site, "small", [1, 2, 3, 4]),
  async check(site) {
    const me = await site.connect("subscriber");
    const seen = await collect(3, (add) => {
      me.on("warning", ({ code }) => code === "missed" && add(code));
      return me.topic("small").subscribe(({ value }) => add(value), { durable: "small" });
    });
    assert.deepEqual(seen, [1, 2, "missed"]);
  },
};
