import assert from "node:assert/strict";
import { test } from "node:test";
import type { Port } from "../../src/layers/port.ts";
import { Losses } from "../../src/layers/queues/losses.ts";

test("a loss is told once, whether a delivery or an answer reports it first", () => {
  let warnings = 0;
  const losses = new Losses({ warn: () => warnings++ } as unknown as Port, "topic:///news");
  const answer = (revision: number): number => {
    losses.answer(revision, false);
    losses.warn();
    return warnings;
  };
  assert.equal(answer(1), 0);
  losses.reach(2);
  assert.equal(warnings, 1);
  losses.reach();
  assert.deepEqual([answer(1), answer(2), answer(3)], [1, 1, 2]);
  losses.reach(3);
  assert.equal(warnings, 2);
});
