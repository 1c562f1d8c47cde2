import assert from "node:assert/strict";
import { test } from "node:test";
import type { Resource } from "../../src/base/resource.ts";
import { QueueConsumer, type SavedConsumer } from "../../src/layers/queues/consumer.ts";
import { Requests } from "../../src/layers/queues/requests.ts";
import { TopicServices } from "../../src/layers/queues/topic-services.ts";
import { type Action, FakePort, idle } from "../layers/fake-port.ts";

const at = "topic:///prices";
const savedBy080: SavedConsumer = {
  to: "runtime://example.com/me/consumer",
  terms: '["topic:///prices",null,1,null,null]',
  seen: [1, 4],
  revision: 2,
};

/** Continues a consumer that the node still has. Returns its requests, and its `retains` before the node answers. */
async function resume(saved: SavedConsumer): Promise<{ asked: unknown[]; retains: boolean | undefined }> {
  const actions: Action[] = [];
  const port = new FakePort((action) => actions.push(action));
  const requests = new Requests(port);
  let resource: Resource<SavedConsumer> | undefined;
  const slot = {
    saved,
    lostAt: undefined,
    interrupted: false,
    intact: () => true,
    discard: () => assert.fail("the saved consumer is discarded"),
    fill: (filled: Resource<SavedConsumer>) => {
      resource = filled;
    },
  };
  const consumer = new QueueConsumer(port, requests, new TopicServices(port, requests), at, () => {}, {}, slot);
  const resumed = consumer.resume(true);
  await idle();
  const { retains } = resource!.save!(false);
  const asked = actions.map(({ value, answer }) => {
    answer!({ json: { revision: 2 } });
    const head = JSON.parse(new TextDecoder().decode(value as Uint8Array));
    return { do: head.do, at: head.at, to: head.to, retained: head.retained };
  });
  await resumed;
  return { asked, retains };
}

test("a consumer that an object of 0.8.0 has saved without `retains` asks for the retained messages", async () => {
  const asked = [{ do: "consume", at, to: savedBy080.to, retained: true }];
  assert.deepEqual(await resume(savedBy080), { asked, retains: true });
});

test("a consumer that is known to have had no retained messages asks for nothing", async () => {
  assert.deepEqual(await resume({ ...savedBy080, retains: false }), { asked: [], retains: false });
});
