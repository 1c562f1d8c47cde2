import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Permits } from "../../src/transport/permits.ts";

const bob = "runtime://example.org/bob";
const guest = "runtime://other.example/guest";

function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 0 });
  t.mock.method(performance, "now", () => Date.now());
  const state = { answers: true, sent: [] as string[], revoked: [] as string[] };
  const permits = new Permits({
    domain: "example.org",
    hasNode: () => true,
    send: (domain, type, body) => {
      state.sent.push(`${domain} ${type} ${JSON.stringify(body)}`);
      return state.answers;
    },
    revoke: (peer) => state.revoked.push(peer),
  });
  permits.opened(1, bob, { source: { user: "bob" } });
  permits.confirmed("example.org", { permitted: bob, permit: "first", expires: 60_000 });
  return { permits, state, pass: (time: number) => t.mock.timers.tick(time) };
}

test("a peer that the node does not confirm after a reconnect is revoked", (t) => {
  const { permits, state, pass } = setUp(t);
  permits.nodeChanged("example.org", true);
  assert.equal(state.sent.at(-1), `example.org subscribe {"peer":"${bob}","user":"bob","permit":"first"}`);
  permits.confirmed("other.example", { permitted: bob, permit: "not its matter" });
  pass(3999);
  assert.deepEqual(state.revoked, []);
  pass(1);
  assert.deepEqual(state.revoked, [bob]);
});

test("a peer stays while the node is away", (t) => {
  const { permits, state, pass } = setUp(t);
  permits.nodeChanged("example.org", true);
  permits.nodeChanged("example.org", false);
  pass(100_000);
  state.answers = false;
  permits.nodeChanged("example.org", true);
  pass(100_000);
  assert.deepEqual(state.revoked, []);
});

test("the node is asked again when the peer's token would expire, unless the connection has ended", (t) => {
  const { permits, state, pass } = setUp(t);
  pass(60_000);
  assert.equal(state.sent.length, 2);
  permits.confirmed("example.org", { permitted: bob, permit: "second", expires: 60_000 });
  permits.closed(1, bob);
  pass(60_000);
  assert.deepEqual(state.sent.slice(2), [`example.org unsubscribe {"peer":"${bob}"}`]);
});

test("an anonymous peer of another domain is confirmed by that domain's node", (t) => {
  const { permits, state } = setUp(t);
  const connection = { source: {} };
  permits.opened(2, guest, connection);
  permits.confirmed("other.example", { permitted: guest, permit: "", info: "only the own node may say this" });
  assert.deepEqual(connection.source, {});
  assert.equal(state.sent.at(-1), `other.example subscribe {"peer":"${guest}"}`);
});
