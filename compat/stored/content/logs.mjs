// The logs of rooms, and the positions that their readers have saved.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Version } from "../build.mjs";
import { newFolder } from "../fixture.mjs";
import { poll, tokenOf } from "./site.mjs";

/** @typedef {import("hyroute").RoomLog} RoomLog */
/** @typedef {import("./index.mjs").Part} Part */

const secret = "a secret that only these tests use";
const lines = ["a", "b", "c", "d", "e", "f"];

/** @type {(me: import("hyroute").Runtime, room: string, secret?: string) => Promise<RoomLog>} */
const openLog = async (me, room, secret) => (await me.join(room, { secret })).openLog({ live: true });

/** @param {RoomLog} log @param {import("hyroute").RoomLogReadOptions} [range] */
async function read(log, range) {
  const items = [];
  for await (const item of log.read({ ...range, follow: false })) items.push(item);
  return items;
}

/** @type {(log: RoomLog, range?: import("hyroute").RoomLogReadOptions) => Promise<string>} */
const shown = async (log, range) => (await read(log, range)).map(({ type, value }) => value ?? type).join(" ");

/** Is `shown` for the Go client, which has its own code for sealed items. @param {import("./site.mjs").Site} site */
async function shownInGo({ build, node }, room) {
  const file = join(newFolder(), "secret");
  writeFileSync(file, secret, { mode: 0o600 });
  const flags = ["--node", node.url, "--token", tokenOf("reader"), "--secret-file", file, "--relay-only"];
  const { stdout } = await promisify(execFile)(build.command, ["rooms", "read-log", room, ...flags]);
  const items = stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  return items
    .filter(({ type }) => type !== "current")
    .map(({ type, value, text }) => value ?? text ?? type)
    .join(" ");
}

/** @param {RoomLog} log @param {unknown[]} values */
async function appendAll(log, values) {
  for (const value of values) await log.append(value);
}

/** A log with a snapshot, and one that is paged, extended and erased from. @returns {Part} */
function logsWith(name, secret) {
  return {
    since: "0.3.0",
    async write(site) {
      const me = await site.connect("writer");
      const [log, compacted] = [await openLog(me, name, secret), await openLog(me, `${name}.compacted`, secret)];
      for (const each of [log, compacted]) await appendAll(each, lines);
      site.facts[name] = (await read(log))[2].position;
      assert.equal(await compacted.snapshot((await read(compacted))[3].position, "abcd"), true);
    },
    async check(site) {
      const me = await site.connect("writer");
      assert.equal(await shown(await openLog(me, `${name}.compacted`, secret)), "abcd e f current");
      if (secret) assert.equal(await shownInGo(site, `${name}.compacted`), "abcd e f");
      const log = await openLog(me, name, secret);
      assert.equal(await shown(log), "a b c d e f current");
      assert.equal(await shown(log, { after: site.facts[name] }), "d e f current");
      const last = await read(log, { last: 2 });
      assert.equal(await shown(log, { last: 3, before: last[0] }), "b c d");
      assert.equal(last[0].user, "writer");
      assert.ok(Math.abs(site.facts.recordedAt - last[0].time) < 600_000);
      await log.append("g");
      assert.equal(await log.erase(last[0].id), true);
      assert.equal(await shown(log), "a b c d f g current");
      if (secret)
        await assert.rejects(openLog(await site.connect("stranger"), `${name}.compacted`, `another ${secret}`));
    },
  };
}

export const plainLog = logsWith("plain");
export const secretLog = logsWith("secret", secret);

/** A refused entry leaves a hole in its writer's numbers, which is no gap. @type {Part} */
export const secretLogWithHole = {
  since: "0.3.0",
  async write(site) {
    const log = await openLog(await site.connect("writer"), "small", secret);
    await log.append("a");
    await assert.rejects(log.append("x".repeat(100_000)));
    await log.append("b");
  },
  async check(site) {
    const log = await openLog(await site.connect("reader"), "small", secret);
    assert.equal(await shown(log), "a b current");
    assert.equal(await shown(log, { last: 1, before: (await read(log, { last: 1 }))[0] }), "a");
    assert.equal(await shownInGo(site, "small"), "a b");
  },
};

