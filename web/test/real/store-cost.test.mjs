// What a runtime with a store writes for an operation must not depend on what else it holds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTask } from "node:timers/promises";
import { Resources } from "../../src/cloudflare/resources.ts";
import { StoredSession } from "../../src/stored-session.ts";
import { defaultWebSocket } from "../../src/transport/default-websocket.ts";
import { MemoryStore } from "../stored-state.ts";
import { module, open, sharedNode } from "./clients.mjs";

const node = sharedNode();
const repeats = 9;
const patient = { deadline: 600_000 };
const ignore = () => {};
const never = () => new Promise(ignore);
const times = (count, action) => Promise.all(Array.from({ length: count }, (_, n) => action(n)));
const answer = (message) => void (message.wantsReply && message.reply(message.value));
const expires = (sending) => assert.rejects(sending);

function addToBacklogs({ me, gone, slow, unknown }) {
  for (const to of [gone, slow, unknown]) me.send(to, 1, patient).catch(ignore);
}

// Each load has its usual size, and a function that adds one item.
const loads = {
  backlogs: [50, addToBacklogs],
  "unfinished deliveries": [50, ({ peer, stalled }) => void peer.send(stalled, 1, patient).catch(ignore)],
  lanes: [20, ({ me, peer }, n) => peer.request(me.address, 1, { lane: `idle-${n}` })],
  consumers: [10, ({ me, name }, n) => me.queue(`${name}-${n}`).consume(ignore)],
  peers: [4, async ({ me, join }) => (await join()).request(me.address, 1)],
};

const operations = {
  send: ({ me, peer }) => me.send(peer.address, 1),
  "receive and acknowledge": ({ me, peer }) => peer.send(me.address, 1),
  request: ({ me, peer }) => me.request(peer.address, 1),
  reply: ({ me, peer }) => peer.request(me.address, 1),
  "open a lane": ({ me, peer }, n) => me.send(peer.address, 1, { lane: `new-${n}` }),
  "queue send": ({ me, name }) => me.queue(name).send(1),
  "add to a backlog": addToBacklogs,
  expire: ({ me, gone, slow, unknown }) =>
    Promise.all([gone, slow, unknown].map((to) => expires(me.send(to, 1, { deadline: 5 })))),
};

/** Connects a runtime that also stores its keys and consumers, as a Durable Object does. */
async function joinAsObject(t, store) {
  const resources = new Resources(() => session, 0, ignore);
  const session = new StoredSession(store, { hibernation: resources, keepsKeys: true, held: () => false });
  const me = await session.connect(node.url, { module, WebSocket: defaultWebSocket(), warning: ignore });
  t.after(() => me.close());
  await me.ready;
  await resources.finishStart();
  return me;
}

async function setUp(t, store, name) {
  const join = () => node.join(t, { direct: false, warning: ignore });
  const me = await (store.begin ? joinAsObject(t, store) : node.join(t, { store, warning: ignore }));
  const [peer, leaver, slow] = await times(3, join);
  for (const runtime of [me, peer, leaver]) runtime.on("message", answer);
  slow.on("message", never);
  await Promise.all([peer, leaver].map((other) => me.request(other.address, "first")));
  await leaver.close();
  const stalled = await me.register(`${name}-stalled`, never);
  const unknown = `hyperty://localhost/${name}-unknown`;
  return { me, peer, join, name, unknown, gone: leaver.address, slow: slow.address, stalled: stalled.address };
}

/** The median of the bytes written, which leaves out timers and the whole state that begins a series. */
async function costOf(store, operation) {
  const costs = [];
  for (let n = 0; n < repeats; n++) {
    const before = store.written;
    await operation(n);
    await nextTask();
    costs.push(store.written - before);
  }
  return costs.sort((a, b) => a - b)[repeats >> 1];
}

/** Grows the loads to their usual size and then to ten times that, and compares the cost of each action. */
async function compare(store, growing, actions, world) {
  const costs = [];
  for (const [from, to] of [
    [0, 1],
    [1, 10],
  ]) {
    for (const [usual, add] of growing) await times((to - from) * usual, (n) => add(world, from * usual + n));
    const cost = {};
    for (const [name, action] of Object.entries(actions)) {
      cost[name] = await costOf(store, (n) => action(world, from * repeats + n));
    }
    costs.push(cost);
  }
  const [small, large] = costs;
  for (const name in small) {
    // An acknowledgement may or may not share a commit.
    assert.ok(small[name] > 0 && large[name] <= 2 * small[name], `${name}: ${small[name]}, then ${large[name]} bytes`);
  }
}

for (const kind of ["program", "object"]) {
  test(`no operation of a stored ${kind} writes more at ten times the size`, async (t) => {
    const store = new MemoryStore(kind === "object");
    await compare(store, Object.values(loads), operations, await setUp(t, store, `cost-${kind}`));
  });
}

test("a queue send without a node writes no more behind ten times as many", async (t) => {
  const store = new MemoryStore(false);
  const me = await open(t, "ws://localhost:1/ws", { store, domain: "localhost", warning: ignore });
  const send = () => void me.queue("jobs").send(1, patient).catch(ignore);
  await compare(store, [[100, send]], { send });
});
