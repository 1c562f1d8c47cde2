import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox } from "../../src/api/inbox.ts";
import { Message } from "../../src/base/message.ts";

function message(value: unknown): Message {
  return new Message({ from: "hyperty://a.example/a", to: "hyperty://a.example/b", path: "local", plain: false }, { value, type: "" }, () => assert.fail("nobody answers"));
}

function inbox() {
  const failed: unknown[] = [];
  const taken: unknown[] = [];
  const rest = { now: false };
  const box = new Inbox("hyperty://a.example/b", {
    failed: (_, cause) => failed.push(cause),
    paused: () => rest.now,
    answer: ({ delivery }, refusal) => taken.push(refusal ?? delivery),
    busy() {},
    backlog() {},
    heldUp() {},
  });
  const push = (value: number) => box.push({ message: message(value), delivery: value });
  return { box, push, taken, failed, rest };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

test("a message counts as taken when the listener is through with it", async () => {
  const { box, push, taken } = inbox();
  const seen: unknown[] = [];
  let release!: () => void;
  push(1);
  push(2);
  assert.deepEqual(taken, [], "nobody listens");
  const off = box.listen((m) => {
    seen.push(m.value);
    return m.value === 2 ? new Promise<void>((resolve) => (release = resolve)) : undefined;
  });
  push(3);
  assert.deepEqual([seen, taken], [[1, 2], [1]]);
  release();
  await turn();
  assert.deepEqual([seen, taken], [[1, 2, 3], [1, 2, 3]]);
  off();
  push(4);
  await turn();
  assert.deepEqual(taken, [1, 2, 3]);
});

test("at rest nothing is handed over, not even behind a listener that is slow", async () => {
  const { box, push, taken, rest } = inbox();
  const seen: unknown[] = [];
  box.listen(async (m) => void seen.push(m.value));
  push(1);
  push(2);
  rest.now = true;
  await turn();
  push(3);
  await turn();
  assert.deepEqual([seen, taken], [[1], [1]]);
  rest.now = false;
  box.drain();
  await turn();
  assert.deepEqual([seen, taken], [[1, 2, 3], [1, 2, 3]]);
});

test("defect 34: a listener that throws or rejects fails its message, and is told of", async () => {
  const { box, push, taken, failed } = inbox();
  box.listen(() => {
    throw "thrown";
  });
  box.listen(() => Promise.reject("rejected"));
  push(1);
  push(2);
  await turn();
  assert.deepEqual(taken, ["listener-failed", "listener-failed"]);
  assert.deepEqual(failed.sort(), ["rejected", "rejected", "thrown", "thrown"]);
});

test("defects 32, 33: who takes a listener back, twice or in its own call, disturbs no other", () => {
  const { box, push } = inbox();
  const seen: unknown[] = [];
  const same = (m: Message) => void seen.push(["same", m.value]);
  const off = box.listen(same);
  box.listen(same);
  off();
  off();
  const once = box.listen((m) => {
    seen.push(["once", m.value]);
    once();
  });
  box.listen((m) => void seen.push(["last", m.value]));
  push(1);
  push(2);
  assert.deepEqual(seen, [["same", 1], ["once", 1], ["last", 1], ["same", 2], ["last", 2]]);
});

test("an iterator takes one at a time, and ends when the inbox is closed", async () => {
  const { box, push, taken } = inbox();
  const iterator = box.iterator();
  const first = iterator.next();
  const second = iterator.next();
  push(1);
  assert.deepEqual((await first).value?.value, 1);
  push(2);
  push(3);
  assert.deepEqual((await second).value?.value, 2);
  assert.deepEqual(taken, [1, 2], "the third waits for a taker");
  const third = await iterator.next();
  assert.equal(third.value?.value, 3);
  const last = iterator.next();
  box.close();
  assert.deepEqual(await last, { done: true, value: undefined });
  assert.deepEqual(await iterator.next(), { done: true, value: undefined });
  push(4);
  assert.deepEqual(taken, [1, 2, 3, "no-listener"]);
});

test("parked runs go on one at a time, however long they wait while the turn changes hands", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const { box } = inbox();
  const ends: (() => void)[] = [];
  box.listen(() => new Promise<void>((end) => ends.push(end)));
  for (const n of [0, 1, 2, 3]) {
    box.push({ message: Object.assign(message(n), { from: `hyperty://a.example/${n}` }), delivery: n + 1 });
    box.park(box.runs[n]!);
  }
  const resumed: number[] = [];
  for (const [n, run] of box.runs.entries()) box.unpark(run, () => resumed.push(n));
  for (const n of [0, 1]) {
    t.mock.timers.tick(4000);
    assert.equal(resumed.length, n + 1);
    ends[n]!();
    await turn();
  }
  // The third never ends, as if it needed a lock that the fourth holds.
  t.mock.timers.tick(5000);
  assert.deepEqual(resumed, [0, 1, 2, 3]);
});
