// The `store` option, with the file store and a real node.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { fileStore } from "../../dist/node-node.js";
import { collect, open, sharedNode } from "./clients.mjs";

const node = sharedNode();
const patient = { deadline: 300_000 };
const scratch = mkdtempSync(join(tmpdir(), "hyroute-store-"));
after(() => rmSync(scratch, { recursive: true }));
const newDirectory = () => mkdtempSync(join(scratch, "store-"));
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

function receive(me, count) {
  const values = collect(count);
  me.on("message", ({ value }) => values.add(value));
  return values;
}

/** @returns {import("../../dist/types/index.js").Store} */
function memoryStore(records = new Map()) {
  return {
    get: (key) => records.get(key),
    write(changes) {
      for (const [key, value] of changes) value ? records.set(key, value) : records.delete(key);
    },
  };
}

test("only the interrupted message runs again after a kill, even with a newer core", async (t) => {
  const me = await node.join(t);
  const [directory, passedOn] = [newDirectory(), receive(me, 100)];
  const sent = Promise.all(range(1, 1000).map((value) => me.send("hyperty://localhost/stored", value, patient)));
  let first = 1;
  for (const dieAt of [155, 156, 420, 701, undefined]) {
    const options = JSON.stringify({ url: node.url, directory, to: me.address, dieAt, releasedCore: first === 1 });
    const child = spawn(process.execPath, [here("store-child.mjs"), options], { stdio: ["ignore", "pipe", "inherit"] });
    const ended = Promise.all([text(child.stdout), once(child, "close")]);
    if (!dieAt) await Promise.all([sent, passedOn]).finally(() => child.kill());
    assert.deepEqual((await ended)[0].trim().split("\n").map(Number), range(first, dieAt ?? 1000));
    first = dieAt;
  }
  assert.deepEqual(
    await passedOn,
    range(1, 100).map((value) => 10 * value),
  );
});

test("close leaves pending messages to the next run, in both directions", async (t) => {
  const store = fileStore(newDirectory(), { sync: true });
  const [first, peer] = [await node.join(t, { store }), await node.join(t)];
  const marker = first.register(`${first.address}/marker`, () => {});
  const incoming = peer.send(first.address, "in", patient);
  await peer.send(marker.address, "the other one has arrived");
  const outgoing = first.send("hyperty://localhost/later", new Set([1]), patient);
  await Promise.all([first.close(), assert.rejects(outgoing, { code: "closed", maybe: true })]);

  const second = await node.join(t, { store });
  assert.deepEqual(
    second.restored.map(({ value }) => value),
    [new Set([1])],
  );
  assert.deepEqual(await receive(second), ["in"]);
  assert.deepEqual(await receive(await node.join(t, { name: "later" })), [new Set([1])]);
  await Promise.all([incoming, second.restored[0].outcome]);
});

test("a message survives many restarts without a node", async (t) => {
  const store = memoryStore();
  const [first, peer] = [await node.join(t, { store }), await node.join(t)];
  const received = receive(peer, 2);
  await first.send(peer.address, 1);
  await first.close();
  class Unreachable {
    constructor() {
      queueMicrotask(() => this.onerror());
    }
    close() {}
  }
  for (let run = 0; run < 12; run++) {
    const me = await open(t, node.url, { store, WebSocket: Unreachable });
    if (run === 0) me.send(peer.address, 2, patient).catch(() => {});
    await me.close();
  }
  await (await node.join(t, { store })).restored[0].outcome;
  assert.deepEqual(await received, [1, 2]);
});

test("every pending queue send is stored", async (t) => {
  const store = memoryStore();
  const offline = await open(t, "ws://localhost:1/ws", { store, domain: "localhost" });
  const jobs = Array.from({ length: 300 }, (_, number) => `${number} `.repeat(20));
  for (const job of jobs)
    offline
      .queue("stored-jobs")
      .send(job, { deadline: 300_000 })
      .catch(() => {});
  await offline.close();
  const got = collect(jobs.length);
  await (await node.join(t)).queue("stored-jobs").consume(({ value }) => got.add(value));
  assert.equal((await open(t, node.url, { store })).restored.length, jobs.length);
  assert.deepEqual(await got, jobs);
});

