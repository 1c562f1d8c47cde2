// Feeds that a real node writes straight to the members' sockets.
import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { collect, open, sharedNode } from "./clients.mjs";

const node = sharedNode();
const feedKind = 4;
const allowsAll = { message: { rules: [{ decision: true }] } };

/** A sender, and a receiver whose FEED envelopes pass `wire.filter`. That returns the envelopes to deliver. */
async function pair(t, options = {}) {
  const wire = { envelopes: [], filter: (envelope) => [envelope], socket: undefined };
  class Tapped extends WebSocket {
    emit(name, data, isBinary) {
      wire.socket = this;
      if (name !== "message" || !isBinary || data[0] !== feedKind) return super.emit(name, data, isBinary);
      wire.envelopes.push(data);
      for (const envelope of wire.filter(data)) super.emit(name, envelope, true);
      return true;
    }
  }
  const sender = await (await node.join(t)).join(t.name, { directLimit: 0 });
  const me = await open(t, node.url, { ...options, WebSocket: Tapped });
  const receiver = await me.join(t.name, { directLimit: 0 });
  /** Broadcasts values, and checks that the receiver gets these and nothing else. */
  async function exchange(...values) {
    const got = collect(values.length);
    const stops = [receiver.on("message", ({ value }) => got.add(value)), receiver.on("gap", () => got.add("gap"))];
    for (const value of values) await sender.broadcast(value);
    assert.deepEqual(await got, values);
    for (const stop of stops) stop();
  }
  async function untilOnSocket(value) {
    wire.envelopes = [];
    while (wire.envelopes.length === 0) await exchange(value);
  }
  await untilOnSocket("in confidence");
  return { me, wire, exchange, untilOnSocket };
}

for (const encryption of ["prefer", "require", "off"]) {
  test(`a feed on the socket follows the encryption "${encryption}"`, async (t) => {
    const { wire, exchange } = await pair(t, { encryption });
    await exchange("in confidence");
    assert.equal(Buffer.concat(wire.envelopes).includes("in confidence"), encryption === "off");
  });
}

test("the member's reports keep the feed on the socket", async (t) => {
  const { wire, exchange } = await pair(t);
  wire.envelopes = [];
  for (let n = 0; n < 300; n++) await exchange(n);
  assert.equal(wire.envelopes.length, 300);
});

test("repeated, altered and cut packets are dropped, and the session fills the hole", async (t) => {
  const { wire, exchange, untilOnSocket } = await pair(t);
  wire.filter = (envelope) => [envelope, envelope];
  await exchange("once");
  wire.filter = (envelope) => [envelope.subarray(0, 3), Buffer.concat([envelope, Buffer.of(0)])];
  await exchange("repaired");
  wire.filter = (envelope) => [envelope];
  await untilOnSocket("again");
});

test("a member resumes from its position after a reconnect", async (t) => {
  const { wire, exchange, untilOnSocket } = await pair(t);
  wire.filter = () => {
    wire.socket.terminate();
    wire.filter = (envelope) => [envelope];
    return [];
  };
  await exchange("one", "two", "x".repeat(100_000), "three");
  await untilOnSocket("again");
});

test("a policy moves the feed into the session, where it applies", async (t) => {
  const { me, wire, exchange, untilOnSocket } = await pair(t);
  await me.setPolicy(allowsAll);
  await exchange("one");
  wire.envelopes = [];
  await exchange("two");
  assert.deepEqual(wire.envelopes, []);
  await me.setPolicy();
  await untilOnSocket("again");
});