/** @type {Part} */
export const chargedSnapshot = {
  since: "0.3.0",
  async write(site) {
    const log = await openLog(await site.connect("archivist"), "charged");
    await log.append("a");
    await log.snapshot((await read(log))[0].position, "x".repeat(50_000));
  },
  async check(site) {
    const { usage } = (await site.api("GET usage")).body;
    assert.ok(usage.find(({ user }) => user === "archivist")?.bytes >= 50_000, JSON.stringify(usage));
  },
};

/** @type {Part} */
export const deletedLog = {
  since: "0.4.0",
  async write(site) {
    const log = await openLog(await site.connect("writer"), "deleted");
    await log.append("a");
    await log.delete({ permanent: true });
  },
  async check(site) {
    const append = async () => (await openLog(await site.connect("writer"), "deleted")).append("b");
    await assert.rejects(append, { reason: "log-deleted" });
  },
};

// They take over a quarter of the memory of a node that `offloads`.
const closedLogs = 60;
const closedEntries = (i) => [`${i} `.repeat(7000), `last of ${i}`];

/** @type {Part} */
export const offloadedLogs = {
  since: "0.4.0",
  offloads: true,
  async write(site) {
    for (let i = 0; i < closedLogs; i++) {
      for (const entry of closedEntries(i)) {
        const append = () => site.api(`POST logs/closed.${i}`, { body: JSON.stringify(entry) });
        await poll(async () => (await append()).status === 200);
      }
    }
  },
  async check(site) {
    const entriesOf = async (i) => (await site.api(`GET logs/closed.${i}`)).body.items.map(({ value }) => value);
    for (let i = 0; i < closedLogs; i++) assert.deepEqual(await entriesOf(i), closedEntries(i));
    await site.api("POST logs/closed.0", { body: '"later"' });
    assert.deepEqual(await entriesOf(0), [...closedEntries(0), "later"]);
  },
};

/** @type {Part} */
export const erasedEntries = {
  since: "0.6.0",
  async write(site) {
    const me = await site.connect("writer");
    site.facts.erased = [];
    for (const each of [undefined, secret]) {
      const log = await openLog(me, `erased.${!!each}`, each);
      await appendAll(log, lines);
      const items = await read(log);
      for (const i of [0, 2, 5]) await log.erase(items[i].id);
      await log.append("g");
      site.facts.erased.push(items.at(-1).position);
    }
  },
  async check(site) {
    const me = await site.connect("reader");
    for (const [i, each] of [undefined, secret].entries()) {
      const log = await openLog(me, `erased.${!!each}`, each);
      assert.equal(await shown(log), "b d e g current");
      assert.equal(await shown(log, { after: site.facts.erased[i] }), "erased erased erased g current");
    }
  },
};

/** A reader of 0.5.0 knows nothing of erasures, so the node gave it positions that skip them. @type {Part} */
export const shiftedPosition = {
  since: "0.6.0",
  until: "0.6.0",
  async write(site) {
    const log = await openLog(await site.connect("writer"), "shifted");
    await appendAll(log, lines);
    const items = await read(log);
    for (const i of [0, 2]) await log.erase(items[i].id);
    const old = await openLog(await site.connect("reader", new Version("0.5.0").build()), "shifted");
    site.facts.shifted = (await read(old)).find(({ value }) => value === "d").position;
  },
  async check(site) {
    const log = await openLog(await site.connect("reader"), "shifted");
    assert.equal(await shown(log, { after: site.facts.shifted }), "e f erased erased current");
  },
};

/** A reader of 0.3.0 passed on the marks in a later reader's position without updating them. @type {Part} */
export const positionWithStaleMarks = {
  since: "0.4.0",
  until: "0.4.0",
  async write(site) {
    const [writer, reader] = [await site.connect("writer"), await site.connect("reader", new Version("0.3.0").build())];
    const readToD = async (room) => {
      const [log, old] = [await openLog(writer, room, secret), await openLog(reader, room, secret)];
      await appendAll(log, lines);
      const items = await read(old, { after: (await read(log))[1].position });
      return { old, position: items.find(({ value }) => value === "d").position };
    };
    site.facts.stale = (await readToD("stale")).position;
    const { old, position } = await readToD("stale.compacted");
    assert.equal(await old.snapshot(position, "abcd"), true);
  },
  async check(site) {
    const me = await site.connect("reader");
    assert.equal(await shown(await openLog(me, "stale", secret), { after: site.facts.stale }), "e f current");
    assert.equal(await shown(await openLog(me, "stale.compacted", secret)), "abcd e f current");
    assert.equal(await shownInGo(site, "stale.compacted"), "abcd e f");
  },
};
