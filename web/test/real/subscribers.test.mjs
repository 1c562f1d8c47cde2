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

test("a subscriber gets each group once and in order, through failures, delays and an outage", async (t) => {
  t.mock.method(console, "error", () => undefined);
  const sockets = [];
  let offline = false;
  class Breakable extends WebSocket {
    constructor(...given) {
      super(...given);
      sockets.push(this);
      if (offline) queueMicrotask(() => this.terminate());
    }
  }
  const me = await node.join(t, { WebSocket: Breakable });
  const backend = await node.join(t);
  const warnings = [];
  me.on("warning", ({ code }) => warnings.push(code));
  const numbers = [...Array(400).keys()];
  const got = collect(numbers.length);
  await me.topic("tunnel").subscribe(async ({ value, redelivered }) => {
    if (value.n % 90 === 1) await sleep(300); // the node then needs a request
    if (value.n % 70 === 2 && !redelivered) throw new Error("failed");
    got.add(value.n);
  });
  const publish = async (part) => {
    for (const n of part) {
      const padding = "x".repeat(n % 99 === 50 ? 100_000 : 0);
      await backend.topic("tunnel").publish({ n, padding }, { group: `g${n % 3}` });
    }
  };
  // The job moves to the backend when the node has given up waiting for the subscriber.
  const taken = collect();
  const returned = collect();
  await me.queue("tunnel-job").consume(() => new Promise(() => taken.add(1)));
  await backend.queue("tunnel-job").send(1);
  await taken;
  await backend.queue("tunnel-job").consume(() => returned.add(1));

  await publish(numbers.slice(0, 200));
  offline = true;
  for (const socket of sockets) socket.terminate();
  await returned;
  await publish(numbers.slice(200));
  offline = false;
  const byGroup = (all) => all.toSorted((a, b) => (a % 3) - (b % 3));
  assert.deepEqual(byGroup(await got), byGroup(numbers));
  assert.ok(!warnings.includes("missed"));
});
