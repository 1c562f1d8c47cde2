import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { PermanentError } from "../../dist/hyroute-node.js";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode();
const echo = (message) => message.reply(message.value);

test("replicas answer requests through one queue for answers, and duplicates are dropped", async (t) => {
  const warnings = [];
  const me = await node.join(t, { warning: (warning) => warnings.push(warning) });
  const replyTo = new Set();
  for (const replica of ["a", "b"]) {
    await (await node.join(t)).queue("replicas").consume(async (message) => {
      replyTo.add(message.replyTo);
      await message.reply(message.value, { headers: { replica } });
      await message.reply("a duplicate");
    });
  }
  const values = Array.from({ length: 20 }, (_, n) => ({ n, text: "x".repeat(200 * n) }));
  const answers = await Promise.all(values.map((value) => me.queue("replicas").request(value)));
  assert.deepEqual(
    answers.map(({ value }) => value),
    values,
  );
  assert.equal(new Set(answers.map(({ headers }) => headers.replica)).size, 2);
  assert.equal(replyTo.size, 1);
  assert.deepEqual(warnings, []);
});

test("a worker cannot tell the correlation ID of another request from its own", async (t) => {
  const worker = await node.join(t);
  await worker.queue("ids").consume((message) => message.reply(message.correlationId));
  const ids = [];
  for (const me of [await node.join(t), await node.join(t)])
    for (const _ of [1, 2, 3]) ids.push((await me.queue("ids").request("")).value);
  // A counter leaves one end of the ID the same, also with a random prefix or suffix.
  for (const part of [(id) => id.slice(0, 8), (id) => id.slice(-8)]) assert.equal(new Set(ids.map(part)).size, 6, ids);
});

test("a request fails at its deadline, and is not handled later", async (t) => {
  const [me, worker] = [await node.join(t), await node.join(t)];
  const queue = me.queue("expiring");
  // The second request outlasts the first one's time to live.
  for (const [value, options] of [
    ["first", { deadline: 2000 }],
    ["second", { timeout: 2000, ttl: 1 }],
  ]) {
    await assert.rejects(queue.request(value, options), { code: "no-answer", maybe: true });
  }
  const handled = [];
  await worker.queue("expiring").consume((message) => {
    handled.push(message.value);
    return echo(message);
  });
  await queue.request("fresh");
  assert.deepEqual(handled, ["fresh"]);
});

test("a signal and close free the callers, and replies to them fail no job", async (t) => {
  const warnings = [];
  const [me, worker] = [await node.join(t), await node.join(t, { warning: (warning) => warnings.push(warning) })];
  const [begun, gone, replied] = [collect(2), collect(), collect(2)];
  const handler = async (message) => {
    begun.add();
    await gone;
    replied.add(await message.reply("x".repeat(message.value)).catch((error) => error));
  };
  await worker.queue("gone").consume(handler, { concurrency: 2 });
  const controller = new AbortController();
  const aborted = assert.rejects(me.queue("gone").request(1, { signal: controller.signal }), { code: "aborted" });
  const closed = assert.rejects(me.queue("gone").request(100_000), { code: "closed", maybe: true });
  await begun;
  controller.abort();
  await Promise.all([aborted, me.close(), closed]);
  await assert.rejects(me.queue("gone").request(1), { code: "closed" });
  gone.add();
  assert.deepEqual(await replied, [undefined, undefined]);
  await worker.close();
  assert.deepEqual(warnings, []);
});

test("a request that is made as soon as the restarted node is live waits for the queue of its answer", async (t) => {
  const port = await freePort();
  let running = await startNode(port);
  t.after(() => running.stop());
  const me = await open(t, running.url);
  await me.queue("restart").consume(echo);
  await me.queue("restart").request("before");
  const untilLive = (wanted) =>
    new Promise((resolve) =>
      me.on("status", ({ kind, status }) => kind === "node" && (status === "live") === wanted && resolve()),
    );
  // A new listener gets the current status, which is still that of the old node until the runtime has noticed.
  await Promise.all([untilLive(false), running.stop()]);
  const answer = untilLive(true).then(() => me.queue("restart").request("at once"));
  running = await startNode(port);
  assert.equal((await answer).value, "at once");
});

test("a small reply does not wait for the node, and still leaves when its runtime closes", async (t) => {
  let socket;
  class Kept extends WebSocket {
    constructor(url, protocol) {
      super(url, protocol);
      socket = this;
    }
  }
  const [me, worker] = [await node.join(t), await node.join(t, { WebSocket: Kept })];
  const replied = collect();
  await worker.queue("quick").consume(async (message) => {
    socket.pause();
    void worker.close();
    await echo(message);
    socket.resume();
    replied.add();
  });
  assert.equal((await me.queue("quick").request("apples")).value, "apples");
  await replied;
});

test("bad input names its cause", async (t) => {
  const me = await node.join(t);
  const queue = me.queue("mistakes");
  await assert.rejects(queue.request(1, { replyTo: "mine" }), { code: "bad-option", message: /replyTo/ });
  await assert.rejects(queue.request(1, { deadline: -1 }), { code: "bad-option", message: /deadline/ });
  await assert.rejects(me.queue("").request(1), { code: "bad-address" });
  const failure = collect();
  await queue.consume((message) => echo(message).catch(failure.add));
  await queue.send("no request");
  assert.match((await failure)[0].message, /has no replyTo/);
});

