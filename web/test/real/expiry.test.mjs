import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("a message that expires while it is prefetched does not reach the handler", async (t) => {
  const me = await node.join(t, { seed: crypto.getRandomValues(new Uint8Array(32)) });
  for (const options of [{}, { durable: "d", credit: 10 }]) {
    const topic = me.topic(`calls-${options.durable}`);
    const [wake, got] = [collect(), collect(2)];
    await topic.subscribe((m) => {
      got.add([m.value, m.expires]);
      return wake;
    }, options);
    await topic.publish("first");
    await topic.publish("stale", { ttl: 100 });
    await topic.publish("fresh", { ttl: 600_000 });
    await sleep(1000);
    wake.add();
    assert.deepEqual(await got, [
      ["first", undefined],
      ["fresh", undefined],
    ]);
  }
});
