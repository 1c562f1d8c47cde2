import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode();

test("a subscriber gets more than its credit in order, and needs no request for that", async (t) => {
  let requests = 0;
  class Counting extends WebSocket {
    send(data) {
      if (Buffer.from(data).includes('"do":"accept","to"')) requests++;
      super.send(data);
    }
  }
  const me = await node.join(t, { WebSocket: Counting, encryption: "off" });
  const numbers = [...Array(500).keys()];
  const got = collect(numbers.length);
  await me.topic("many").subscribe(async (m) => got.add(m.value));
  await Promise.all(numbers.map((n) => me.topic("many").publish(n)));
  assert.deepEqual(await got, numbers);
  assert.equal(requests, 0);
});

test("a subscriber whose handler fails late gets the message again", async (t) => {
  t.mock.method(console, "error", () => undefined);
  const topic = (await node.join(t)).topic("failing");
  const got = collect(2);
  await topic.subscribe(async (m) => {
    got.add([m.value, m.redelivered, "receipt" in m]);
    if (m.redelivered) return;
    await sleep(400); // longer than a session delays its acknowledgement
    throw new Error("failed");
  });
  await topic.publish("a");
  assert.deepEqual(await got, [
    ["a", false, false],
    ["a", true, false],
  ]);
});

test("a subscriber is warned after a restart, and receives again by then", async (t) => {
  const port = await freePort();
  let own = await startNode(port);
  const me = await open(t, own.url);
  t.after(() => own.stop());
  const warned = collect();
  const got = collect();
  me.on("warning", ({ code, topic }) => code === "missed" && warned.add(topic));
  await me.topic("news.#").subscribe((m) => got.add(m.value));
  await own.stop();
  own = await startNode(port);
  assert.deepEqual(await warned, ["topic:///news.#"]);
  await me.topic("news.a").publish("after");
  assert.deepEqual(await got, ["after"]);
});
