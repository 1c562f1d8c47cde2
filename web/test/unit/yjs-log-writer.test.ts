// When the members of a stored document save.
import assert from "node:assert/strict";
import { test } from "node:test";
import { randomStretch } from "../../src/adapters/yjs/log-writer.ts";

test("in a room of any size, few members save before they can hear of the first one's entry", () => {
  const [wait, roundTrip, rounds] = [2000, 100, 50];
  let seed = 1;
  const random = (): number => {
    seed = (seed * 48271) % 2147483647;
    return seed / 2147483647;
  };
  for (const size of [1, 2, 10, 100, 500]) {
    const members = Array.from({ length: size }, () => ({ readOnly: false }));
    let entries = 0;
    for (let round = 0; round < rounds; round++) {
      const times = members.map(() => wait * randomStretch(members, random));
      const first = Math.min(...times);
      assert.ok(first >= wait && Math.max(...times) <= 2 * wait);
      entries += times.filter((time) => time < first + roundTrip).length;
    }
    assert.ok(entries < 2 * rounds, `${size} members made ${entries} entries in ${rounds} rounds`);
  }
});

test("read-only members do not delay saving", () => {
  const alone = randomStretch([{ readOnly: false }], () => 0.5);
  const audience = Array.from({ length: 100 }, () => ({ readOnly: true }));
  assert.equal(
    randomStretch([{ readOnly: false }, ...audience], () => 0.5),
    alone,
  );
  assert.equal(
    randomStretch(audience, () => 0.5),
    alone,
  );
});
