// What a wake keeps and costs, and the rules for jobs. The costs are those of the table in docs/cloudflare.md.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { build, defaultConfig, deploy, root } from "./deployment.mjs";
import { poll } from "./partner.mjs";

const waker = build("e2e/workerd/waker.wrangler.json");
// The runtime's last timers, and then the platform's 10 s.
const hibernationTime = 18_000;
const address = (name) => `hyperty://localhost/${name}`;

async function start(t, settings = "") {
  const site = await deploy(waker, { durable: true, config: (url) => defaultConfig(url) + settings });
  t.after(site.stop);
  const seen = async (query = "") => (await fetch(`${site.workerUrl}/seen?${query}`)).json();
  const events = async (name) => (await seen()).events.flatMap(([of, value]) => (of === name ? [value] : []));
  /** Waits until the worker has written nothing for that long. */
  const rest = async (time = hibernationTime) => {
    let last = await seen();
    for (let since = Date.now(); Date.now() - since < time;) {
      await sleep(250);
      const now = await seen();
      if (now.rows.length !== last.rows.length) since = Date.now();
      last = now;
    }
    return last;
  };
  return { site, me: await site.client(), seen, events, rest };
}

/** The most rows that the guide's table allows for an event, when it wakes the object and when that is awake. */
function promisedRows(event) {
  const guide = readFileSync(`${root}docs/cloudflare.md`, "utf8");
  const row = guide.split("\n").find((line) => line.startsWith(`| ${event} |`));
  return row
    .split("|")
    .slice(2, 4)
    .map((cell) => Number(cell.match(/\d+/g).at(-1)));
}

const ask = (me, name) => me.request(address(name), "hello");
const job = "A job, or a durable subscription's message";
/** The row of the guide's table, the kind of object, and what returns a function that causes the event. */
const costs = [
  ["A request and its reply", "listening", (me, name) => (n) => me.request(address(name), n)],
  ["A message of a topic or room", "listening", (me, name) => (n) => me.topic(`${name}.plain`).publish(n)],
  ["A message of a topic or room", "listening", (me, name) => me.join(name).then((room) => (n) => room.broadcast(n))],
  [job, "listening", (me, name) => (n) => me.queue(`${name}.jobs`).send(n)],
  [job, "listening", (me, name) => (n) => me.topic(`${name}.durable`).publish(n)],
  [
    "An entry of a log that it follows",
    "following",
    async (me, name) => {
      const log = await (await me.join(name)).openLog();
      return (n) => log.append(n);
    },
  ],
];

