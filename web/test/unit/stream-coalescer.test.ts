import assert from "node:assert/strict";
import { test } from "node:test";
import { after } from "../../src/base/clock.ts";
import { Coalescer } from "../../src/layers/streams/coalescer.ts";
import { maxBody } from "../../src/layers/streams/packet.ts";
import { openSource } from "../../src/layers/streams/source.ts";

const never = new Promise(() => {});

/** Only the source moves the clock. */
function coalesce(source: (clock: { now: number }) => AsyncIterable<Uint8Array>): Coalescer {
  const clock = { now: 0 };
  return new Coalescer(openSource(source(clock)), { now: () => clock.now, after });
}

test("small chunks fill packets, also from a source that reuses its memory", async () => {
  const chunks = Array.from({ length: 20 }, (_, i) => Buffer.alloc(maxBody / 8, i));
  const reader = coalesce(async function* () {
    const memory = Buffer.alloc(maxBody / 8);
    for (const chunk of chunks) yield memory.fill(chunk);
  });
  for (const first of [0, 8, 16])
    assert.deepEqual((await reader.read()).value, new Uint8Array(Buffer.concat(chunks.slice(first, first + 8))));
  assert.ok((await reader.read()).done);
});

test("a large chunk, and one of a slow source, wait for no timer", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [large, small] = [new Uint8Array(maxBody), new Uint8Array(1)];
  const reader = coalesce(async function* (clock) {
    yield large;
    clock.now += 5;
    yield small;
    await never;
  });
  assert.equal((await reader.read()).value, large);
  assert.equal((await reader.read()).value, small);
});

test("a burst leaves when the source pauses", async () => {
  const reader = coalesce(async function* () {
    yield* [Uint8Array.of(1), Uint8Array.of(2)];
    await never;
  });
  assert.deepEqual((await reader.read()).value, Uint8Array.of(1, 2));
});

test("a failure comes after the chunks before it", async () => {
  const reader = coalesce(async function* () {
    yield Uint8Array.of(1);
    throw new Error("broken");
  });
  assert.deepEqual((await reader.read()).value, Uint8Array.of(1));
  await assert.rejects(reader.read(), /broken/);
});