test("nothing leaves when a write fails", async (t) => {
  const records = new Map();
  const store = memoryStore(records);
  const [me, peer] = [await node.join(t, { store }), await node.join(t)];
  const received = receive(peer, 2);
  await me.send(peer.address, "stored");
  store.write = () => assert.fail("disk full");
  await assert.rejects(me.send(peer.address, "not stored"), { code: "store", message: /disk full/ });
  await me.close();
  const next = await node.join(t, { store: memoryStore(records) });
  await next.send(peer.address, "next");
  assert.deepEqual(await received, ["stored", "next"]);
  await next.close();
  assert.deepEqual([...records.keys()], ["key", "state"]);
});

test("a store with transactions keeps few messages in its state, and restores any mix", async (t) => {
  const records = new Map();
  const store = { ...memoryStore(records), begin() {} };
  const values = [];
  const batchCounts = [];
  for (const size of [10, 30_000, 40_000, 20, 100_000, 30]) {
    const me = await node.join(t, { store });
    assert.deepEqual(
      me.restored.map(({ value }) => value),
      values,
    );
    values.push("x".repeat(size));
    me.send("hyperty://localhost/mixed", values.at(-1), patient).catch(() => {});
    await me.close();
    batchCounts.push([...records.keys()].filter((key) => key.startsWith("messages/")).length);
  }
  assert.deepEqual(batchCounts, [0, 0, 0, 2, 4, 4]);
  await node.join(t, { store });
  assert.deepEqual(await receive(await node.join(t, { name: "mixed" }), values.length), values);
});

test("a store of format 1 opens with its messages", async (t) => {
  const directory = newDirectory();
  writeFileSync(join(directory, "records"), readFileSync(here("testdata/records-1.base64"), "ascii"), "base64");
  await node.join(t, { store: fileStore(directory), seed: new Uint8Array(32).fill(1) });
  assert.deepEqual(await receive(await node.join(t, { name: "archive" }), 3), ["text", { n: 1 }, Uint8Array.of(2)]);
});

test("a store that cannot be used is refused with the cause, and kept", async (t) => {
  const directory = newDirectory();
  const path = join(directory, "records");
  const reopen = (options) => open(t, node.url, { store: fileStore(directory), ...options });
  const me = await reopen();
  await assert.rejects(reopen(), { code: "store", message: /another runtime uses/ });
  await me.close();
  await assert.rejects(reopen({ seed: new Uint8Array(32) }), { code: "store", message: /needs the key of/ });
  for (const options of [{ store: directory }, { keep: true }, { direct: true }]) {
    await assert.rejects(reopen(options), { code: "bad-option" });
  }
  await (await reopen()).close(); // adds an entry, because damage to the last one counts as a torn write
  const whole = readFileSync(path);
  const damaged = Buffer.from(whole).fill(0xff, 40, 41);
  writeFileSync(path, damaged);
  await assert.rejects(reopen(), { code: "store", message: /damaged at byte 18/ });
  assert.deepEqual(readFileSync(path), damaged);
  writeFileSync(path, whole.subarray(0, -5));
  const warnings = [];
  const warning = ({ code, text }) => warnings.push([code, /has lost its last \d+ bytes/.test(text)]);
  await (await reopen({ warning })).close();
  assert.equal((await reopen({ warning })).url, me.url);
  assert.deepEqual(warnings, [["session-not-kept", true]]);

  const records = new Map();
  await (await reopen({ store: memoryStore(records) })).close();
  records.set("state", records.get("state").with(-1, ~records.get("state").at(-1)));
  await assert.rejects(reopen({ store: memoryStore(records) }), { code: "store", message: /snapshot: damaged/ });
  records.set("state", Buffer.from('{"format":4}\n'));
  await assert.rejects(reopen({ store: memoryStore(records) }), { code: "store", message: /format 4/ });
});

test("the file does not grow with the number of writes", async () => {
  const directory = newDirectory();
  const store = fileStore(directory);
  await store.open();
  store.write(new Map([["old", Uint8Array.of(1)]]));
  for (let i = 1; i <= 20; i++) store.write(new Map([["new", new Uint8Array(2 ** 20).fill(i)]]));
  store.close();
  await store.open();
  assert.deepEqual([store.get("old")[0], store.get("new")[0]], [1, 20]);
  assert.ok(statSync(join(directory, "records")).size < 10 * 2 ** 20);
  store.close();
});
