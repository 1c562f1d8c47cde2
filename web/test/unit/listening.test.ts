import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Listening } from "../../src/cloudflare/listening.ts";
import type { SqlStore } from "../../src/cloudflare/sql-store.ts";

const day = 24 * 60 * 60_000;

/** A listening object at a node without storage, which answers requests for a dial with `failure`. */
function listen(t: TestContext, connected: boolean, failure: string | undefined) {
  const node = { now: day, connected, failure, told: 0 };
  t.mock.method(Date, "now", () => node.now);
  let record = "null";
  const store = {
    getJson: () => JSON.parse(record) ?? undefined,
    putJson(_key: string, value: unknown) {
      record = JSON.stringify(value);
    },
  };
  const listening = new Listening(store as unknown as SqlStore, {
    connected: () => node.connected,
    durable: () => false,
    tellNode: () => node.told++,
    requestDial: () => (node.failure ? Promise.reject(new Error(node.failure)) : Promise.resolve()),
    rescheduled: () => undefined,
  });
  listening.set(true);
  /** Fires the alarms of ten days, and returns the days until the last one. */
  async function daysOfChecks(): Promise<number> {
    const start = node.now;
    while (listening.checkAt < start + 10 * day) {
      node.now = listening.checkAt;
      await listening.check();
    }
    return Math.round((node.now - start) / day);
  }
  return { node, listening, daysOfChecks };
}

for (const connected of [false, true]) {
  test(`an object ${connected ? "with" : "without"} a socket gives up on its node after a week`, async (t) => {
    const { node, listening, daysOfChecks } = listen(t, connected, "connection refused");
    assert.equal(await daysOfChecks(), 7);
    node.connected = true;
    node.failure = undefined;
    listening.dialled();
    listening.working();
    assert.equal(await daysOfChecks(), 10);
  });
}

test("an object that an operator has removed stops asking", async (t) => {
  const { daysOfChecks } = listen(t, false, "cannot ask the node to connect a: http://localhost/ws: 410 removed");
  assert.equal(await daysOfChecks(), 0);
});

test("an object tells the node once that it has started after a dial", (t) => {
  const { node, listening } = listen(t, true, undefined);
  node.told = 0;
  listening.working();
  listening.dialled();
  assert.equal(node.told, 0);
  listening.working();
  listening.working();
  assert.equal(node.told, 1);
});
