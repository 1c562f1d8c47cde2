// A released and a current JavaScript client, logged in with tokens, share a room and exchange streams.
// Usage: node rooms.mjs RELEASE_DIST NODE_URL ALICE_TOKEN BOB_TOKEN
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../internal/testbed/until.mjs";
import { saveFile } from "../web/dist/node.js";

const [release, url, ...tokens] = process.argv.slice(2);
const packages = [pathToFileURL(`${release}/hyroute.js`), "../web/dist/hyroute.js"];
const names = ["alice", "bob"];
const clients = await Promise.all(
  packages.map(async (path, i) => (await import(path)).connect(url, { name: names[i], token: tokens[i] })),
);
await Promise.all(clients.map((me) => me.ready));

const events = ["message", "change"];

for (const [from, to] of [clients, clients.toReversed()]) {
  const name = names[clients.indexOf(from)];

  await test(`${name} talks in a room`, { timeout: 60_000 }, async () => {
    const [mine, theirs] = [await from.join(name, { state: 1 }), await to.join(name)];
    const received = [];
    theirs.on("message", ({ member, value }) => void received.push([member.user, value]));
    await until(mine, events, () => mine.others.length === 1);
    const values = ["text", { id: 1n }, "x".repeat(150_000), ...Array(20).keys()];
    for (const value of values) await mine.broadcast(value);
    await mine.send(mine.others[0], "private");
    await mine.setState(2);
    await until(theirs, events, () => received.length > values.length && theirs.others[0]?.state === 2);
    assert.deepEqual(
      received,
      [...values, "private"].map((value) => [name, value]),
    );
    await mine.leave();
    await until(theirs, events, () => theirs.others.length === 0);
  });

  await test(`${name} sends a stream`, { timeout: 60_000 }, async () => {
    const content = "0123456789".repeat(200_000);
    const received = new Promise((done) => {
      to.on("stream", async (stream) => done([stream.name, stream.metadata, await (await stream.blob()).text()]));
    });
    await from.sendStream(to.address, new File([content], "a.txt"), { metadata: { n: 1 } });
    assert.deepEqual(await received, ["a.txt", { n: 1 }, content]);
  });
}

await test("saveFile takes a released sender's file after a cut", { timeout: 60_000 }, async (t) => {
  const [released, folder] = [clients[0], mkdtempSync(`${tmpdir()}/hyroute-`)];
  const me = await (await import(packages[1])).connect(url, { token: tokens[1] });
  t.after(() => rmSync(folder, { recursive: true }));
  t.after(() => me.close());
  const content = Buffer.alloc(2_000_000, "0123456789");
  const cut = new AbortController();
  const progress = ({ bytes }) => bytes > 1_000_000 && cut.abort();
  const options = [{ progress, signal: cut.signal }, {}];
  const outcomes = [];
  me.on("stream", (stream) =>
    outcomes.push(saveFile(stream, `${folder}/a`, options.shift()).catch(({ code }) => code)),
  );
  await assert.rejects(released.sendStream(me.address, content), { reason: "cancelled" });
  assert.deepEqual([await outcomes[0], readdirSync(folder).length], ["aborted", 1]);
  await released.sendStream(me.address, content);
  assert.ok(readFileSync(`${folder}/a`).equals(content));
  assert.deepEqual(readdirSync(folder), ["a"]);
});

await test("a room with a secret is closed to the others", { timeout: 60_000 }, async () => {
  const [released, me] = clients;
  const options = { secret: "a secret that only these tests use", state: "x".repeat(3000) };
  const [a, b] = [await me.join("private", options), await me.join("private", options)];
  for (const secret of [undefined, "another secret of this test"])
    await assert.rejects(me.join("private", { secret }), { code: "refused", reason: "wrong-secret" });
  await assert.rejects(released.join("private"), { reason: "wrong-secret" });
  const received = [];
  a.on("message", ({ value }) => void received.push(value.length));
  const largest = 2 ** 20;
  await assert.rejects(b.broadcast(new Uint8Array(largest + 1)), { code: "too-big" });
  await Promise.all([b.broadcast(new Uint8Array(largest)), b.leave()]);
  await until(a, events, () => received.length > 0 && a.others.length === 0);
  assert.deepEqual(received, [largest]);
});

await Promise.all(clients.map((me) => me.close()));
