// A job runs once, unless its own run fails. The model of conservation has the same rules for Go.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PermanentError } from "../../dist/hyroute-node.js";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("close keeps all running jobs, returns the others, and can wait for the results", async (t) => {
  const [worker, other] = [await node.join(t), await node.join(t)];
  const [started, finish, taken] = [collect(3), collect(), collect(2)];
  const queue = other.queue("deploy");
  for (const n of [0, 1, 2, 3]) await queue.send(n);
  const handler = ({ value }) => {
    started.add(value);
    return finish;
  };
  const consumer = await worker.queue("deploy").consume(handler, { concurrency: 3, credit: 4 });
  await started;
  await queue.consume(({ value, redelivered }) => taken.add([value, redelivered]));
  await assert.rejects(consumer.close({ wait: "soon" }), { code: "bad-option" });
  await assert.rejects(consumer.close({ wait: 100 }), { code: "expired", message: /3 job/ });
  const closed = consumer.close({ wait: Infinity });
  finish.add();
  await closed;
  await worker.close();
  await queue.send("last");
  assert.deepEqual(await taken, [
    [3, false],
    ["last", false],
  ]);
});

test("close with a wait fails if the node has not done what it asks", async (t) => {
  const worker = await node.join(t, { seed: crypto.getRandomValues(new Uint8Array(32)) });
  const consumer = await worker.topic("forgotten").subscribe(() => {}, { durable: "mine" });
  await worker.close();
  await assert.rejects(consumer.close({ wait: 5000, forget: true }), { code: "closed" });
});

test("a runtime that closes counts an attempt only against the job that it has begun", async (t) => {
  const [worker, other] = [await node.join(t), await node.join(t)];
  const [started, taken] = [collect(), collect(3)];
  const queue = other.queue("shutdown");
  for (const n of [0, 1, 2]) await queue.send(n);
  await worker.queue("shutdown").consume(
    () => {
      started.add();
      return new Promise(() => {});
    },
    { credit: 3 },
  );
  await started;
  await worker.close();
  await queue.consume(({ redelivered }) => taken.add(redelivered));
  assert.deepEqual(await taken, [true, false, false]);
});

test("a PermanentError makes a dead letter at once, and its group goes on", async (t) => {
  t.mock.method(console, "error", () => {});
  const me = await node.join(t, { warning() {} });
  const [ran, dead] = [collect(2), collect()];
  await me.queue("dead-letters").consume(({ value, headers }) => dead.add([value, headers["dead-letter-reason"]]));
  for (const value of ["invalid", "next"]) await me.queue("invalid").send(value, { group: "g" });
  await me.queue("invalid").consume(({ value }) => {
    ran.add(value);
    if (value === "invalid") throw new PermanentError("no such customer");
  });
  assert.deepEqual(await ran, ["invalid", "next"]);
  assert.deepEqual(await dead, [["invalid", "no such customer"]]);
});