test("a restart of the node fails the waiting requests, and no later ones", async (t) => {
  const port = await freePort();
  let running = await startNode(port);
  const [me, worker] = [await open(t, running.url), await open(t, running.url)];
  t.after(() => running.stop());
  const begun = collect();
  await worker.queue("restart").consume((message) => (message.value === "lost" ? begun.add() : echo(message)));
  const lost = assert.rejects(me.queue("restart").request("lost"), { code: "session-reset", maybe: true });
  await begun;
  // A request that leaves on the dying connection counts as waiting.
  const disconnected = collect();
  me.on("status", ({ status }) => status === "disconnected" && disconnected.add());
  await Promise.all([running.stop(), disconnected]);
  const restarted = startNode(port);
  const meanwhile = me.queue("restart").request("meanwhile");
  running = await restarted;
  await lost;
  assert.equal((await meanwhile).value, "meanwhile");
});

test("a small reply does not wait behind other sends, where its job's acknowledgement would overtake it", async (t) => {
  const [me, worker] = [await node.join(t), await node.join(t)];
  const sends = [];
  await worker.queue("overtaking").consume((message) => {
    const { replyTo, correlationId } = message;
    sends.push(worker.queue(replyTo).send(new Blob(["still being read"]), { correlationId }));
    return message.reply("quick");
  });
  assert.equal((await me.queue("overtaking").request("go")).value, "quick");
  await Promise.all(sends);
});

const tooBig = new Uint8Array(17 << 20);
for (const [name, reason, text, handler] of [
  ["a PermanentError", "permanent-error", /no such fruit/, () => Promise.reject(new PermanentError("no such fruit"))],
  ["an answer that is too big", "permanent-error", /16 MiB/, (message) => message.reply(tooBig)],
  ["such an answer whose error is ignored", "reply-failed", /16 MiB/, (m) => void m.reply(tooBig).catch(() => {})],
  ["an answer that cannot be encoded", "permanent-error", /Function/, (message) => message.reply(() => {})],
  [
    "an answer that the node refuses",
    "reply-failed",
    /_AMQ_DUPL_ID/,
    (m) => m.reply(1, { headers: { _AMQ_DUPL_ID: "1" } }),
  ],
]) {
  test(`the caller hears of ${name}, and the request runs once`, async (t) => {
    t.mock.method(console, "error", () => {});
    const warned = collect();
    const [me, worker] = [await node.join(t), await node.join(t, { warning: warned.add })];
    const runs = [];
    await worker.queue(name).consume((message) => {
      runs.push(message.value);
      return message.value === "next" ? echo(message) : handler(message);
    });
    await assert.rejects(me.queue(name).request("first"), {
      code: "listener-failed",
      reason,
      message: text,
      maybe: true,
    });
    await me.queue(name).request("next");
    assert.deepEqual(runs, ["first", "next"]);
    if (name.endsWith("refuses")) assert.equal((await warned)[0].code, "undelivered");
  });
}

test("a job that fails after its reply is retried", async (t) => {
  t.mock.method(console, "error", () => {});
  const me = await node.join(t, { warning() {} });
  const runs = collect(2);
  await me.queue("early").consume(async (message) => {
    await echo(message);
    runs.add(message.redelivered);
    if (!message.redelivered) throw new Error("the work has failed");
  });
  assert.equal((await me.queue("early").request("accepted")).value, "accepted");
  assert.deepEqual(await runs, [false, true]);
});

test("a request outlasts a reconnection, after which its caller asks whether the node still has it", async (t) => {
  const sockets = [];
  class Kept extends WebSocket {
    constructor(url, protocol) {
      super(url, protocol);
      sockets.push(this);
    }
  }
  const [me, worker] = [await node.join(t, { WebSocket: Kept }), await node.join(t)];
  const [begun, released] = [collect(), collect()];
  await worker.queue("reconnect").consume(async (message) => {
    begun.add();
    await released;
    await echo(message);
  });
  const answer = me.queue("reconnect").request("kept");
  await begun;
  sockets[0].terminate();
  // This request's deadline outlasts the reconnection and the probe.
  await assert.rejects(me.queue("nobody").request("", { deadline: 5000 }));
  released.add();
  assert.equal((await answer).value, "kept");
});

test("a reply is not overtaken by its handler's next send", async (t) => {
  const me = await node.join(t);
  await me.queue("ordered").consume(async ({ reply, replyTo, correlationId }) => {
    await reply("first");
    await me.queue(replyTo).send("second", { correlationId });
  });
  assert.equal((await me.queue("ordered").request("")).value, "first");
});

test("a handler's own PermanentError counts before the failure of its reply", async (t) => {
  t.mock.method(console, "error", () => {});
  const me = await node.join(t, { warning() {} });
  await me
    .queue("narrow")
    .consume((message) => message.reply(tooBig).catch(() => Promise.reject(new PermanentError("narrow your query"))));
  await assert.rejects(me.queue("narrow").request(""), { message: /narrow your query/ });
});

test("a request whose deadline comes before its receipt fails with no-answer", async (t) => {
  const me = await node.join(t);
  await me.queue("idle").send("opens the session");
  await assert.rejects(me.queue("idle").request("", { deadline: 200 }), { code: "no-answer" });
});
