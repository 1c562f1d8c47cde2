// Unordered values on a direct path that loses, delays and repeats datagrams. host/internal/rooms/unordered_test.go has
// the same model.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { hex } from "../../src/base/bytes.ts";
import { datagramTag, encodeDatagrams, readPacket } from "../../src/layers/rooms/wire.ts";
import { idle } from "../layers/fake-port.ts";
import { FaultyNode, Random } from "../layers/faulty-node.ts";

function addLossyPath(node, random) {
  const { port } = node;
  const path = { loss: 0, reliable: 0 };
  port.sendDatagrams = (peer, datagrams) => {
    for (const datagram of random.pick([datagrams, [...datagrams, ...datagrams]]))
      if (random.below(100) >= path.loss)
        port.after(random.below(70), () => node.rooms.receiveDatagram(peer, datagram));
    return true;
  };
  node.uplink = ({ fields: { request: to, from }, value, answer }, arrive) => {
    const receive = port.endpoints.get(to);
    if (!receive) return arrive();
    path.reliable += readPacket(value).batches.length;
    const reply = (status, { last }) => answer({ status, json: { last }, path: "direct" });
    port.after(30, () => receive({ from, to, value, path: "direct" }, reply));
  };
  return path;
}

async function run(random) {
  const node = new FaultyNode();
  const path = addLossyPath(node, random);
  const options = { directLimit: 16, state: 1, ...random.pick([{}, { secret: undefined }]) };
  const [sender, receiver] = [await node.join(options), await node.join(options)];
  const [sent, got, wrong] = [{}, {}, []];
  receiver.on("gap", () => wrong.push("a gap"));
  receiver.on("message", ({ value, broadcast, latest }) => {
    const slot = `${broadcast} ${latest}`;
    const step = value - (got[slot] ?? 0);
    if (latest ? step < 1 : step !== 1) wrong.push(`${Number(value)} after ${got[slot]} in ${slot}`);
    got[slot] = Number(value);
  });
  const send = async (broadcast, options, size, pause) => {
    const slot = `${broadcast} ${options.latest}`;
    sent[slot] = (sent[slot] ?? 0) + 1;
    const value = String(sent[slot]).padStart(size);
    await (broadcast ? sender.broadcast(value, options) : sender.send(receiver.self, value, options));
    await idle();
    await node.port.advance(pause);
  };
  const move = async (loss) => {
    Object.assign(path, { loss, reliable: 0 });
    for (let i = 0; i < 25; i++) await send(true, { latest: "a", unordered: true }, 1, 33);
    assert.ok(sent["true a"] - got["true a"] <= 3, `values are late with ${loss}% loss`);
  };
  await move(0);
  await move(0);
  assert.equal(path.reliable, 0, "steady values took the reliable route");
  await move(100);
  for (let step = 0; step < 60; step++) {
    path.loss = random.pick([0, 30, 100]);
    const latest = random.pick([undefined, "a", "a", "a", "b"]);
    const options = { latest, unordered: !!latest && random.below(10) > 0 };
    const size = random.pick([1, 1, 1, 1, 900, 1500, 9000]);
    await send(random.pick([true, false]), options, size, random.pick([0, 10, 33, 250]));
  }
  await node.port.advance(5000);
  assert.deepEqual([wrong, got], [[], sent]);
}

test("values of a key come in order and once, and the last one arrives", async () => {
  for (const seed of seeds(30))
    await run(new Random(seed)).catch((cause) => {
      throw new Error(`seed ${seed}: ${cause.message}`, { cause });
    });
});

test("a datagram is the same as in Go", () => {
  const batch = { seq: 3, view: 25, to: 0, key: "k", body: Uint8Array.of(4, 7) };
  assert.deepEqual(encodeDatagrams(datagramTag("a", "b", 20), 20, [batch]).map(hex), ["853de262030500016b020407"]);
});
