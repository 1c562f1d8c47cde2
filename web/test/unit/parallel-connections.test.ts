import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Bytes } from "../../src/base/bytes.ts";
import type { Event } from "../../src/base/lines.ts";
import { ParallelLimits } from "../../src/transport/parallel/limits.ts";
import { ParallelConnections } from "../../src/transport/parallel/parallel-connections.ts";
import { acknowledgement, cutIntoPieces, Reassembly } from "../../src/transport/parallel/pieces.ts";

const oneWay = 50; // ms
const bytesPerMs = 300; // of each connection

/** A data channel to a distant peer that acknowledges pieces, and notes the frames that it has whole. */
class Channel {
  readyState = "connecting";
  bufferedAmount = 0;
  /** Nothing arrives any more. */
  dead = false;
  onopen: (() => void) | undefined;
  onclose: (() => void) | undefined;
  onmessage: ((event: { data: ArrayBuffer }) => void) | undefined;
  readonly #deliver: (message: Bytes) => void;
  #busyUntil = 0;

  constructor(deliver: (message: Bytes) => void) {
    this.#deliver = deliver;
    setTimeout(() => {
      this.readyState = "open";
      this.onopen?.();
    }, 4 * oneWay);
  }

  send(message: Bytes): void {
    this.bufferedAmount += message.length;
    this.#busyUntil = Math.max(this.#busyUntil, Date.now()) + message.length / bytesPerMs;
    setTimeout(() => this.#arrive(message), this.#busyUntil - Date.now() + oneWay);
  }

  close(): void {
    this.readyState = "closing";
    setTimeout(() => this.onclose?.(), Math.max(0, this.#busyUntil - Date.now()) + 2 * oneWay);
  }

  #arrive(message: Bytes): void {
    if (this.dead) return;
    this.bufferedAmount -= message.length;
    this.#deliver(message);
    if (message[0] === 0) setTimeout(() => this.onmessage?.({ data: acknowledgement.buffer }), oneWay);
  }
}

/** The connections to one peer in virtual time, once the first is live. */
async function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 0 });
  t.mock.method(performance, "now", () => Date.now());
  const channels: Channel[] = [];
  const events: Event[] = [];
  const missing = new Set<number>();
  const reassembly = new Reassembly();
  const deliver = (message: Bytes): void => {
    const frame = message[0] === 0 ? reassembly.add(message) : message;
    if (frame) missing.delete(new DataView(frame.buffer).getUint32(1));
  };
  class Connection {
    readonly localDescription = { sdp: "" };
    readonly channel = new Channel(deliver);
    constructor() {
      channels.push(this.channel);
    }
    createDataChannel = () => this.channel;
    setLocalDescription = async () => undefined;
    setRemoteDescription = async () => undefined;
    getStats = async () => new Map([["pair", { type: "candidate-pair", selected: true, currentRoundTripTime: 0.1 }]]);
    close(): void {
      this.channel.dead = true;
    }
  }
  const connections = new ParallelConnections(
    {
      RTCPeerConnection: Connection as unknown as typeof RTCPeerConnection,
      configuration: () => ({ iceServers: [] }),
      stub: 1,
      push: (event) => events.push(event),
      signal: () => undefined,
      pathFound: () => undefined,
      warn: ({ text }) => assert.fail(text),
    },
    new ParallelLimits(16, { size: 1 }),
  );
  const last = (...verbs: string[]) => events.filter(({ verb }) => verbs.includes(verb)).at(-1);
  const blocked = () => last("stub-blocked", "stub-writable")?.verb === "stub-blocked";
  const parallel = (): boolean => {
    const event = last("stub-parallel");
    return event?.verb === "stub-parallel" && event.parallel;
  };
  let sent = 0;
  const fill = (): void => {
    while (!blocked()) {
      const frame = new Uint8Array(20_000).fill(1);
      new DataView(frame.buffer).setUint32(1, ++sent);
      missing.add(sent);
      connections.send(frame);
    }
  };
  const until = async (done: () => boolean, eachStep?: () => void): Promise<void> => {
    while (!done()) {
      assert.ok(Date.now() < 60_000, `timed out waiting for ${done}`);
      eachStep?.();
      t.mock.timers.tick(5);
      await setImmediate();
    }
  };
  connections.first.dial();
  connections.described("a=hyroute-connections:16\r\n");
  await until(() => channels[0]!.readyState === "open");
  return { connections, channels, events, missing, parallel, fill, until };
}

for (const { name, dead, arrives } of [
  { name: "delivers the pieces that are queued or in flight", dead: () => false, arrives: true },
  { name: "repeats the pieces of a dead connection", dead: (index: number) => index === 1, arrives: true },
  { name: "gives up on a peer that is gone", dead: () => true, arrives: false },
]) {
  test(`closing ${name}`, async (t) => {
    const { connections, channels, events, missing, parallel, fill, until } = await setUp(t);
    await until(parallel, fill);
    await until(() => missing.size === 0);
    fill();
    assert.ok(parallel() && missing.size > 8);
    for (const [index, channel] of channels.entries()) channel.dead = dead(index);
    const reported = events.length;
    let closed = false;
    connections.close().then(() => {
      closed = true;
    });
    await until(() => closed);
    assert.equal(missing.size === 0, arrives, `${missing.size} frames never arrived`);
    assert.deepEqual(events.slice(reported), []);
    assert.ok(channels.every((channel) => channel.dead));
  });
}

for (const { pause, kept } of [
  { pause: 1000, kept: true },
  { pause: 12_000, kept: false },
]) {
  test(`an incomplete frame is ${kept ? "kept" : "dropped"} ${pause} ms after the last extra connection`, async (t) => {
    const { connections, channels, events, until } = await setUp(t);
    const [begin, end] = cutIntoPieces(new Uint8Array(20_000).fill(1), 0);
    connections.extras.signalled("1 1 offer\n");
    await until(() => channels[1]?.readyState === "open");
    channels[1]!.onmessage!({ data: begin!.slice().buffer });
    connections.extras.signalled("1 1 bye\n");
    const due = Date.now() + pause;
    await until(() => Date.now() >= due);
    channels[0]!.onmessage!({ data: end!.slice().buffer });
    const frames = events.filter(({ verb }) => verb === "frame-received");
    assert.equal(frames.length, kept ? 1 : 0);
  });
}

test("a peer may open 32 extra connections at once, and then one a second", async (t) => {
  const { connections, channels } = await setUp(t);
  const accepted: number[] = [];
  for (const pause of [0, 1, 3000, 60_000]) {
    t.mock.timers.tick(pause);
    const before = channels.length;
    for (let number = 1; number <= 40; number++) {
      connections.extras.signalled(`1 ${number} offer\n`);
      connections.extras.signalled(`1 ${number} bye\n`);
    }
    await setImmediate();
    accepted.push(channels.length - before);
  }
  assert.deepEqual(accepted, [32, 0, 3, 32]);
});