describe("an object that wakes", { concurrency: true }, () => {
  for (const [i, [event, kind, prepare]] of costs.entries()) {
    it(`writes no more rows than the guide says: ${event} (${i})`, async (t) => {
      const { me, seen, events, rest } = await start(t);
      const name = `object-${kind}`;
      await ask(me, name);
      const cause = await prepare(me, name);
      let count = 0;
      const measure = async () => {
        const before = await seen();
        await cause(++count);
        await poll(async () => (await events(name)).includes(count));
        const after = await rest(4000);
        return { rows: after.rows.length - before.rows.length, woke: after.wakes[name] > before.wakes[name] };
      };
      const [waking, awake] = promisedRows(event);
      // On a busy machine, a late acknowledgement costs another row, so it may take several tries.
      for (let tries = 1; ; tries++) {
        await rest();
        const [first, second] = [await measure(), await measure()];
        t.diagnostic(JSON.stringify([first, second]));
        if (first.woke && first.rows <= waking && !second.woke && second.rows <= awake) break;
        assert.ok(tries < 4, `the guide says ${waking} and ${awake}`);
      }
    });
  }

  it("shares a row between the values of a room that it does not read", async (t) => {
    const { me, seen, rest } = await start(t);
    await ask(me, "object-deaf");
    for (const directLimit of [0, 16]) {
      const room = await me.join("object-deaf", { directLimit });
      await room.broadcast("first");
      const before = await rest(4000);
      const started = Date.now();
      for (let n = 0; n < 100; n++) {
        void room.broadcast(n, { latest: "cursor" });
        await sleep(20);
      }
      await room.settled();
      const rows = (await seen()).rows.length - before.rows.length;
      t.diagnostic(`${rows} rows in ${Date.now() - started} ms`);
      assert.ok(rows <= 4 + (Date.now() - started) / 250, `${rows} rows`);
      await room.leave();
    }
  });

  it("has its retained messages again before it answers, also those that came while it was subscribed", async (t) => {
    const { me, rest } = await start(t);
    const retain = (topic, value) => me.topic(topic).publish(value, { retain: true });
    const knows = async (name) => (await me.request(address(name), "settings")).value;
    await retain("object-settings-early.limit", 1);
    await knows("object-settings-late");
    await retain("object-settings-late.limit", 2);
    await poll(async () => (await knows("object-settings-early")).limit && (await knows("object-settings-late")).limit);
    await rest();
    assert.deepEqual(
      [await knows("object-settings-early"), await knows("object-settings-late")],
      [{ limit: 1 }, { limit: 2 }],
    );
  });

  it("keeps its room and its subscriptions through an eviction and a slow start", async (t) => {
    const { me, seen, events, rest } = await start(t);
    const name = "object-slow";
    await ask(me, name);
    const room = await me.join(name);
    room.on("leave", () => assert.fail("the object has left"));
    await rest(2000);
    await seen(`evict=${name}`);
    await Promise.all([room.broadcast("move"), me.topic(`${name}.plain`).publish("price")]);
    await me.queue(`${name}.jobs`).send("job");
    await poll(async () => (await events(name)).length >= 3);
    assert.deepEqual((await events(name)).sort(), ["job", "move", "price"]);
    assert.deepEqual([(await seen()).wakes[name], room.host.address], [2, address(name)]);
  });

  it("counts a reset against the job that caused it", async (t) => {
    const settings =
      "addressSettings:\n  - {match: object-crashing, maxDeliveryAttempts: 3, deadLetter: 'queue:///failed'}\n";
    const { me, events } = await start(t, settings);
    await ask(me, "object-crashing");
    const dead = [];
    await me.queue("failed").consume(({ value }) => void dead.push(value));
    for (const job of ["bad", "good"]) await me.queue("object-crashing").send(job);
    await poll(async () => dead.length > 0 && (await events("object-crashing")).includes("good"));
    const runs = (await events("object-crashing")).filter((job) => job === "bad").length;
    assert.deepEqual(dead, ["bad"]);
    assert.ok(runs <= 4, `${runs} runs`); // the first reset has two suspects
  });

  for (const when of ["early", "late"]) {
    it(`gives up a topic's message that resets it ${when} in the handler`, async (t) => {
      const { me, events } = await start(t);
      const name = `object-resetting-${when}`;
      await ask(me, name);
      const dead = [];
      await me.queue("dead-letters").consume(({ value }) => void dead.push(value));
      for (const value of ["bad", "good"]) await me.topic(name).publish(value);
      await poll(async () => dead.length > 0 && (await events(name)).includes("good"));
      assert.deepEqual(dead, ["bad"]);
      assert.match((await events(name)).join(), /^(bad,){5,6}good$/);
    });
  }

  it("runs a job that destroys it once, and returns another that fails afterwards", async (t) => {
    const { site, me, events } = await start(t);
    (await site.client({ name: "client" })).on("message", () => {});
    await ask(me, "object-closing-1");
    for (const job of ["fail", "close"]) await me.queue("object-closing-1").send(job);
    await poll(async () => (await events("object-closing-1")).includes("destroyed"));
    const next = await new Promise((resolve) => me.queue("object-closing-1").consume(resolve));
    assert.deepEqual([next.value, await events("object-closing-1")], ["fail", ["fail", "close", "destroyed"]]);

    // The send starts the next object of that name, which consumes the queue too.
    await ask(me, "object-closing-2");
    await me.queue("object-closing-2").send("close and send");
    await poll(async () => (await events("object-closing-2")).includes("destroyed"));
    await me.queue("object-closing-2").send("fail");
    await poll(async () => (await events("object-closing-2")).includes("fail"));
    assert.deepEqual((await events("object-closing-2")).slice(0, 3), ["close and send", "destroyed", "fail"]);
  });

  it("stays awake for what it has subscribed to on demand, until onStart has done so", async (t) => {
    const { site, me, seen, events, rest } = await start(t);
    const names = ["object-repeating", "object-forgetting"];
    const publish = async (count) => {
      await rest();
      for (const name of names) await me.topic(name).publish("price");
      for (const name of names) await poll(async () => (await events(name)).length === count);
    };
    for (const name of names) await me.request(address(name), { watch: name });
    await rest(2000); // an object counts the minute until its warning from when it first finds itself idle
    await seen("skip=60000");
    await publish(1);
    assert.deepEqual(Object.values((await seen()).wakes), [1, 1]);
    assert.match(site.workerd.output, /the consumer \S+object-forgetting keeps the object awake/);
    await seen("evict=object-repeating");
    await publish(2);
    assert.deepEqual(Object.values((await seen()).wakes), [3, 1]);
  });
});

it("200 waiting calls of a plain Worker share their WebAssembly memory", async (t) => {
  const { site, seen } = await start(t);
  const waiting = [];
  (await site.client({ name: "backend" })).on("message", (message) => void waiting.push(message));
  const urls = Array.from({ length: 200 }, (_, n) => `${site.workerUrl}/ask?${n}`);
  const answers = urls.map(async (url) => (await fetch(url)).json());
  await poll(() => waiting.length === urls.length);
  const { wasmBytes } = await seen();
  t.diagnostic(`${wasmBytes} bytes`);
  for (const message of waiting) void message.reply(message.value);
  assert.deepEqual(await Promise.all(answers), urls);
  assert.ok(wasmBytes < 48e6, `${wasmBytes} bytes`);
});
