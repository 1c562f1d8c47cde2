import assert from "node:assert/strict";
import { test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { collect, open } from "./clients.mjs";
import { durableNode } from "./durable-node.mjs";

const patient = { deadline: 240_000 };

test("pipelined sends are stored once and in order across kills of the node, and a consumer resumes", async (t) => {
  const node = await durableNode(t);
  const me = await open(t, node.url);
  const [queue, resumed, sends] = [me.queue("ordered"), collect(), []];
  const resets = [];
  for (const name of ["reset", "gap"]) me.on(name, (event) => resets.push(event));
  await me.queue("other").consume(resumed.add);
  const send = (count) => {
    for (let i = 0; i < count; i++) sends.push(queue.send(sends.length, patient));
  };
  for (const signal of ["SIGKILL", "SIGTERM", "SIGKILL"]) {
    send(1500);
    await sends.at(-1450);
    await node.stop(signal);
    send(50);
    await node.start();
    send(50);
  }
  await Promise.all(sends);
  const stored = [];
  for await (const message of queue.browse()) stored.push(message.value);
  assert.deepEqual(stored, [...sends.keys()]);
  await me.queue("other").send("after the restart", patient);
  assert.equal((await resumed)[0].value, "after the restart");
  assert.deepEqual(resets, [], "the sessions with the node's own runtime are not the application's concern");
  await me.close();
});

test("pipelined sends go on after a kill that lost their answers, though their repeats fill the link", async (t) => {
  const node = await durableNode(t);
  const router = await startRouter(t, new URL(node.url).port);
  const me = await open(t, `ws://${router.address}/ws`);
  const queue = me.queue("ordered");
  await me.queue("other").send("opens the session");
  // The node acknowledges the sends well before their answers have crossed this link.
  router.downlink.rate = 32_000;
  const sends = Array.from({ length: 1000 }, (_, i) => queue.send(i, patient));
  await sends[50];
  await node.kill();
  await node.start();
  await Promise.all(sends);
  router.downlink.rate = Infinity;
  const stored = [];
  for await (const message of queue.browse()) stored.push(message.value);
  assert.deepEqual(stored, [...sends.keys()]);
});

test("a publish whose answer a kill has lost arrives again, marked as redelivered", async (t) => {
  const node = await durableNode(t);
  const router = await startRouter(t, new URL(node.url).port);
  const publisher = await open(t, `ws://${router.address}/ws`);
  const subscribe = async () => {
    const got = collect();
    await (await open(t, node.url, { warning: () => undefined })).topic("news").subscribe(got.add);
    return { got };
  };
  await publisher.queue("other").send("opens the session");
  const before = await subscribe();
  router.downlink.delay = 5000;
  const published = publisher.topic("news").publish("once", patient);
  assert.equal((await before.got)[0].redelivered, false);
  router.up = false;
  router.cut();
  router.downlink.delay = 0;
  await node.kill();
  await node.start();
  const after = await subscribe();
  router.up = true;
  await published;
  const [{ value, redelivered }] = await after.got;
  assert.deepEqual([value, redelivered], ["once", true]);
});
