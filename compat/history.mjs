// A released JavaScript client writes and reads logs in which a current one pages and erases.
// Usage: node history.mjs RELEASE_DIST NODE_URL write|check. `write` is for the released node, and `check` for the
// current one on the same data folder.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

/** @typedef {import("hyroute").RoomLog} RoomLog */

const [release, url, step] = process.argv.slice(2);
const packages = [pathToFileURL(`${release}/hyroute.js`), "../web/dist/hyroute.js"];
const [released, current] = await Promise.all(
  packages.map(async (path) => (await import(path)).connect(url, { warning() {} })),
);
const options = { timeout: 60_000 };
const lines = ["a", "b", "c", "d", "e", "f"];

/** @param {RoomLog} log @param {import("hyroute").RoomLogReadOptions} [range] */
async function read(log, range) {
  const items = [];
  for await (const item of log.read({ ...range, follow: false })) items.push(item);
  return items;
}

/** @param {import("hyroute").RoomLogItem[]} items */
const shown = (items) => items.map(({ type, value }) => value ?? type).join(" ");

/** @param {RoomLog} old @param {RoomLog} log */
async function write(old, log) {
  await Promise.all(lines.map((line) => old.append(line)));
  if (old.erase) return assert.equal(shown(await read(log, { last: 2 })), "e f current"); // from 0.6.0
  await assert.rejects(read(log, { last: 2 }), { reason: "unsupported" });
  await assert.rejects(log.erase((await read(log))[0].id), { reason: "unsupported" });
}

/** @param {RoomLog} old @param {RoomLog} log @param {boolean} sealed */
async function check(old, log, sealed) {
  const all = await read(log);
  const last = await read(log, { last: 2 });
  assert.equal(shown(last), "e f current");
  assert.deepEqual([last[0].id, last[0].time], [all[4].id, all[4].time]);
  assert.ok(Math.abs(Date.now() - last[0].time) < 600_000);
  assert.equal(shown(await read(log, { last: 3, before: last[0] })), "b c d");

  const follower = old.read()[Symbol.asyncIterator]();
  for (const _ of all) await follower.next();
  for (const i of [0, 2, 5]) assert.equal(await log.erase(all[i].id), true);
  await log.append("g");
  assert.equal(shown(await read(log, { after: all.at(-1).position })), "erased erased erased g current");
  const { value: next } = await follower.next();
  await follower.return();
  const items = await read(old);
  if (old.erase) return assert.deepEqual([next.type, shown(items)], ["erased", "b d e g current"]);
  if (sealed) return assert.match(shown(items), /^(gap )+b (gap )+d e (gap )+g current$/);
  assert.deepEqual([next.value, shown(items)], ["g", "b d e g current"]);
  for (const reader of [old, log])
    assert.match(shown(await read(reader, { after: items[1].position })), /^e (erased )*g current$/);
  assert.equal(await old.snapshot(items[2].position, "bde"), true);
  assert.equal(shown(await read(old)), "bde g current");
}

for (const secret of [undefined, "a secret that only these tests use"])
  await test(`${step}, ${secret ? "with" : "without"} a secret`, options, async () => {
    const open = async (me) => (await me.join(`history ${!!secret}`, { secret })).openLog();
    const logs = [await open(released), await open(current)];
    await (step === "write" ? write(...logs) : check(...logs, !!secret));
  });

await Promise.all([released.close(), current.close()]);
