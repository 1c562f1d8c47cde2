// Which packets of a Yjs provider wait for each other, and in which order they go.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Channel, Kind } from "../../src/adapters/yjs/channel.ts";

function setUp(t, members) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const sent = [];
  const record = async (message) => void sent.push(message[2]);
  const room = {
    status: "joined",
    members: Array.from({ length: members }),
    on: () => undefined,
    send: (_to, message) => record(message),
    broadcast: record,
  };
  const channel = new Channel(room, assert.fail);
  const greet = (label) => channel.unhurried(() => channel.send(Kind.status, Uint8Array.of(label), { id: `${label}` }));
  return { channel, sent, greet };
}

test("the first newcomer is greeted at once, and the next ones together after a pause", (t) => {
  const { sent, greet } = setUp(t, 50);
  greet(1);
  greet(2);
  greet(3);
  t.mock.timers.tick(499);
  assert.deepEqual(sent, [1]);
  t.mock.timers.tick(1);
  assert.deepEqual(sent, [1, 2, 3]);
  t.mock.timers.tick(500);
  greet(4);
  assert.deepEqual(sent, [1, 2, 3, 4]);
});

test("a greeting waits for at most a second", (t) => {
  const { sent, greet } = setUp(t, 1000);
  greet(1);
  greet(2);
  t.mock.timers.tick(1000);
  assert.deepEqual(sent, [1, 2]);
});

test("no packet overtakes a greeting, and leaving sends it", async (t) => {
  const { channel, sent, greet } = setUp(t, 50);
  greet(1);
  greet(2);
  channel.send(Kind.update, Uint8Array.of(3));
  greet(4);
  channel.sendLatest(Kind.awareness, Uint8Array.of(5), assert.fail);
  greet(6);
  await channel.flush();
  assert.deepEqual(sent, [1, 2, 3, 4, 5, 6]);
});
