import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { collect, open } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const numbers = (length) => Array.from({ length }, (_, n) => n);

async function clientsOf(t, config, count) {
  const folder = await mkdtemp(join(tmpdir(), "hyroute-busy-"));
  t.after(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "node.yaml"), config);
  const node = await startNode(await freePort(), "localhost", ["--config", join(folder, "node.yaml")]);
  t.after(() => node.stop());
  return Promise.all(numbers(count).map(() => open(t, node.url)));
}

test("pipelined sends wait at a full queue in their order, and hold up no other queue", async (t) => {
  const [me, worker] = await clientsOf(t, "addressSettings: [{match: small, maxMessages: 3}]", 2);
  const sent = Promise.all(numbers(200).map((n) => me.queue("small").send({ n, text: "x".repeat((n % 7) * 500) })));
  await me.queue("other").send("passes");
  const got = collect(200);
  await worker.queue("small").consume(({ value }) => got.add(value.n));
  await sent;
  assert.deepEqual(await got, numbers(200));
});

test("pipelined publishes keep their order at a rate limit, also between topics", async (t) => {
  const [me, reader] = await clientsOf(t, "limits: {perConnection: {messagesPerSecond: 200}}", 2);
  const got = collect(400);
  await reader.topic("readings.*").subscribe(({ value }) => got.add(value));
  await Promise.all(numbers(400).map((n) => me.topic(`readings.${n % 3}`).publish(n)));
  assert.deepEqual(await got, numbers(400));
});

test("answers wait for room in their caller's temporary queue, and for their worker's rate limit", async (t) => {
  const config = "addressSettings: [{match: '#', maxMessages: 2}]\nlimits: {perConnection: {bytesPerSecond: 100KiB}}";
  const [me, worker] = await clientsOf(t, config, 2);
  await worker.queue("ask").consume((message) => message.reply(`${message.value}`.padEnd(message.value * 40)));
  const answers = await Promise.all(numbers(100).map((n) => me.queue("ask").request(n)));
  assert.deepEqual(
    answers.map(({ value }) => Number(value)),
    numbers(100),
  );
});
