// Released and current JavaScript clients share a room with a secret, and its log. Nobody gets a gap.
// Usage: node secret-rooms.mjs RELEASE_DIST NODE_URL, with a node whose logs take 64 KiB.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../internal/testbed/until.mjs";

/** @typedef {import("hyroute").Room} Room */
/** @typedef {import("hyroute").RoomLog} RoomLog */

const [release, url] = process.argv.slice(2);
const packages = [pathToFileURL(`${release}/hyroute.js`), "../web/dist/hyroute.js"];
const [released, current] = await Promise.all(
  packages.map(async (path) => (await import(path)).connect(url, { warning() {} })),
);
const secret = "a secret that only these tests use";
const options = { timeout: 60_000 };

const events = ["message", "change", "gap"];

/** @param {RoomLog} log @param {string} [after] */
async function read(log, after) {
  const items = [];
  for await (const item of log.read({ after, follow: false })) items.push(item);
  return { position: items.pop().position, values: items.map(({ type, value }) => value ?? type) };
}

for (const directLimit of [0, 16])
  await test(`directLimit ${directLimit}: members that join one by one hear each other`, options, async () => {
    const members = [];
    for (const me of [current, current, released, current, released]) {
      const [room, heard] = [await me.join(`talk ${directLimit}`, { secret, directLimit }), []];
      room.on("message", ({ value }) => void heard.push(value));
      room.on("gap", () => void heard.push("gap"));
      members.push({ room, heard });
      for (const { room } of members) await until(room, events, () => room.members.length === members.length);
      for (const sender of members) {
        await sender.room.broadcast(1);
        for (const other of sender.room.others) await sender.room.send(other, 2);
        await sender.room.broadcast(3);
        for (const { room, heard } of members.filter((member) => member !== sender)) {
          await until(room, events, () => heard.length >= 3);
          assert.deepEqual(heard.splice(0), [1, 2, 3]);
        }
      }
    }
  });

await test("a log with refused appends, snapshots of both, and a deletion", options, async () => {
  const logs = await Promise.all(
    [released, current].map(async (me) => (await me.join("log", { secret })).openLog({ live: true })),
  );
  const write = async () => {
    for (const [i, log] of logs.entries()) {
      await log.append(`${i}a`);
      await assert.rejects(log.append("x".repeat(70_000)), { reason: "log-full" });
      await log.append(`${i}b`);
    }
  };
  const expect = async (values, after) => {
    for (const log of logs) assert.deepEqual((await read(log, after)).values, values);
  };
  const round = ["0a", "0b", "1a", "1b"];
  await write();
  await expect(round);
  for (const log of [...logs, ...logs]) {
    const { position } = await read(log);
    await write();
    await expect(round, position);
    assert.equal(await log.snapshot(position, "snapshot"), true);
    await expect(["snapshot", ...round]);
  }
  await logs[0].delete();
  await write();
  await expect(round);
});

await Promise.all([released.close(), current.close()]);
