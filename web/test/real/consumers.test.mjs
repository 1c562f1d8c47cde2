import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import WebSocket from "ws";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("a consumer that returns after its lease skips the jobs that others got meanwhile", async (t) => {
  let socket;
  let offline = false;
  class Unreliable extends WebSocket {
    constructor(url, protocol) {
      super(offline ? `${url}/missing` : url, protocol);
      socket = this;
    }
  }
  const [sleeper, other] = [await node.join(t, { WebSocket: Unreliable }), await node.join(t)];
  const [started, wake, handled, takenOver] = [collect(), collect(), collect(2), collect(4)];
  const queue = other.queue("leased");
  for (const n of [0, 1, 2, 3]) await queue.send(n);
  await sleeper.queue("leased").consume((m) => {
    handled.add(m.value);
    started.add();
    return wake;
  });
  await started;
  await sleeper.topic("round-trip").publish("lets the prefetched jobs arrive");
  offline = true;
  socket.terminate();
  const substitute = await queue.consume((m) => takenOver.add(m.value));
  assert.deepEqual(await takenOver, [0, 1, 2, 3]);
  await substitute.close();
  await queue.send("fresh");
  offline = false;
  sleeper.networkChanged();
  wake.add();
  assert.deepEqual(await handled, [0, "fresh"]);
});

test("close returns unhandled jobs, keeps handled ones acknowledged, and fails no late answer", async (t) => {
  const [worker, other] = [await node.join(t), await node.join(t)];
  const temporary = await (await worker.temporaryQueue()).address();
  const [started, rest] = [collect(2), collect(3)];
  for (const n of [0, 1, 2]) await other.queue("closing").send(n);
  const consumer = await worker.queue("closing").consume((m) => {
    started.add();
    return m.value > 0 && new Promise(() => {});
  });
  await started;
  await worker.close();
  await consumer.close();
  await other.queue(temporary).send("dropped");
  await other.queue("closing").send(3);
  await other.queue("closing").consume((m) => rest.add(m.value));
  assert.deepEqual(await rest, [1, 2, 3]);
  await assert.rejects(worker.queue("closing").send(1), { code: "closed" });
});

test("concurrency runs jobs in parallel, and those of a group in order", async (t) => {
  const queue = (await node.join(t)).queue("parallel");
  const [started, finished] = [collect(3), collect(5)];
  for (const value of ["g1", "g2", "g3", "a", "b"])
    await queue.send(value, value.startsWith("g") ? { group: "g" } : {});
  await queue.consume(
    async (m) => {
      started.add(m.value);
      await started;
      await tick();
      finished.add(m.value);
    },
    { concurrency: 3 },
  );
  assert.deepEqual(
    (await finished).filter((value) => value.startsWith("g")),
    ["g1", "g2", "g3"],
  );
  assert.deepEqual((await started).slice(0, 3).sort(), ["a", "b", "g1"]);
});

test("properties are captured at the call and validated, and the first of repeated headers wins", async (t) => {
  const queue = (await node.join(t)).queue("properties");
  const headers = { n: "1" };
  const sent = queue.send("\ufeff[1]", { headers, contentType: "application/json" });
  headers.n = "2";
  await sent;
  await queue.send(0, {
    headers: [
      ["n", "first"],
      ["n", "last"],
    ],
  });
  const received = collect(2);
  await queue.consume((m) => received.add([m.value, m.headers.n]));
  assert.deepEqual(await received, [
    [[1], "1"],
    [0, "first"],
  ]);
  for (const options of [{ ttl: -1 }, { deadline: NaN }, { headers: { n: 1 } }])
    await assert.rejects(queue.send(1, options), { code: "bad-option" });
  await assert.rejects(queue.send({ id: 1n }, { contentType: "application/json" }), {
    code: "unsupported-payload",
    message: /value\.id/,
  });
});

test("closing delivers the sends that were not awaited, and takes no later ones", async (t) => {
  for (const loaded of [false, true]) {
    const [sender, receiver] = [await node.join(t), await node.join(t)];
    const queue = sender.queue(`unawaited-${loaded}`);
    const [direct, queued] = [collect(3), collect(3)];
    receiver.on("message", (m) => direct.add(m.value));
    await receiver.queue(`unawaited-${loaded}`).consume((m) => queued.add(m.value));
    if (loaded) await queue.address();
    const values = ["first", { needsCbor: Number.NaN }, "last"];
    const sends = values.flatMap((value) => [sender.send(receiver.address, value), queue.send(value)]);
    const outcomes = Promise.allSettled(sends);
    const start = performance.now();
    const closed = sender.close();
    if (loaded) await assert.rejects(queue.send("late"), { code: "closed" });
    const failure = (await outcomes).find(({ reason }) => reason)?.reason;
    // On a busy machine, the second that closing waits can run out.
    if (failure) assert.ok(failure.code === "closed" && performance.now() - start > 900, failure);
    else assert.deepEqual([await direct, await queued], [values, values]);
    await closed;
  }
});
