// Non-durable subscriptions on three nodes, where each subscriber's own node serves it.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startCluster } from "../../../internal/testbed/launcher.mjs";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { open } from "./clients.mjs";

/** @type {import("../../../internal/testbed/launcher.mjs").Cluster} */
let cluster;

/** @param {() => unknown} condition */
async function until(condition) {
  while (!(await condition())) await sleep(20);
}

before(async () => {
  cluster = await startCluster(["--no-web"]);
  await cluster.awaitCopies();
});
after(() => cluster.close());

/** @param {import("node:test").TestContext} t @param {string} url */
async function subscriber(t, url) {
  const me = await open(t, url, { direct: false });
  const got = { messages: [], missed: [] };
  me.on("warning", ({ code, topic }) => code === "missed" && got.missed.push(topic));
  await me.topic("news.#").subscribe((message) => void got.messages.push(message));
  return got;
}

test("subscribers get each message once and in order, when they move and when their node restarts", async (t) => {
  const owner = await cluster.owner();
  const [first, second] = cluster.nodes.filter((node) => node !== owner);
  const routers = await Promise.all([first, second].map((node) => startRouter(t, new URL(node.url).port)));
  routers[1].up = false;
  const moving = await subscriber(t, routers.map(({ address }) => `ws://${address}/ws`).join());
  const staying = await subscriber(t, first.url);
  const consumers = () => Promise.all([owner, first, second].map((node) => node.metric("consumers")));
  assert.deepEqual(await consumers(), [0, 2, 0]);

  const topic = (await open(t, owner.url, { direct: false })).topic("news.a");
  let published = 0;
  let publishes = true;
  t.after(() => (publishes = false));
  const publishing = (async () => {
    for (; publishes; published++) await Promise.all([topic.publish(published), sleep(5)]);
  })();
  const hearsMore = ({ messages }) => {
    const goal = published + 20;
    return until(() => messages.at(-1)?.value >= goal);
  };

  await hearsMore(moving);
  routers[0].up = false;
  routers[1].up = true;
  routers[0].cut();
  await hearsMore(moving);
  assert.equal(await second.metric("consumers"), 1);

  await cluster.kill(first);
  await hearsMore(moving);
  await cluster.start();
  await hearsMore(staying);
  assert.deepEqual(await consumers(), [0, 1, 1]);

  publishes = false;
  await publishing;
  for (const { messages, missed } of [moving, staying]) {
    await until(() => messages.at(-1).value === published - 1);
    const values = messages.map(({ value }) => value);
    assert.deepEqual(values, [...Array(published).keys()]);
    assert.deepEqual(missed, []);
    assert.equal("position" in messages[0], false);
  }
});
