// Many keys behind a bottleneck. node/internal/tests/slowlinktest/keys_test.go has the model for Go and the node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { utf8 } from "../../src/base/bytes.ts";
import { formText } from "../../src/base/value.ts";
import { EventQueue } from "../../src/layers/rooms/event-queue.ts";
import { Link } from "../../src/layers/rooms/link.ts";
import { SendLog } from "../../src/layers/rooms/log.ts";
import type { Member, RoomMessage } from "../../src/layers/rooms/types.ts";
import { type Answer, readPacket } from "../../src/layers/rooms/wire.ts";
import { sleep } from "../../src/layers/waiting.ts";
import { idle } from "../layers/fake-port.ts";
import { FaultyNode, Random } from "../layers/faulty-node.ts";

type Bottleneck = "rate limit" | "link" | "handler";

// How long the bottleneck needs for one value, in ms.
const valueTime = 10;

/** Joins a log to an event queue, and returns the function that sends what is due. */
function connect(port: FaultyNode["port"], log: SendLog, events: EventQueue, bottleneck: Bottleneck): () => void {
  let last = 0;
  let busyUntil = 0;
  const transmit = async (packet: Uint8Array): Promise<Answer> => {
    const { after, batches } = readPacket(packet);
    if (bottleneck === "rate limit" && port.now() < busyUntil) throw new Error("too fast");
    busyUntil = Math.max(busyUntil, port.now()) + batches.length * valueTime;
    if (bottleneck === "link") await sleep(port, busyUntil - port.now());
    for (const batch of after > last ? [] : batches.filter(({ seq }) => seq > last)) {
      last = batch.seq;
      events.pushBatch({ id: "sender" } as Member, batch, "relay");
    }
    return { last };
  };
  const pump = (): void => {
    log.drop(link.acknowledged);
    link.pump(bottleneck === "handler" ? Infinity : 12);
  };
  const ends = { sender: 1, target: 0 };
  const link = new Link({ port, log, ends, transmit, changed: pump, sendDatagrams: () => false });
  return pump;
}

async function play(bottleneck: Bottleneck, random: Random): Promise<void> {
  const { port } = new FaultyNode();
  const log = new SendLog(undefined);
  const events = new EventQueue(port, "room");
  const pump = connect(port, log, events, bottleneck);
  const keys = 20 + random.below(40);
  const overload = 2 + random.below(6);
  const unordered = random.pick([true, false]);
  const updates: number[] = Array(keys).fill(0);
  const got: number[] = [];
  events.on("message", async ({ value, latest }: RoomMessage) => {
    got.push(Number(value));
    if (latest) updates[Number(latest)]++;
    if (bottleneck === "handler") await sleep(port, valueTime);
  });
  events.start();
  let sent = 0;
  const send = (key: string): void =>
    log.add({ view: 2, to: 0, key, unordered: unordered && !!key }, log.everyone, formText, utf8(String(++sent)));
  for (let tick = 0; tick < 16 * overload; tick++) {
    if (tick % 4 === 0) send("");
    for (const key of updates.keys()) send(String(key));
    pump();
    await idle();
    await port.advance(Math.floor((keys * valueTime) / overload));
  }
  const share = got.length / keys;
  assert.ok(got.length < 0.6 * sent, "the bottleneck skipped too few values");
  assert.ok(Math.min(...updates) >= Math.max(share / 2, 1), `an equal share is ${share}: ${updates}`);
  await port.advance(10_000);
  const inOrder = got.every((value, i) => i === 0 || value > got[i - 1]);
  assert.ok(inOrder, "messages are out of order");
  assert.equal(got.at(-keys), sent - keys + 1, "some key lacks its last value");
}

for (const bottleneck of ["rate limit", "link", "handler"] as const)
  test(`behind a slow ${bottleneck}, each key gets half of an equal share, in order`, async () => {
    for (const seed of seeds(8)) await play(bottleneck, new Random(seed));
  });
