// Whatever a node does with one entry of a log with a secret, a member that pages back to the start gets nothing twice,
// and all or a gap. host/internal/rooms/log_history_test.go is the same in Go.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import type { RoomLog, RoomLogItem } from "../../src/layers/rooms/stored/types.ts";
import { FaultyNode, Random, type StoredEntry } from "../layers/faulty-node.ts";

/** Returns the IDs of the entries that remain. They end with one of each writer, which alone could go unnoticed. */
async function fillAndErase(node: FaultyNode, logs: RoomLog[], random: Random): Promise<string[]> {
  const ids = [await logs[0]!.append("first")];
  for (let step = 0; step < 30; step++) {
    node.log.full = random.below(5) === 0; // the writer's next entry vouches for this hole
    const id = await random
      .pick(logs)
      .append(step)
      .catch(() => undefined);
    if (id && random.below(3) === 0) assert.equal(await random.pick(logs).erase(id), true);
    else if (id) ids.push(id);
  }
  node.log.full = false;
  for (const log of logs) ids.push(await log.append("last"));
  return ids;
}

function spoil(all: StoredEntry[], id: string, fault: number): StoredEntry[] {
  const at = all.findIndex(({ writer, first }) => `${writer}-${first}` === id);
  const target = all[at]!;
  if (fault === 0) return all.filter((other) => other !== target);
  if (fault === 1) return [target, ...all];
  const proofs = [target.entry, all.find(({ erased }) => erased)?.entry];
  all[at] = { ...target, erased: true, entry: proofs[fault - 2] ?? new Uint8Array() };
  return all;
}

async function pageBack(log: RoomLog, random: Random): Promise<RoomLogItem[]> {
  const items: RoomLogItem[] = [];
  for (let count = -1; count < items.length;) {
    count = items.length;
    const page: RoomLogItem[] = [];
    for await (const item of log.read({ last: 1 + random.below(6), before: items[0], follow: false })) page.push(item);
    items.unshift(...page);
  }
  return items;
}

for (const honest of [true, false])
  test(`pages and erasures, from ${honest ? "an honest" : "a faulty"} node`, async () => {
    for (const seed of seeds(40)) {
      const random = new Random(seed);
      const node = new FaultyNode();
      node.log.history = (all) => all;
      const logs: RoomLog[] = [];
      for (let i = 0; i < 3; i++) logs.push(await (await node.join()).openLog({ live: false }));
      const want = await fillAndErase(node, logs, random);
      const spoilt = random.pick(want.slice(0, -logs.length));
      if (!honest) node.log.history = (all) => spoil(all, spoilt, seed % 5);
      const items = await pageBack(logs[0]!, random);
      const got = items.flatMap((item) => (item.type === "entry" ? [item.id] : []));
      assert.equal(new Set(got).size, got.length, `seed ${seed}`);
      assert.equal(
        items.some(({ type }) => type === "gap"),
        !honest,
        `seed ${seed}`,
      );
      if (honest) assert.deepEqual(got, want, `seed ${seed}`);
    }
  });
