import assert from "node:assert/strict";
import { test } from "node:test";
import { now } from "../../src/base/clock.ts";
import type { Job } from "../../src/layers/queues/delivered.ts";
import { NodeClock } from "../../src/layers/queues/node-clock.ts";

test("after a step of the wall clock, only a new answer lets a message expire", (t) => {
  const clock = new NodeClock();
  const job = { epoch: 1, expires: 51_000 } as Job;
  clock.set({ epoch: 1, clock: 50_000 }, now(), now());
  assert.equal(clock.needsReading(job, now()), false);

  const stepped = Date.now() + 60_000;
  t.mock.method(Date, "now", () => stepped);
  const later = now();
  assert.equal(clock.needsReading(job, later), true);

  clock.set({ epoch: 1, clock: 50_010 }, later, later);
  assert.equal(Math.round(clock.earliest(later)), 50_010);
  assert.equal(clock.needsReading(job, later), false);
});
