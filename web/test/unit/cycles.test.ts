import assert from "node:assert/strict";
import { test } from "node:test";
import { CycleDetector } from "../../src/api/cycles.ts";
import type { Pending, PendingCalls } from "../../src/api/pending.ts";
import type { Sender } from "../../src/api/sender.ts";
import type { Outbox } from "../../src/core/outbox.ts";
import type { Run } from "../../src/core/run.ts";

test("deadlock probes follow no call to a node's services", () => {
  const probed: string[] = [];
  const sender = { send: async (_from: string, to: string): Promise<number> => probed.push(to) };
  const detector = new CycleDetector({} as PendingCalls, {} as Outbox, sender as unknown as Sender);
  const run = { inbox: { address: "hyperty://example.com/me" } } as Run;
  const names = ["destinations", "destinations/room-logs", "destinations2"];
  const calls = names.map((name, id) => ({ id, to: `hyperty://example.com/${name}`, call: { run } }) as Pending);
  detector.start(run, calls);
  assert.deepEqual(probed, ["hyperty://example.com/destinations2"]);
});
