import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Identity } from "../../src/base/identity.ts";
import { Peers } from "../../src/transport/peers.ts";

const identity = await Identity.load(new Uint8Array(32), () => assert.fail("a seed needs no stored key"));
const url = (letter: string): string => `runtime://example.org/${letter.repeat(32)}`;

/** The peers of the runtime "m" in virtual time. A peer's letter names its stub and its attempt. */
function setUp(t: TestContext, accepted = () => true) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 0 });
  t.mock.method(performance, "now", () => Date.now());
  const made: number[] = [];
  const sent: string[] = [];
  class Connection {
    constructor() {
      made.push(Date.now());
    }
    createDataChannel = () => ({});
    setLocalDescription = () => new Promise(() => undefined);
    close = () => undefined;
  }
  const peers = new Peers({
    runtime: url("m"),
    identity,
    RTCPeerConnection: Connection as unknown as typeof RTCPeerConnection,
    iceServers: undefined,
    ice: undefined,
    named: () => [],
    accepted,
    push: () => undefined,
    send: (peer, text) => sent.push(`${JSON.parse(text).body.kind} ${peer.at(-1)}`),
    nodes: { domain: "example.org", hasNode: () => true, send: () => false },
    warn: ({ text }) => assert.fail(text),
  });
  const forEach = (action: (number: number, peer: string) => void) => (letters: string) => {
    for (const letter of letters) action(letter.charCodeAt(0), url(letter));
  };
  return {
    peers,
    made,
    sent,
    dial: forEach((number, peer) => peers.dial(number, peer, number)),
    withdraw: forEach((number, peer) => {
      peers.signal(peer, "bye", number, "");
      peers.close(number);
    }),
    pass(time: number): void {
      for (let i = 0; i < time; i++) t.mock.timers.tick(1);
    },
  };
}

for (const peer of "az") {
  test(`the only dial begins at once, to the peer ${peer}`, (t) => {
    const { dial, made } = setUp(t);
    dial(peer);
    assert.deepEqual(made, [0]);
  });
}

test("dials to higher URLs are spread out, and those to lower ones come last", (t) => {
  const { dial, pass, made } = setUp(t);
  dial("wxayz");
  pass(2000);
  assert.deepEqual(made, [0, 0, 15, 30, 300]);
});

test("a dial that gives way to the peer's offer costs no connection and no signal", async (t) => {
  const { peers, dial, withdraw, pass, made, sent } = setUp(t);
  dial("ab");
  pass(100);
  withdraw("ab");
  pass(2000);
  await peers.signalling.drained();
  assert.deepEqual({ made, sent }, { made: [0], sent: ["bye a"] });
});

test("the core's repeat ends the wait, as the timers of a hidden page are late", (t) => {
  const { dial, pass, made } = setUp(t);
  dial("ab");
  pass(10);
  dial("b");
  pass(2000);
  assert.deepEqual(made, [0, 10]);
});

test("dials that waited for the ICE servers take turns too, and each begins once", (t) => {
  const { peers, dial, pass, made } = setUp(t, () => false);
  dial("axy");
  pass(100);
  peers.serversNamed();
  pass(100);
  peers.serversNamed();
  pass(2000);
  assert.deepEqual(made, [100, 115, 400]);
});

test("nothing begins after closing", async (t) => {
  const { peers, dial, pass, made } = setUp(t);
  dial("wxya");
  await peers.closeAll();
  pass(2000);
  assert.deepEqual(made, [0, 0]);
});
