import assert from "node:assert/strict";
import { test } from "node:test";
import type { Job } from "../../src/layers/queues/delivered.ts";
import { PlaceTracker } from "../../src/layers/queues/place.ts";
import { Random } from "../layers/faulty-node.ts";

const job = (fields: Partial<Job>): Job => ({ delivery: 1, epoch: 1, from: "", body: new Uint8Array(), ...fields });

function trackerAt(after: number): PlaceTracker {
  const tracker = new PlaceTracker();
  tracker.begin(job({ place: { history: 7, after, ticket: "ticket" } }));
  return tracker;
}

test("a tracker agrees with a set of the handled positions", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const tracker = trackerAt(0);
    const handled = new Set([0]);
    let [history, after] = [7, 0];
    for (let step = 0; step < 300; step++) {
      const position = Math.max(1, after - 3 + random.below(20));
      const where = `seed ${seed}, step ${step}, position ${position}`;
      if (random.below(20) === 0) {
        if (random.below(4) === 0) {
          history++;
          handled.clear();
        }
        assert.equal(tracker.begin(job({ place: { history, after: position, ticket: "ticket" } })), false, where);
        for (let settled = 0; settled <= position; settled++) handled.add(settled);
      } else if (random.below(10) === 0) {
        const length = random.below(6);
        tracker.begin(job({ place: { history, after: 0, handled: [position, length, 2, 0], ticket: "ticket" } }));
        for (let settled = position; settled <= position + length; settled++) handled.add(settled);
        handled.add(position + length + 2);
      } else {
        const needed = tracker.begin(job({ position }));
        assert.equal(needed, !handled.has(position), where);
        const succeeds = needed && random.below(4) > 0;
        if (succeeds) tracker.handled(job({ position }));
        if (succeeds) handled.add(position);
      }
      after = 0;
      while (handled.has(after + 1)) after++;
      const later = [...handled].filter((p) => p > after).sort((a, b) => a - b);
      const ends = later.flatMap((p) => [p - 1, p + 1].filter((next) => !handled.has(next)).map(() => p));
      const ranges = ends.map((end, i) => end - (ends[i - 1] ?? 0));
      assert.deepEqual(tracker.place, { history, after, handled: ranges, ticket: "ticket" }, where);
    }
  }
});

test("a tracker has no place before a loss that it was warned of", () => {
  const tracker = trackerAt(3);
  tracker.begin(job({ position: 9, revision: 2 }));
  tracker.handled(job({ position: 9 }));
  assert.equal(tracker.place, undefined);
  tracker.begin(job({ place: { history: 7, after: 8, ticket: "next" } }));
  assert.deepEqual(tracker.place, { history: 7, after: 9, handled: [], ticket: "next" });
});

test("a tracker has no place before the ranges that it has had to forget", () => {
  const tracker = trackerAt(0);
  for (let range = 1; range <= 2 ** 17; range++) tracker.handled(job({ position: 2 * range }));
  assert.equal(tracker.place?.after, 0);
  tracker.handled(job({ position: 1_000_000 }));
  assert.equal(tracker.place, undefined);
});

test("a delivery of a consumer that has sent no place ends the earlier place", () => {
  const tracker = trackerAt(3);
  assert.equal(tracker.begin(job({ epoch: 2 })), true);
  assert.equal(tracker.place, undefined);
});
