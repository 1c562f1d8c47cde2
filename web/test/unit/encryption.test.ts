// Two encrypting relays on a simulated node, under generated faults.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTask } from "node:timers/promises";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { type Bytes, fromUtf8, hex, utf8 } from "../../src/base/bytes.ts";
import { fingerprint } from "../../src/base/fingerprint.ts";
import { nameEnvelope } from "../../src/base/frame.ts";
import { Identity } from "../../src/base/identity.ts";
import { type KeyRecord, SavedKeys } from "../../src/storage/saved-keys.ts";
import { prepareUnload } from "../../src/transport/encryption/cipher.ts";
import { EncryptedRelay } from "../../src/transport/encryption/encrypted-relay.ts";
import { FrameBuffers } from "../../src/transport/frame-buffers.ts";
import { Outflow } from "../../src/transport/outflow.ts";
import { Privacy } from "../../src/transport/privacy.ts";

const marker = "marked plaintext ";
const hour = 3_600_000;
const replayHandle = 2;

/** A runtime, with its side of the node. */
class End {
  url = "";
  other!: End;
  relay!: EncryptedRelay;
  keys!: SavedKeys;
  prekey = "";
  blocked = false;
  sent = 0;
  readonly received: number[] = [];
  /** Received through `replay`. A frame that was lost under an earlier key is only late, and the session orders it. */
  readonly late: number[] = [];
  readonly frames: Bytes[] = [];
  #identity!: Identity;
  #out!: Outflow;

  /** Starts a run, with the keys of an earlier one. */
  async start(saved?: KeyRecord): Promise<void> {
    this.#identity ??= await Identity.load(crypto.getRandomValues(new Uint8Array(32)), () => assert.fail());
    this.url = `runtime://example.org/${this.#identity.id}`;
    this.stop();
    const options: ConstructorParameters<typeof EncryptedRelay>[0] = {
      runtime: this.url,
      identity: this.#identity,
      privacy: new Privacy("example.org", "require"),
      buffers: new FrameBuffers(),
      push: (make, payload) => {
        const event = make(1);
        if (event.verb !== "frame-received") return;
        const list = event.handle === replayHandle ? this.late : this.received;
        list.push(Number(fromUtf8(payload!)?.slice(marker.length)));
      },
      complain: () => {},
      warn: () => {},
    };
    this.keys = new SavedKeys(saved);
    this.relay = new EncryptedRelay(options, this.keys);
    this.prekey = await this.relay.prekey();
  }

