// The logs of rooms, against a real node that is killed.
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { open } from "./clients.mjs";
import { durableNode } from "./durable-node.mjs";

async function enter(t, node, joinOptions = {}, logOptions = {}) {
  const room = await (await open(t, node.url)).join("notes", joinOptions);
  return { room, log: await room.openLog(logOptions) };
}

async function readAll(log, after) {
  const items = [];
  for await (const item of log.read({ after, follow: false })) items.push(item);
  return items;
}

/** Reads each writer's numbers, which must come once and in order, until it has so many in all. */
async function count(log, total, from = { counts: {}, position: undefined }) {
  let { counts } = structuredClone(from);
  for await (const { type, value, position } of log.read({ after: from.position })) {
    assert.notEqual(type, "gap");
    if (type === "snapshot") counts = value;
    if (type === "entry") {
      assert.equal(value.number, counts[value.writer] ?? 0);
      counts[value.writer] = value.number + 1;
    }
    if (Object.values(counts).reduce((sum, n) => sum + n, 0) >= total) return { counts, position };
  }
  assert.fail("the reader has ended");
}

for (const joinOptions of [{ directLimit: 0 }, { directLimit: 16, secret: randomUUID() }])
  test(`directLimit ${joinOptions.directLimit}: entries come once and in order across kills`, async (t) => {
    const node = await durableNode(t);
    const members = [
      await enter(t, node, joinOptions, { live: true }),
      await enter(t, node, joinOptions, { live: true }),
    ];
    const [total, appends] = [2 * 2 * 400, []];
    const write = (n) => {
      for (let i = 0; i < n; i++) {
        const number = appends.length / 2;
        for (const [writer, { log }] of members.entries()) appends.push(log.append({ writer, number }));
      }
    };
    const follower = count(members[0].log, total);
    let state;
    for (let round = 0; round < 2; round++) {
      write(200);
      state = await count(members[1].log, appends.length, state);
      const snapshot = members[1].log.snapshot(state.position, state.counts);
      write(100);
      await new Promise(setImmediate);
      await node.stop("SIGKILL");
      write(100);
      await node.start();
      await Promise.all([snapshot, ...appends]);
    }
    assert.deepEqual((await follower).counts, { 0: 800, 1: 800 });
    await Promise.all(members.map(({ room }) => room.leave()));
    await node.stop("SIGKILL");
    await node.start();
    assert.deepEqual((await count((await enter(t, node, joinOptions)).log, total)).counts, { 0: 800, 1: 800 });
  });

test("a reader gets an entry that is not stored only if it has asked for live ones", async (t) => {
  const node = await durableNode(t);
  for (const options of [{}, { live: true }]) {
    const { log } = await enter(t, node, { directLimit: 16 }, options);
    await log.append("first");
    const stored = [];
    for await (const item of log.read()) {
      if (item.type === "current") void log.append("last");
      if (item.value === "last" && item.own) stored.push(item.stored);
      if (stored.length > 0) break;
    }
    assert.deepEqual(stored, [!options.live]);
  }
});

test("values keep their form, a snapshot may be large, and leaving stores what is pending", async (t) => {
  const node = await durableNode(t);
  const { room, log } = await enter(t, node, {}, { live: false });
  assert.deepEqual({ id: log.info.id, durable: log.info.durable }, { id: 0, durable: true });
  await assert.rejects(room.openLog(), { code: "bad-option" });
  await assert.rejects(log.append(new Uint8Array((8 << 20) + 1)), { code: "too-big" });
  assert.throws(() => log.read({ after: "12" }), { code: "bad-option" });
  await log.append(new Uint8Array(8 << 20));
  const state = new Uint8Array(randomBytes(3_000_000));
  const { position } = (await readAll(log)).at(-1);
  assert.equal(await log.snapshot(position, state), true);
  assert.equal(await log.snapshot(position, "too late"), false);
  const values = [{ nested: Uint8Array.of(3) }, "text", { json: [1] }, Uint8Array.of(1, 2), ""];
  for (const value of values) void log.append(value);
  await room.leave();
  await assert.rejects(log.append(1), { code: "closed" });
  await assert.rejects(readAll(log), { code: "closed" });

  const other = (await enter(t, node)).log;
  const items = await readAll(other);
  assert.equal(items.pop().type, "current");
  assert.equal(Buffer.compare(items.shift().value, state), 0);
  assert.deepEqual(
    items.map(({ value }) => value),
    values,
  );
  await other.delete();
  await assert.rejects(readAll(other, position), { code: "refused", reason: "log-lost" });
});

/** Stores one entry, and begins to upload a large snapshot of it. The link is slow until `hurry` is called. */
async function beginSnapshot(t, terms) {
  const node = await durableNode(t);
  const router = await startRouter(t, new URL(node.url).port);
  router.uplink.rate = 90_000;
  const { log } = await enter(t, { url: `ws://${router.address}/ws` }, {}, { live: false });
  const id = await log.append("first");
  const { position } = (await readAll(log)).at(-1);
  const replaced = log.snapshotWith(position, randomBytes(900_000), terms);
  await new Promise(setImmediate);
  const hurry = () => Object.assign(router.uplink, { rate: Infinity });
  return { log, id, replaced, hurry };
}

for (const terms of [{}, { rewrite: true }])
  test(`appends do not wait for a ${terms.rewrite ? "rewrite" : "snapshot"}`, async (t) => {
    const { log, replaced, hurry } = await beginSnapshot(t, terms);
    // The large one needs an upload lane too.
    const sizes = [10, 20_000, 10];
    for (const size of sizes) {
      await log.append(randomBytes(size));
      assert.equal(log.info.snapshotBytes, 0, `an append of ${size} bytes was stored after the snapshot`);
    }
    hurry();
    assert.equal(await replaced, true);
    const lengths = (await readAll(log)).map(({ value }) => value?.length);
    assert.deepEqual(lengths, [900_000, ...sizes, undefined]);
  });

test("an erasure does not overtake a snapshot, which may contain its entry", async (t) => {
  const { log, id, replaced, hurry } = await beginSnapshot(t, {});
  const refused = assert.rejects(log.erase(id), { reason: "not-erasable" });
  await log.append("later");
  hurry();
  await refused;
  assert.equal(await replaced, true);
});

test("a change of the secret does not overtake an append, which has the old one", async (t) => {
  const node = await durableNode(t);
  const { log } = await enter(t, node, { secret: randomUUID() }, { live: false });
  await log.append("first");
  const { position } = (await readAll(log)).at(-1);
  const appended = log.append(randomBytes(900_000));
  const replaced = log.snapshotWith(position, "state", { rewrite: true, secret: randomUUID() });
  await appended;
  assert.equal(await replaced, false);
});
