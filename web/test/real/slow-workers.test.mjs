import assert from "node:assert/strict";
import { test } from "node:test";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("a busy worker gives back the jobs that it has not begun", async (t) => {
  const [slow, other] = [await node.join(t), await node.join(t)];
  const [started, wake, takenOver, resumed] = [collect(), collect(), collect(3), collect(2)];
  const queue = other.queue("slow");
  for (const n of [0, 1, 2, 3]) await queue.send(n, { group: `g${Math.min(n, 1)}` });
  await slow.queue("slow").consume((m) => {
    started.add();
    resumed.add(m.value);
    return wake;
  });
  await started;
  const second = await queue.consume((m) => takenOver.add(`${m.value} ${m.redelivered}`));
  assert.deepEqual(await takenOver, ["1 false", "2 false", "3 false"]);
  await second.close();
  wake.add();
  await queue.send("fresh");
  assert.deepEqual(await resumed, [0, "fresh"]);
});

test("a worker whose handler blocks the event loop gives back the jobs behind it", async (t) => {
  const [slow, other] = [await node.join(t), await node.join(t)];
  const [attached, ran] = [collect(), collect(3)];
  const queue = other.queue("blocking");
  for (const value of ["wait", "block", 1, 2, 3]) await queue.send(value);
  await slow.queue("blocking").consume(({ value }) => {
    if (value === "wait") return attached;
    if (value === "block") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    else ran.add("slow");
  });
  await queue.consume(() => ran.add("other"));
  attached.add();
  assert.ok((await ran).includes("other"));
});
