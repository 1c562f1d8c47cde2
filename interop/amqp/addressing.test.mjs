// The addressing rules from end to end, and mistakes that users of other brokers have reported.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { mqtt } from "../clients.mjs";
import { isJms, startClient } from "./drivers.mjs";
import { asQueue, asTopic, forEachClient, listing } from "./fixture.mjs";
import { hyroute, run } from "./programs.mjs";

/**
 * Sends one message, whose body is the address.
 * @param {import("./fixture.mjs").Fixture} f
 * @param {string} address
 * @param {import("./drivers.mjs").Terminus} [terminus]
 */
const send = async (f, address, terminus) => (await f.client.sender(address, terminus)).send(address);

forEachClient((test, client) => {
  test("addresses are stored as a name and a type", async (f) => {
    await f.start();
    await f.client.receiver("topic://bar", asTopic);
    await send(f, "queue://foo");
    assert.deepEqual(await listing(f.node), { "queue:///foo": 1, "topic:///bar": 0 });
  });

  test("a configured address must have a type, and has only that type", async (f) => {
    const addressSettings = [{ match: "#", autoCreateAddresses: false }];
    await f.start({ addresses: [{ name: "news", type: "multicast" }], addressSettings });
    await send(f, "news", asTopic);
    await f.refuses(send(f, "news", asQueue), "NO_AUTOCREATE(broker)");
    writeFileSync(f.node.file, "addresses: [{name: news}]");
    await assert.rejects(run(hyroute, ["serve", "--check", "--config", f.node.file]), /CONFIG_TYPE_MISSING/);
  });

  for (const [cause, config, deny] of [
    ["protocol", { transports: { amqp: { autoCreate: ["multicast"] } } }],
    ["broker", { addressSettings: [{ match: "#", autoCreateAddresses: false }] }],
    ["permission", {}, ["createAddress"]],
  ]) {
    test(`the ${cause} switch alone forbids auto-creation`, async (f) => {
      await f.start({ addresses: ["queue:///known"], ...config }, { deny });
      await f.refuses(send(f, "new"), `NO_AUTOCREATE(${cause})`);
      await f.refuses(f.client.receiver("new"), `NO_AUTOCREATE(${cause})`);
      const relay = await f.client.sender(null);
      await f.refuses(relay.send("m", { to: "new", jmsType: 0 }), `NO_AUTOCREATE(${cause})`);
      await relay.send("m", { to: "known", jmsType: 0 });
    });
  }

  test("foo, queue://foo and queue:///foo are one queue", async (f) => {
    await f.start();
    const names = ["foo", "queue://foo", "queue:///foo"];
    for (const name of names) await send(f, name, asQueue);
    assert.deepEqual(await listing(f.node), { "queue:///foo": 3 });
    const receiver = await f.client.receiver("queue://foo", asQueue);
    for (const name of names) assert.equal(await receiver.receive(), name);
  });

  test("an MQTT name is a topic unless it is fully qualified", async (f) => {
    await f.start();
    const topic = await f.client.receiver("a.b", asTopic);
    const queue = await f.client.receiver("a.b", asQueue);
    const device = await mqtt(f.node, { version: 5 });
    f.defer(device.close);
    for (const name of ["a/b", "queue:///a/b"]) {
      await device.publish(name, name, { properties: { payloadFormatIndicator: true } });
    }
    assert.equal(await topic.receive(), "a/b");
    assert.equal(await queue.receive(), "queue:///a/b");
    await device.subscribe("a/+");
    await send(f, "a.c", asTopic);
    const [got] = await device.inbox.take(1);
    assert.deepEqual([got.topic, got.body], ["a/c", "a.c"]);
  });

  test("/queue/ and /topic/ select the type", async (f) => {
    await f.start();
    const witness = await f.witness();
    for (const type of ["queue", "topic"]) {
      const inbox = await witness.subscribe(`${type}:///foo`);
      await send(f, `/${type}/foo`, isJms(client) ? { capability: type } : {});
      assert.equal((await inbox.take(1))[0].body, `/${type}/foo`);
    }
  });

  test("sending to a new topic creates no queue and stores nothing", async (f) => {
    await f.start();
    const sender = await f.client.sender("topic", asTopic);
    await sender.send("early");
    assert.deepEqual(await listing(f.node), { "topic:///topic": 0 });
    const receiver = await f.client.receiver("topic", asTopic);
    await sender.send("late");
    assert.equal(await receiver.receive(), "late");
  });

  test("a queue is created beside a topic of the same name", async (f) => {
    await f.start();
    const topic = await f.client.receiver("a", asTopic);
    const queue = await f.client.receiver("a", asQueue);
    for (let round = 0; round < 2; round++) {
      await send(f, "queue://a", asQueue);
      await send(f, "topic://a", asTopic);
      assert.deepEqual([await queue.receive(), await topic.receive()], ["queue://a", "topic://a"]);
    }
  });

  test("a queue consumer never drains a subscription of the same name", async (f) => {
    await f.start({ addresses: ["topic:///news", "topic:///news::q"] });
    await send(f, "news", asTopic);
    const receiver = await f.client.receiver("q", asQueue);
    await send(f, "q", asQueue);
    assert.equal(await receiver.receive(), "q");
    assert.equal((await listing(f.node))["topic:///news::q"], 1);
  });

  test("a queue consumer gets nothing from a wildcard subscription", async (f) => {
    await f.start();
    const device = await mqtt(f.node);
    f.defer(device.close);
    await device.subscribe("$share/a.b/a/#");
    const receiver = await f.client.receiver("a.b", asQueue);
    for (let i = 0; i < 2; i++) await send(f, "a.c", asTopic);
    await send(f, "a.b", asQueue);
    assert.equal(await receiver.receive(), "a.b");
    await device.inbox.take(2);
  });

  test("a receiver that asks for no durability attaches to a durable queue", async (f) => {
    await f.start({ addresses: ["queue:///stocks?durable=true"] });
    await send(f, "stocks");
    assert.equal(await (await f.client.receiver("stocks")).receive(), "stocks");
  });

  test("STOMP reads a JMS queue without configuration", async (f) => {
    await f.start();
    await send(f, "Queue.user12345", asQueue);
    const inbox = await (await f.witness()).subscribe("/queue/Queue.user12345");
    assert.equal((await inbox.take(1))[0].body, "Queue.user12345");
  });

  for (const [name, amqp] of [
    ["jms.queue.health", {}],
    ["health", { anycastPrefixes: ["jms.queue."] }],
  ]) {
    test(`jms.queue.health is ${name} with ${JSON.stringify(amqp)}`, async (f) => {
      await f.start({ transports: { amqp } });
      await send(f, "jms.queue.health", asQueue);
      assert.deepEqual(await listing(f.node), { [`queue:///${name}`]: 1 });
    });
  }

  test("a receiver accepts a bare name and an encoded slash", async (f) => {
    await f.start();
    await f.client.receiver("rpc-requests");
    assert.deepEqual(await listing(f.node), { "queue:///rpc-requests": 0 });
    await send(f, "a/b");
    assert.equal(await (await f.client.receiver("queue:///a%2Fb")).receive(), "a/b");
  });

  test("a killed client leaves no temporary queue", async (f) => {
    await f.start();
    const victim = await startClient(client);
    f.defer(victim.kill);
    await victim.connect(`amqp://${f.node.amqp}`);
    const { address } = await victim.receiver(null, { dynamic: true });
    await send(f, address);
    await assert.rejects(f.client.receiver(address), ({ message }) => !message.includes("NOT_FOUND"));
    await victim.kill();
    // While the queue exists, another client is refused for another reason.
    const receiveWhenGone = (deadline) =>
      f.client.receiver(address).catch((error) => {
        if (error.message.includes("NOT_FOUND") || Date.now() > deadline) throw error;
        return receiveWhenGone(deadline);
      });
    await f.refuses(receiveWhenGone(Date.now() + 10_000), "NOT_FOUND");
    await send(f, address); // a late answer is dropped
  });

  test("a client consumes from a queue of a peer node", async (f) => {
    await f.start({}, { peer: "node-b.example" });
    const sender = await f.client.sender("queue://node-b.example/jobs");
    for (const text of ["a", "b", "c"]) await sender.send(text);
    const receiver = await f.client.receiver("queue://node-b.example/jobs");
    for (const text of ["a", "b", "c"]) assert.equal(await receiver.receive(), text);
  });

  test("a topic's dead letter can be forwarded to a queue of a peer node", async (f) => {
    const addressSettings = [{ match: "t", maxDeliveryAttempts: 1, deadLetter: "queue:///dead" }];
    await f.start({ addressSettings }, { peer: "node-b.example" });
    const failing = await (await f.witness()).subscribe("/topic/t", { ack: "client-individual" });
    await (await f.client.sender(null)).send("failed", { to: "t", jmsType: 1 });
    (await failing.take(1))[0].nack();
    await (await f.client.receiver("dead")).receive();
    await (await f.client.sender("queue://node-b.example/dead")).forward();
    const [got] = await (await (await f.witness(f.peer)).subscribe("/queue/dead")).take(1);
    assert.equal(got.body, "failed");
  });

  if (isJms(client)) return; // JMS always states a type

  test("a bare name is a queue by default, and an error if both types exist", async (f) => {
    await f.start({ addresses: ["queue:///blah", "topic:///blah"] });
    await f.refuses(f.client.sender("blah"), "AMBIGUOUS");
    await f.refuses(f.client.receiver("blah"), "AMBIGUOUS");
    await send(f, "new");
    assert.deepEqual(await listing(f.node), { "queue:///blah": 0, "topic:///blah": 0, "queue:///new": 1 });
  });

  test("the default type is configurable", async (f) => {
    await f.start({ transports: { amqp: { createType: "multicast", lookupType: "multicast" } } });
    await f.client.receiver("new");
    assert.deepEqual(await listing(f.node), { "topic:///new": 0 });
  });

  test("a sender without a capability uses an existing topic", async (f) => {
    await f.start({ addresses: ["topic:///news", "topic:///news::audit"] });
    await send(f, "news");
    assert.deepEqual(await listing(f.node), { "topic:///news": 0, "topic:///news::audit": 1 });
  });
});
