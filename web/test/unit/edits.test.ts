import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { applyEdits, findEdits } from "../../src/base/edits.ts";
import { Random } from "../layers/faulty-node.ts";

const text = (value: unknown): string => JSON.stringify([value]);
const copy = <T>(value: T): T => JSON.parse(text(value))[0];
const fields = ["id", "a", "b", "7", "length", "__proto__", "constructor", "toJSON"];
const leaves = [0, 1, 2, "", "x", true, null, undefined, Infinity, new Date(0), Uint8Array.of(1), () => 3];

function generate(random: Random, depth: number): unknown {
  const kind = depth === 0 ? 0 : random.below(3);
  if (kind === 0) return random.pick(leaves);
  const items = Array.from({ length: random.below(6) }, () => generate(random, depth - 1));
  return kind === 1 ? items : Object.fromEntries(items.map((item) => [random.pick(fields), item]));
}

/** A similar value: some entries are changed, removed, added or moved. */
function vary(random: Random, value: unknown): unknown {
  if (random.below(12) === 0) return generate(random, 3);
  if (!Array.isArray(value) && Object.getPrototypeOf(value ?? 0) !== Object.prototype) return value;
  const entries = Object.entries(value as object).map(([key, item]): [string, unknown] => [key, vary(random, item)]);
  const removed = entries.splice(random.below(entries.length * 3), random.below(3));
  const added = random.pick([[], [], removed, [[random.pick(fields), generate(random, 2)] as [string, unknown]]]);
  entries.splice(random.below(entries.length + 1), 0, ...added);
  return Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

for (const seed of seeds(3)) {
  test(`stored edits give the JSON of the new value, and equal values need none (seed ${seed})`, () => {
    const random = new Random(seed);
    let value = generate(random, 4);
    let stored = copy(value);
    for (let step = 0; step < 3000; step++) {
      value = step % 50 === 0 ? generate(random, 4) : vary(random, value);
      stored = applyEdits(stored, copy(findEdits(stored, value)));
      assert.equal(text(stored), text(value));
      assert.deepEqual(findEdits(stored, value), []);
    }
    assert.deepEqual(Object.keys(Object.prototype), []);
  });
}

test("the edits of a long list name only the entries that differ", () => {
  const members = Array.from({ length: 200 }, (_, number) => ({ number, history: { last: 0 } }));
  const later = structuredClone(members);
  later[150]!.history.last = 5;
  later.splice(3, 1);
  later.push({ number: 200, history: { last: 0 } });
  assert.deepEqual(findEdits(members, later), [
    [[3], [], 1],
    [[149, "history", "last"], 5],
    [[199], [later[199]], 0],
  ]);
});
