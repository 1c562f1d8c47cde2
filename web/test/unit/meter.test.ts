import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Meter } from "../../src/transport/meter.ts";

// The Go meter writes these traces, and its tests check what the steps achieve.
const traces = readFileSync(new URL("../../../internal/pacing/testdata/traces.txt", import.meta.url), "utf8");

for (const trace of traces.trim().split("\n\n")) {
  const [name, ...lines] = trace.split("\n");
  test(`the meter replays: ${name}`, () => {
    let lastMark = 0;
    const meter = new Meter((id) => {
      lastMark = id;
    });
    assert.ok(lines.length > 50);
    for (const line of lines) {
      const [call, now, argument] = line.split(" ");
      meter[call](Number(now), Number(argument));
      const { limit, roundTrip } = meter.controller;
      const state = [limit, roundTrip, lastMark, meter.full, meter.movedAt === Number(now)];
      assert.equal([call, now, argument, ...state].join(" "), line);
    }
  });
}

test("a node that was sent no mark does not limit the uplink", () => {
  const meter = new Meter(assert.fail);
  meter.sent(0, 1 << 20);
  assert.equal(meter.full, false);
});
