// Rooms that leave over one slow uplink. host/internal/rooms/leaving_test.go is the same in Go.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Room } from "../../src/layers/rooms/types.ts";
import { idle } from "../layers/fake-port.ts";
import { FaultyNode } from "../layers/faulty-node.ts";

const bytesPerMs = 20;
const payload = new Uint8Array(50_000);
// It takes twice the time limit of leaving.
const large = new Uint8Array(400_000);

async function joinMany(node: FaultyNode, count: number): Promise<Room[]> {
  const rooms: Room[] = [];
  while (rooms.length < count) rooms.push(await node.join());
  await node.settle();
  return rooms;
}

/** Passes requests in turn, except those from `stuck`. Returns the codes of the warnings from now on. */
function slowDown(node: FaultyNode, stuck?: Room): string[] {
  const { port } = node;
  const warnings: string[] = [];
  let busyUntil = 0;
  node.uplink = ({ fields, value }, arrive) => {
    if (fields.warning) warnings.push(fields.code);
    if (stuck && fields.from === stuck.self.id) return;
    busyUntil = Math.max(busyUntil, port.now()) + ((value as Uint8Array)?.length ?? 0) / bytesPerMs;
    if (busyUntil > port.now() + 50) port.link.movingUntil = busyUntil;
    port.after(busyUntil - port.now(), arrive);
  };
  return warnings;
}

test("rooms that leave together wait for each other's messages", async () => {
  const node = new FaultyNode();
  const rooms = await joinMany(node, 10);
  const warnings = slowDown(node);
  for (const room of rooms) void room.broadcast(payload);
  const left = Promise.all(rooms.map((room) => room.leave()));
  await idle();
  await node.port.advance(60_000);
  await left;
  assert.deepEqual(warnings, []);
});

test("a room that leaves waits for a large message behind that of a room that stays", async () => {
  const node = new FaultyNode();
  const rooms = await joinMany(node, 2);
  const warnings = slowDown(node);
  for (const room of rooms) void room.broadcast(large);
  const left = rooms[1]!.leave();
  await idle();
  await node.port.advance(60_000);
  await left;
  assert.deepEqual(warnings, []);
});

test("a room gives up on a large message when nothing moves", async () => {
  const node = new FaultyNode();
  const [stuck] = (await joinMany(node, 2)) as [Room, Room];
  const warnings = slowDown(node, stuck);
  void stuck.broadcast(large);
  void stuck.leave();
  await idle();
  await node.port.advance(10_000);
  assert.deepEqual(warnings, ["undelivered"]);
});

test("a room that leaves waits for its append behind those of rooms that stay", async () => {
  const node = new FaultyNode();
  const rooms = await joinMany(node, 10);
  const logs = await Promise.all(rooms.map((room) => room.openLog({ live: true })));
  const warnings = slowDown(node);
  const stored = Promise.all(logs.map((log) => log.append(payload)));
  const left = rooms.at(-1)!.leave();
  await idle();
  await node.port.advance(60_000);
  await Promise.all([stored, left]);
  assert.deepEqual(warnings, []);
});

test("the progress of a room that stays does not hold up one that leaves", async () => {
  const node = new FaultyNode();
  const [stuck, busy] = (await joinMany(node, 2)) as [Room, Room];
  const warnings = slowDown(node, stuck);
  void stuck.broadcast("lost");
  void stuck.leave();
  for (let second = 0; second < 11; second++) {
    void busy.broadcast("chat");
    await idle();
    await node.port.advance(1000);
  }
  assert.deepEqual(warnings, ["undelivered"]);
});
