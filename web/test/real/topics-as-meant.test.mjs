import assert from "node:assert/strict";
import { test } from "node:test";
import { sharedNode } from "./clients.mjs";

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