  connect(supervised = true): void {
    this.stop();
    const send = (data: Bytes | string) => this.#route(data);
    const socket = { send, readyState: 1, bufferedAmount: 0, supervised } as unknown as WebSocket;
    const changed = (blocked: boolean): void => {
      this.blocked = blocked;
    };
    this.#out = new Outflow(socket, changed, () => this.relay.queued);
    this.relay.attach({ socket, out: this.#out, features: { prekeys: true } });
    this.relay.name(1, this.other.url);
    this.relay.receive(nameEnvelope(1, this.other.url));
  }

  stop(): void {
    this.relay?.detach();
    this.#out?.stop();
  }

  send(size = 0): number {
    const body = utf8(`${marker}${++this.sent}`.padEnd(size));
    this.relay.transmit(1, { head: Uint8Array.of(1, 0x50), size: body.length, fill: (to, at) => to.set(body, at) });
    return this.sent;
  }

  /** Sends until a frame arrives, as the core would. */
  async getThrough(tick: () => void = () => {}): Promise<void> {
    for (const first = this.send(); !(this.other.received.at(-1)! >= first); this.send()) {
      await this.relay.settled();
      await nextTask();
      tick();
    }
  }

  /** Receives a recorded frame again, under a handle that tells it from the others. */
  replay(frame: Bytes): void {
    this.relay.receive(nameEnvelope(replayHandle, this.other.url));
    this.relay.receive(frame.with(1, replayHandle));
  }

  #route(data: Bytes | string): void {
    const { relay, other } = this;
    if (typeof data !== "string") {
      if (data[0] === 2 && this.frames.push(data.slice())) other.relay.receive(data.slice());
      return;
    }
    const json = JSON.parse(data);
    const answer = { ...json, from: json.to, body: { code: 200, peer: other.url, prekey: other.prekey } };
    if (json.type === "create") this.prekey = json.body.prekey;
    else if (json.type === "read") queueMicrotask(() => relay.receiveKeys(answer));
    else other.relay.inOrder(() => other.relay.receiveKeys(json));
  }
}

async function pair(t: TestContext): Promise<[End, End]> {
  const [a, b] = [new End(), new End()];
  [a.other, b.other] = [b, a];
  await Promise.all([a.start(), b.start()]);
  for (const end of [a, b]) {
    end.connect();
    t.after(() => end.stop());
  }
  return [a, b];
}

/** Makes the relays use WebCrypto, and passes each result of these calls through `change`. */
function useWebCrypto(t: TestContext, names: string[], change: (result: unknown) => unknown): void {
  t.mock.method(process, "getBuiltinModule", () => undefined);
  const subtle = crypto.subtle as unknown as Record<string, (...parameters: unknown[]) => Promise<unknown>>;
  for (const name of names) {
    const call = subtle[name]!.bind(subtle);
    t.mock.method(subtle, name, (...parameters: unknown[]) => call(...parameters).then(change));
  }
}

/** Returns the function that moves both clocks and the timers. */
function mockClocks(t: TestContext): (ms: number) => void {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  return (ms) => t.mock.timers.tick(ms);
}

for (const seed of seeds(6)) {
  test(`no nonce repeats, nothing is read, forged or reordered, and traffic recovers (seed ${seed})`, async (t) => {
    let state = seed;
    const below = (limit: number): number => {
      state = (state * 48_271) % 2_147_483_647;
      return state % limit;
    };
    const tick = mockClocks(t);
    let failures = 0;
    if (seed % 3) {
      useWebCrypto(t, ["encrypt", "decrypt", "deriveBits", "importKey", "sign"], async (result) => {
        for (let delay = below(3); delay > 0; delay--) await nextTask();
        if (failures > 0 && failures--) throw new Error("fails once");
        return result;
      });
    }
    const ends = await pair(t);
    const copies = new Map(ends.map((end) => [end, [undefined] as (KeyRecord | undefined)[]]));
    const rolledBack = new Set<End>();
    for (let step = 0; step < 40; step++) {
      const end = ends[below(2)]!;
      const old = end.other.frames[below(end.other.frames.length || 1)]?.slice();
      for (let count = below(4); count > 0; count--) end.send(below(3000));
      const action = below(9);
      if (action === 0) end.connect();
      else if (action === 1) copies.get(end)!.push(structuredClone(end.keys.save()));
      else if (action === 2) tick(hour);
      else if (action === 3) failures = 1;
      else if (action === 4 && old)
        end.other.relay.receive(old); // reflected
      else if (action === 5 && old && !rolledBack.has(end)) {
        old[3 + below(old.length - 3)]! ^= 1 << below(7);
        end.replay(old); // it still opens if the change is in the introduction of a known key
      } else if (action === 6 && old && !rolledBack.has(end)) end.replay(old);
      else if (action === 7) {
        failures = 0;
        rolledBack.add(end); // old counters let replays through, which the session then drops
        await end.start(copies.get(end)![below(copies.get(end)!.length)]);
        end.connect();
      }
      if (below(3) === 0) await end.getThrough(() => tick(100));
    }
    for (const end of ends) await end.getThrough(() => tick(100));
    const frames = ends.flatMap((end) => end.frames);
    const keyAndCounter = (frame: Bytes): string => hex(frame.subarray(-12, -8)) + hex(frame.subarray(-3));
    assert.equal(new Set(frames.map(keyAndCounter)).size, frames.length);
    assert.ok(!frames.some((frame) => Buffer.from(frame).includes(marker)));
    for (const { received, late, other } of ends) {
      const all = [...received, ...late];
      const ordered = received.every((number, i) => number > (received[i - 1] ?? 0));
      const genuine = new Set(all).size === all.length && all.every((number) => number <= other.sent);
      assert.ok(ordered && genuine, `${received}, and late ${late}`);
    }
  });
}

test("a new socket gets a new send key, so that a restored copy of the process repeats no nonce", async (t) => {
  const [a] = await pair(t);
  await a.getThrough();
  const keyId = (): string => hex(a.frames.at(-1)!.subarray(-12, -8));
  const before = keyId();
  a.connect();
  await a.getThrough();
  assert.notEqual(keyId(), before);
});

test("a run that continues from saved keys opens the next frame, and no earlier one", async (t) => {
  const [a, b] = await pair(t);
  for (const end of [a, b, a]) await end.getThrough();
  while (b.received.at(-1) !== a.sent) await nextTask();
  await b.start(JSON.parse(JSON.stringify(b.keys.save())));
  b.connect();
  b.received.length = 0;
  for (const frame of a.frames) b.relay.receive(frame.slice());
  const next = a.send();
  await new Promise<void>((resolve) => b.relay.inOrder(resolve));
  assert.deepEqual(b.received, [next]);
});

test("outside a page, a prekey from a member list is verified by the first frame, without a lookup", async (t) => {
  const [a, b] = await pair(t);
  const verify = t.mock.method(crypto.subtle, "verify");
  const lookups = t.mock.method(a.relay, "receiveKeys");
  a.relay.learn(b.url, b.prekey);
  await a.relay.settled();
  assert.equal(verify.mock.callCount(), 0);
  await a.getThrough();
  assert.deepEqual([b.received[0], lookups.mock.callCount()], [1, 0]);
});

test("a forged prekey in a member list is not used, and costs only a lookup", async (t) => {
  const [a, b] = await pair(t);
  const lookups = t.mock.method(a.relay, "receiveKeys");
  a.relay.learn(b.url, a.prekey);
  await a.getThrough();
  assert.deepEqual([b.received[0], lookups.mock.callCount()], [1, 1]);
});

test("the saved keys of peers that came and went stay few", async (t) => {
  const [a, b] = await pair(t);
  for (let run = 0; run < 170; run++) {
    a.connect();
    await a.getThrough();
  }
  const { prekeys } = b.keys.save()!;
  assert.ok(prekeys.flatMap((prekey) => prekey[3]).length < 150);
});

test("frames that are being encrypted block the socket, and leave at once when the page is hidden", async (t) => {
  let stalled: Promise<void> | undefined;
  useWebCrypto(t, ["encrypt"], async (result) => {
    await stalled;
    return result;
  });
  await prepareUnload();
  const [a, b] = await pair(t);
  await a.getThrough();
  while (a.relay.queued > 0) await nextTask();
  stalled = new Promise(() => {});
  const before = a.frames.length;
  const numbers = Array.from({ length: 20 }, () => a.send(60_000));
  assert.deepEqual([a.blocked, a.frames.length], [true, before]);
  // A page counts as unloading only briefly, and a busy machine may need longer for these frames.
  const hiddenAt = performance.now();
  t.mock.method(performance, "now", () => hiddenAt);
  a.relay.hide();
  numbers.push(a.send());
  assert.deepEqual([a.blocked, a.frames.length], [false, before + 21]);
  await new Promise<void>((resolve) => b.relay.inOrder(resolve));
  assert.deepEqual(b.received.slice(-21), numbers);
});

test("pins take any form of an ID, and cover a name's sub-addresses and the domains that its node may claim", () => {
  const [id, otherId] = ["abcd".repeat(8), "efgh".repeat(8)];
  const runtime = `runtime://example.org/${id}`;
  const self = `runtime://example.org/${otherId}`;
  assert.equal(fingerprint(runtime), "abcd ".repeat(8).trim());
  for (const pin of [id, runtime, fingerprint(id).toUpperCase()]) {
    const privacy = new Privacy("app.example.org", "prefer", { bob: pin, "hyperty://Other.org/eve": pin });
    for (const name of ["example.org/bob", "example.org/bob/files", "app.example.org/bob", "other.org/eve"]) {
      const address = `hyperty://${name}`;
      const allowed = [runtime, self].map((owner) => privacy.allowsOwner(address, owner, self));
      assert.deepEqual([...allowed, privacy.allowsPlainJson(address, self)], [true, false, false], name);
    }
    assert.ok(privacy.allowsOwner("hyperty://other.org/bob", self, self));
    assert.ok(!privacy.allowsPlainJson(`hyperty://example.org/${id}`, self));
    assert.deepEqual([privacy.isStrict(runtime), privacy.isStrict(self)], [true, false]);
  }
  const bad: unknown[] = [
    null,
    [],
    new Map(),
    { bob: "abcd" },
    { bob: 1 },
    { "": id },
    { "a/b": id },
    { [runtime]: id },
  ];
  for (const pins of bad) assert.throws(() => new Privacy("", "prefer", pins as never), { code: "bad-option" });
  for (const mode of [true, "on", null]) assert.throws(() => new Privacy("", mode as never), { code: "bad-option" });
});

for (const [how, step] of [
  ["offline", 60_000],
  ["asleep", 2 * hour],
] as const) {
  test(`keys are deleted within two hours while a runtime is ${how}`, async (t) => {
    t.mock.timers.enable({ apis: ["setInterval", "Date"] });
    const [a, b] = await pair(t);
    await a.getThrough();
    b.connect(false);
    b.stop();
    const saved = (): string => JSON.stringify(b.keys.save());
    const [, secret] = b.keys.save()!.prekeys[0]!;
    for (let time = 0; time < 2 * hour; time += step) {
      t.mock.timers.tick(step);
      while (Date.now() - b.keys.save()!.prekeys[0]![2] >= hour) await nextTask();
    }
    assert.ok(!saved().includes(secret));
    b.connect();
    await a.getThrough();
  });
}
