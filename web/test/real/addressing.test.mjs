// Publish addresses, the registry, policies and named queues, as an application uses them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode();
const onlyAnn = {
  message: {
    rules: [{ condition: ["not", { attribute: "user", operator: "equals", params: "ann" }], decision: false }],
  },
};
const blocked = { code: "refused", message: /policy/ };

test("the paths status, changes and children of a name are its owner's alone", async (t) => {
  const warning = ({ text }) => assert.fail(text);
  const owner = await node.join(t, { name: "files", warning });
  const [other, spy] = [await node.join(t, { warning }), await node.join(t, { warning() {} })];
  await owner.register("files/*", (message) => message.reply(message.encrypted)).ready;
  for (const path of ["status", "changes", "children", "children/a.jpg"]) {
    const address = `${owner.address}/${path}`;
    await assert.rejects(spy.register(address, () => assert.fail("overheard")).ready, { code: "name-taken" });
    assert.equal((await other.request(address, 1)).value, true);
  }
  await assert.rejects(other.send(`${owner.address}/registration`, 1), { code: "unsupported-address" });
});

test("a data object's publish address refuses unanswerable requests, and is not encrypted", async (t) => {
  const [owner, other] = [await node.join(t), await node.join(t)];
  const status = "comm://localhost/board/status";
  await owner.register("comm://localhost/board").ready;
  await owner.register(status, (message) => message.reply(message.encrypted)).ready;
  await assert.rejects(other.request(status, 1), { code: "unsupported-address", message: /publish address/ });
  assert.equal((await other.request(status, 1, { type: "read" })).value, false);
  assert.equal((await owner.request(status, 1)).value, false);
});

test("the registry can be read, and its notices outlast a lookup of the same name", async (t) => {
  const me = await node.join(t);
  const resource = "hyperty://localhost/printer";
  const notices = collect(2);
  await me.register(`${resource}/registration`, ({ value }) => notices.add(value)).ready;
  const sent = me.send(resource, 1);
  await assert.rejects(me.request("global://registry", { resource }, { type: "read" }), { code: "not-found" });
  const printer = await node.join(t, { name: "printer" });
  printer.on("message", () => {});
  await sent;
  for (const to of ["domain://registry.localhost", "global://registry"])
    assert.equal((await me.request(to, { resource }, { type: "read" })).value.runtime, printer.url);
  await printer.close();
  assert.deepEqual(await notices, ["live", "disconnected"]);
});

test("explain waits for the first connection", async (t) => {
  const scanner = await node.join(t, { name: "scanner" });
  const me = await open(t, node.url);
  assert.equal((await me.explain(scanner.address)).peer, scanner.url);
});

test("the manual's first policy allows queues, rooms and logs, and keeps strangers out", async (t) => {
  const page = readFileSync(new URL("../../../docs/policy.md", import.meta.url), "utf8");
  const me = await node.join(t, { policy: JSON.parse(/```json(.*?)```/s.exec(page)[1]) });
  const jobs = collect();
  await me.queue("allowed").consume(jobs.add);
  await me.queue("allowed").send(1);
  await jobs;
  const room = await me.join("allowed");
  const log = await room.openLog();
  await log.append(1);
  const stranger = await node.join(t);
  await assert.rejects(stranger.send(me.address, 1), blocked);
});

test("a call whose response the policy blocks says so", async (t) => {
  const me = await node.join(t, { warning: () => {} });
  const room = await me.join("earlier");
  const log = await room.openLog();
  await log.append(1);
  await me.setPolicy(onlyAnn);
  const stranger = await node.join(t, { warning: () => {} });
  stranger.on("message", (message) => void message.reply(1));
  stranger.on("stream", () => {});
  await assert.rejects(me.request(stranger.address, 1), { ...blocked, maybe: true });
  await assert.rejects(me.request("global://registry", { resource: me.address }, { type: "read" }), blocked);
  await assert.rejects(me.sendStream(stranger.address, new Uint8Array(1)), blocked);
  await assert.rejects(
    me.queue("blocked").consume(() => {}),
    blocked,
  );
  await assert.rejects(me.queue("blocked").send(1), { ...blocked, maybe: true });
  await assert.rejects(
    me.topic("blocked").subscribe(() => {}),
    blocked,
  );
  await assert.rejects(me.join("blocked"), blocked);
  await assert.rejects(log.append(2), { ...blocked, maybe: true });

  // The consumer that failed must not keep the job.
  const jobs = collect();
  await stranger.queue("blocked").consume(jobs.add);
  await jobs;
});

test("a consumer whose jobs a later policy blocks causes a warning", async (t) => {
  const warnings = collect();
  const me = await node.join(t, { warning: warnings.add });
  await me.queue("later").consume(() => {});
  await me.setPolicy(onlyAnn);
  await (await node.join(t)).queue("later").send(1);
  assert.match((await warnings)[0].text, /policy/);
});

test("a room that a later policy blocks warns, and goes on when that is lifted", async (t) => {
  const warnings = collect();
  const me = await node.join(t, { warning: warnings.add });
  const room = await me.join("later");
  await me.setPolicy(onlyAnn);
  const saved = room.setState(1);
  assert.match((await warnings)[0].text, /policy/);
  await me.setPolicy();
  await saved;
});

test("a topic's named queue can be consumed as a queue", async (t) => {
  const me = await node.join(t);
  await (await me.topic("news::audit").subscribe(() => {})).close();
  await me.topic("news").publish("item");
  const items = collect();
  await me.queue("news::audit").consume(({ value }) => items.add(value));
  assert.deepEqual(await items, ["item"]);
});

test("a name stands for the own domain, also while that is a wrong guess", async (t) => {
  const port = await freePort();
  const me = await open(t, `ws://localhost:${port}/ws`);
  const file = new Blob(["contents"]);
  const calls = Promise.all([me.request("bob", 1), me.send("bob", 2), me.sendStream("bob", file)]);
  const late = await startNode(port, "example.org");
  t.after(() => late.stop());
  const bob = await open(t, late.url, { name: "bob" });
  const streamed = collect();
  bob.on("message", (message) => message.wantsReply && message.reply(message.to));
  bob.on("stream", async (stream) => streamed.add(await (await stream.blob()).text()));
  assert.equal((await calls)[0].value, "hyperty://example.org/bob");
  assert.deepEqual(await streamed, ["contents"]);
  assert.equal((await me.explain("bob")).peer, bob.url);
  for (const to of ["", "a b", "hyperty:/example.org/bob"])
    await assert.rejects(me.send(to, 1), { code: "bad-address" });
});
