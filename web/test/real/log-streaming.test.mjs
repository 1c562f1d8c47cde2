// Streaming through a room's log, from the library and over HTTP, against a real node.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";
import { durableNode } from "./durable-node.mjs";

const openLog = async (me, name) => (await me.join(name)).openLog({ live: false });

async function* entriesOf(log, options) {
  for await (const item of log.read(options)) if (item.type === "entry") yield item;
}

test("the program in docs/streaming-an-answer.md", async (t) => {
  const node = await durableNode(t);
  const [source] = examples("streaming-an-answer.md", "js", new URL(node.url).port);
  const program = source.replace('"hyroute"', JSON.stringify(import.meta.resolve("hyroute")));
  const print = t.mock.method(console, "log", () => {});
  const { produce, watch } = await import(`data:text/javascript,${encodeURIComponent(program)}`);
  const printed = print.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(printed, ["Hello", "Hello, world", "done"]);

  const [backend, page] = [await open(t, node.url), await open(t, node.url)];
  const conversation = await openLog(backend, "conversation");
  const entries = entriesOf(await openLog(page, "conversation"));
  const next = async () => (await entries.next()).value.value;
  async function* endless() {
    for (;;) yield await sleep(20, "x");
  }
  const produced = produce(backend, conversation, endless());
  const room = await page.join((await next()).answer);
  let shown;
  const end = await watch(room, (text) => {
    shown = text;
    if (text === "xxx") void room.broadcast("cancel");
  });
  await produced;
  assert.deepEqual([end, await next()], ["cancelled", { answer: room.name, text: shown, end }]);

  async function* dying() {
    yield "half";
    await sleep(200);
    throw new Error("the model has failed");
  }
  const failed = assert.rejects(produce(backend, conversation, dying()), /has failed/);
  const show = t.mock.fn();
  assert.equal(await watch(await page.join((await next()).answer), show), "interrupted");
  assert.deepEqual(show.mock.calls[0].arguments, ["half"]);
  await failed;
});

test("six HTTP connections append in order and once, through retries and a kill", async (t) => {
  const node = await durableNode(t, ["--api"]);
  const url = `http://${new URL(node.url).host}/api/v1/logs/answer`;
  const numbers = Array.from({ length: 1000 }, (_, i) => i + 1);
  let failures = 0;
  async function call(query, options) {
    for (;;) {
      const answer = await fetch(`${url}?${query}`, options)
        .then((response) => response.json())
        .catch(() => ({}));
      if (answer.position) return answer;
      failures++;
      await sleep(50);
    }
  }
  const post = (number) => call(`writer=w&number=${number}`, { method: "POST", body: String(number) });
  let seed = 1;
  const random = (below) => {
    seed = (seed * 48271) % 2147483647;
    return seed % below;
  };
  let restarted;
  const queue = numbers.values();
  async function work() {
    for (const number of queue) {
      if (number === 500) restarted = node.stop("SIGKILL").then(() => node.start());
      await sleep(random(4));
      await post(number);
      if (random(5) === 0) await post(1 + random(number));
    }
  }
  const workers = Promise.all(Array.from({ length: 6 }, work));
  const followed = [];
  let after = "";
  while (followed.length < numbers.length) {
    const page = await call(`wait=30000&after=${after}`);
    followed.push(...page.items.map(({ text }) => Number(text)));
    after = page.position;
  }
  await workers;
  await restarted;
  assert.deepEqual(followed, numbers);
  assert.deepEqual((await call(`after=${after}`)).items, []);
  assert.ok(failures > 0, "the kill has hit no call");
});

test("under a rate limit, a stream keeps its order, loses only what is too big, and is trimmed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const roomLogs = [{ match: "chat", maxBytes: "1KiB", maxEntryBytes: 200, trim: true }];
  const limits = { perConnection: { messagesPerSecond: 20 } };
  writeFileSync(join(folder, "node.yaml"), JSON.stringify({ roomLogs, limits }));
  const node = await durableNode(t, ["--config", join(folder, "node.yaml")]);
  const writer = await openLog(await open(t, node.url), "chat");
  const reader = await openLog(await open(t, node.url), "chat");
  const values = Array.from({ length: 100 }, (_, i) => String(i).padEnd(i % 30 === 5 ? 201 : 20));
  await writer.append("first");
  let isGone = () => false;
  const trimmed = (covers) => {
    isGone = covers;
  };
  const entries = entriesOf(reader, { trimmed });
  const seen = [(await entries.next()).value];
  const appends = [];
  for (const value of values) {
    appends.push(writer.append(value).catch(({ reason }) => assert.equal(reason, "entry-too-big")));
    await sleep(1);
  }
  await Promise.all(appends);
  for (const value of values.filter(({ length }) => length <= 200)) {
    seen.push((await entries.next()).value);
    assert.equal(seen.at(-1).value, value);
  }
  void entries.next(); // the reader finishes its page
  const kept = [];
  for await (const { id } of entriesOf(reader, { follow: false })) kept.push(id);
  assert.ok(kept.length < seen.length);
  const shown = seen.filter((entry) => !isGone(entry)).map(({ id }) => id);
  assert.deepEqual(shown, kept);
});
