import assert from "node:assert/strict";
import { test } from "node:test";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

test("a topic in MQTT's spelling is warned of, once", async (t) => {
  for (const name of ["devices/7/state", "devices.+.state"]) {
    const warnings = [];
    const me = await node.join(t, { warning: (warning) => warnings.push(warning) });
    for (const used of ["c++", "topic:///meant/so", "$users.a/b", name, name]) me.topic(used);
    assert.deepEqual(
      warnings.map(({ code, text }) => [code, text.includes(name)]),
      [["mqtt-spelling", true]],
    );
  }
});

test("durable needs a key that outlives the run", async (t) => {
  const subscribe = (me, handler = () => {}) => me.topic("news").subscribe(handler, { durable: "mine" });
  const passing = await node.join(t);
  await assert.rejects(subscribe(passing), { code: "bad-option", message: /store or seed/ });

  const seed = crypto.getRandomValues(new Uint8Array(32));
  const first = await node.join(t, { seed });
  await subscribe(first);
  await first.close();
  await passing.topic("news").publish("kept");
  const got = collect();
  await subscribe(await node.join(t, { seed }), ({ value }) => got.add(value));
  assert.deepEqual(await got, ["kept"]);
});
