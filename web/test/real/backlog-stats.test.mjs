// What `stats` says of rooms, and of handlers that are behind.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { sharedNode } from "./clients.mjs";

const node = sharedNode();
const stuck = () => new Promise(() => {});

test("stats tell why a room is relayed, and count what waits for each kind of handler", async (t) => {
  const [me, sender] = await Promise.all([node.join(t), node.join(t)]);
  const room = await me.join("behind");
  await me.join("alone", { directLimit: 2 });
  const theirs = await sender.join("behind");
  room.on("message", stuck);
  me.on("message", stuck);
  await me.topic("behind.news").subscribe(stuck);
  await me.queue("behind.jobs").consume(stuck);
  await room.whenComplete();
  for (let i = 0; i < 5; i++) {
    void theirs.broadcast(i);
    sender.send(me.address, i).catch(() => {});
    void sender.topic("behind.news").publish(i);
    void sender.queue("behind.jobs").send(i);
  }
  while ((await me.stats()).waiting < 16) await nextTurn(undefined, { signal: t.signal });
  const { rooms, waiting } = await me.stats();
  assert.equal(waiting, 16);
  assert.deepEqual(rooms, [
    { name: "behind", members: 2, fanout: "node", reason: "no-webrtc", waiting: 4 },
    { name: "alone", members: 1, fanout: "direct", reason: undefined, waiting: 0 },
  ]);
});
