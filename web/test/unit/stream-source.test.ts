import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { openSource } from "../../src/layers/streams/source.ts";
import type { StreamSource } from "../../src/layers/streams/types.ts";

const refusal = { code: "unsupported-payload", message: /already read/ };

async function* chunks(): AsyncGenerator<Uint8Array> {
  yield Uint8Array.of(1);
  yield Uint8Array.of(2);
}

async function countChunks(given: StreamSource): Promise<number> {
  const source = openSource(given);
  let count = 0;
  while (!(await source.read()).done) count++;
  return count;
}

const oneShot: Record<string, () => StreamSource> = {
  "a generator": chunks,
  "a Node.js stream": () => Readable.from(chunks()),
  "a ReadableStream": () => new Blob(["a"]).stream(),
  "an iterable with one iterator": () => {
    const iterator = chunks();
    return { [Symbol.asyncIterator]: () => iterator };
  },
};

for (const [name, make] of Object.entries(oneShot)) {
  test(`${name} is refused during and after its first send, which stays whole`, async () => {
    const source = make();
    const first = countChunks(source);
    assert.throws(() => openSource(source), refusal);
    assert.equal(await first, await countChunks(make()));
    assert.throws(() => openSource(source), refusal);
  });
}

test("a stream that the application has read, or is reading, is refused", async () => {
  const [read, flowing, web] = [Readable.from(chunks()), Readable.from(chunks()), new Blob(["a"]).stream()];
  await Promise.all([read.toArray(), web.pipeTo(new WritableStream())]);
  flowing.on("data", () => {});
  for (const source of [read, flowing, web]) assert.throws(() => openSource(source), refusal);
});

test("an iterable can be sent again, unless it is then empty", async () => {
  const shared = chunks();
  const repeatable = { [Symbol.asyncIterator]: chunks };
  const empty = { async *[Symbol.asyncIterator]() {} };
  const wrapper = { [Symbol.asyncIterator]: () => ({ next: () => shared.next() }) };
  const counts = await Promise.all([repeatable, repeatable, empty, empty, wrapper].map(countChunks));
  assert.deepEqual(counts, [2, 2, 0, 0, 2]);
  await assert.rejects(countChunks(wrapper), refusal);
});
