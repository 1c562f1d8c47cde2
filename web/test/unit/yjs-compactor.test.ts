// Whose turn it is to compact a stored document.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Doc } from "yjs";
import { Compactor } from "../../src/adapters/yjs/compactor.ts";
import { Peers } from "../../src/adapters/yjs/peers.ts";

test("the turns begin anew after another member's snapshot, even if the timer has not run meanwhile", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const read = t.mock.fn(() => []);
  const log = { info: { snapshotBytes: 0, entryBytes: 0, entries: 0 }, read };
  let rank = 1;
  const hooks = { rank: () => rank, setCompacting() {}, readBack: async () => undefined, failed: assert.ifError };
  const compactor = new Compactor(log as never, { doc: new Doc(), stored: {} } as never, false, hooks);
  const noteEntries = (entries: number): void => {
    log.info.entries = entries;
    compactor.watch();
  };
  const pass = async (time: number): Promise<void> => {
    now += time;
    t.mock.timers.tick(time);
    await new Promise(setImmediate);
  };

  noteEntries(2000);
  noteEntries(1); // the first member has compacted
  now += 60_000; // as in a hidden tab
  noteEntries(2000);
  rank = 0; // it has told the first member of its faster link, but too late
  await pass(1000);
  assert.equal(read.mock.callCount(), 0, "it has not left the first member its turn");
  await pass(6000);
  assert.equal(read.mock.callCount(), 1, "it has not taken its own turn");
});

test("two members agree on who is first, also while one of them is not ready", () => {
  const members = [{ id: "older" }, { id: "returned" }];
  for (const slowness of [6, 7, 8]) {
    const statuses = [
      { ready: true, stores: true, compacts: false, slowness: 7 },
      { ready: false, stores: true, compacts: false, slowness },
    ];
    const ranks = members.map((self, index) => {
      const peers = new Peers({ members, self } as never);
      const other = peers.of(members[1 - index] as never);
      other.setStatus({ ...statuses[1 - index], compacts: true } as never, 0, false);
      assert.equal(peers.rank(statuses[index]!.slowness), 1, "the other has begun before it heard of this one");
      other.setStatus(statuses[1 - index] as never, 0, false);
      return peers.rank(statuses[index]!.slowness);
    });
    assert.deepEqual(ranks, slowness < 7 ? [1, 0] : [0, 1]);
  }
});
