// When a member of a room asks whether the node still has it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Registration } from "../../src/layers/rooms/registration.ts";
import { Roster } from "../../src/layers/rooms/roster.ts";

async function joined(t) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const syncs = [];
  const port = {
    now: () => Date.now(),
    after(delay, action) {
      const timer = setTimeout(action, delay);
      return () => clearTimeout(timer);
    },
    self: () => ({ domain: "example.test" }),
    progress: () => ({ movedAt: -Infinity, roundTrip: 0, packetSize: 2048 }),
    node: () => ({ connected: true, renewable: false }),
    hasRulesFor: () => false,
    async request({ value }) {
      if (value.do === "sync") syncs.push(Date.now());
      return {};
    },
  };
  const self = { id: "runtime://example.test/a/rooms/1", address: "hyperty://a", runtime: "runtime://a" };
  const hooks = { changed: () => undefined, refused: assert.fail };
  const registration = new Registration(port, "room", new Roster(self), true, hooks);
  await setImmediate();
  async function pass(seconds, eachSecond) {
    for (let i = 0; i < seconds; i++) {
      t.mock.timers.tick(1000);
      await setImmediate();
      eachSecond?.();
    }
  }
  return { registration, syncs, pass };
}

test("packets on the socket replace the polls, which resume 3 s after the last one", async (t) => {
  const { registration, syncs, pass } = await joined(t);
  await pass(3);
  await pass(10, () => registration.sawSocketPacket());
  await pass(6);
  assert.deepEqual(syncs, [3000, 16_000, 19_000]);
});

test("a change of the connection is reported at once, whatever the socket brings", async (t) => {
  const { registration, syncs, pass } = await joined(t);
  await pass(1, () => registration.sawSocketPacket());
  registration.notice("reset");
  await setImmediate();
  assert.deepEqual(syncs, [1000]);
});
