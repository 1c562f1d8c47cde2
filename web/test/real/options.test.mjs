// No call ignores an option that it does not know.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import { Doc } from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { escapeName, escapePattern, receiveFile } from "../../dist/hyroute-node.js";
import { fileStore, saveFile } from "../../dist/node-node.js";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();
const ignore = () => {};

test("an unknown option is a bad option, and is named", async (t) => {
  const me = await node.join(t, { warning: ignore });
  const [messages, streams, jobs] = [collect(), collect(), collect()];
  me.on("message", messages.add);
  me.on("stream", streams.add);
  await me.send(me.address, 1);
  me.sendStream(me.address, new Blob(["x"])).catch(ignore);
  const [queue, topic] = [me.queue("jobs"), me.topic("news")];
  const consumer = await queue.consume(jobs.add);
  await queue.send(1, { replyTo: await (await me.temporaryQueue()).address() });
  const [[message], [stream], [job]] = await Promise.all([messages, streams, jobs]);
  const room = await me.join("lobby");
  const guest = await (await node.join(t)).join("lobby");
  await until(room, "change", () => room.others.length === 1);
  const log = await room.openLog();
  const endpoint = me.register("other");

  const calls = [
    (o) => node.join(t, o),
    (o) => node.join(t, { iceServers: [{ urls: "stun:localhost", ...o }] }),
    (o) => me.register("third", ignore, o),
    (o) => me.on("message", ignore, o),
    (o) => me.on("status", ignore, o),
    (o) => me.send(me.address, 1, o),
    (o) => me.request(me.address, 1, o),
    (o) => me.explain(me.address, o),
    (o) => me.sendStream(me.address, new Blob([]), o),
    (o) => me.join("other", o),
    (o) => me.queue("jobs", o),
    (o) => me.topic("news", o),
    (o) => me.drain(o),
    (o) => endpoint.listen(ignore, o),
    (o) => endpoint.send(me.address, 1, o),
    (o) => endpoint.request(me.address, 1, o),
    (o) => message.reply(1, o),
    (o) => stream.accept(o),
    (o) => stream.blob(o),
    (o) => stream.pipeTo(new WritableStream(), o),
    (o) => receiveFile(stream, o),
    (o) => saveFile(stream, "never-written", o),
    (o) => queue.send(1, o),
    (o) => queue.request(1, o),
    (o) => queue.consume(ignore, o),
    (o) => queue.browse(o).next(),
    (o) => job.reply(1, o),
    (o) => consumer.close(o),
    (o) => topic.publish(1, o),
    (o) => topic.subscribe(ignore, o),
    (o) => room.broadcast(1, o),
    (o) => room.send(guest.self, 1, o),
    (o) => room.openLog(o),
    (o) => log.read(o),
    (o) => log.delete(o),
    (o) => new HyrouteProvider(me, "plan", new Doc(), o),
    (o) => fileStore("never-made", o),
    (o) => escapeName("a", o),
    (o) => escapePattern("a", o),
  ];
  for (const call of calls) {
    for (const name of ["secrets", "toString"]) {
      const expected = { code: "bad-option", message: new RegExp(`unknown option "${name}"`) };
      await assert.rejects(async () => call({ [name]: undefined }), expected, String(call));
    }
  }
  await assert.rejects(me.request(me.address, 1, 5000), { code: "bad-option", message: /must be an object/ });
  assert.deepEqual(["a.b"].map(escapeName), ["a\\.b"]);
});

test("a delivered message serves as the options of a send", async (t) => {
  const me = await node.join(t, { seed: crypto.getRandomValues(new Uint8Array(32)) });
  const got = collect(3);
  await me.queue("from").consume(got.add);
  await me.topic("source").subscribe(got.add);
  await me.topic("source").subscribe(got.add, { durable: "copy" });
  const options = { headers: { a: "b" }, ttl: 60_000, priority: 5, group: "g", messageId: "m", timestamp: 1 };
  await Promise.all([me.queue("from").send(1, options), me.topic("source").publish(1, options)]);
  for (const message of await got) await me.queue("to").send(message.value, { ...message });
  const copies = [];
  for await (const { headers } of me.queue("to").browse()) copies.push(headers.a);
  assert.deepEqual(copies, ["b", "b", "b"]);
});
