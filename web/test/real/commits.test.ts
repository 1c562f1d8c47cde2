// A runtime that stores its keys and rooms as a Durable Object does, among real peers. After each commit, the store must
// hold exactly what is in memory.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { Resources } from "../../src/cloudflare/resources.ts";
import { Door } from "../../src/core/door.ts";
import type { Loop } from "../../src/core/loop.ts";
import type { Outbox } from "../../src/core/outbox.ts";
import type { Runtime } from "../../src/runtime.ts";
import { SessionRecords } from "../../src/storage/session-records.ts";
import { type ResumePoint, StoredSession } from "../../src/stored-session.ts";
import { defaultWebSocket } from "../../src/transport/default-websocket.ts";
import { Random } from "../layers/faulty-node.ts";
import { assertStored, MemoryStore } from "../stored-state.ts";
import { module, sharedNode } from "./clients.mjs";

const node = sharedNode() as ReturnType<typeof sharedNode> & { url: string };
const secret = "a secret of the room, long enough";

class CheckedSession extends StoredSession {
  outbox!: Outbox;

  override attach(loop: Loop, outbox: Outbox): void {
    this.outbox = outbox;
    super.attach(loop, outbox);
  }
}

/** Starts a run on the store. Its first difference from the store fails the test. */
async function start(t: TestContext, store: MemoryStore, resume?: ResumePoint) {
  const door = await Door.make(module);
  const normalise = (state: Uint8Array<ArrayBuffer>): Buffer => {
    door.begin(state);
    return Buffer.from(door.snapshot());
  };
  const check = (): void => {
    const live = { ...session.outbox.state(), keys: session.keys?.save(), resources: resources.save() };
    const { snapshot } = assertStored(store, live);
    assert.deepEqual(normalise(snapshot), normalise(session.client.loop.checkpoint()!.snapshot));
  };
  const resources = new Resources(
    () => session,
    0,
    async () => {},
  );
  const hooks = { hibernation: resources, keepsKeys: true, stored: check, resume };
  const session: CheckedSession = new CheckedSession(store, hooks);
  // The runtime takes a failed check for a failed write, and only closes.
  const warning = ({ code, cause }: { code: string; cause?: unknown }): void => {
    if (code === "session-not-kept") void Promise.reject(cause);
  };
  const me = await session.connect(node.url, { module, WebSocket: defaultWebSocket(), warning });
  t.after(() => me.close());
  me.on("message", (message) => void (message.wantsReply && message.reply(message.value)));
  await me.ready;
  return { me, session, resources };
}

async function crowd(t: TestContext, size: number): Promise<Runtime[]> {
  const peers = await Promise.all(Array.from({ length: size }, () => node.join(t, { direct: false })));
  for (const peer of peers) peer.on("message", () => {});
  return peers;
}

for (const seed of seeds(2)) {
  test(`each commit leaves the core, messages, keys and rooms in the store (seed ${seed})`, async (t) => {
    const random = new Random(seed);
    const store = new MemoryStore(seed % 2 === 1);
    const options = { directLimit: 0, ...(seed % 4 < 2 && { secret }) };
    const peers = await crowd(t, 12);
    const rooms = await Promise.all(peers.map((peer, state) => peer.join(t.name, { ...options, state })));
    for (let run = 0; run < 2; run++) {
      const { me, resources } = await start(t, store);
      const room = await me.join(t.name, options);
      room.on("message", () => {});
      await resources.finishStart();
      await Promise.all(peers.map((peer) => peer.request(me.address, "first")));
      const actions: ((n: number) => Promise<unknown>)[] = [
        (n) => peers[n]!.request(me.address, "x".repeat(random.pick([1, 200, 100_000]))),
        (n) => me.send(peers[n]!.address, n),
        () => me.send(me.address, "to itself"),
        async () => void me.send("hyperty://localhost/absent", "waits", { deadline: 300_000 }).catch(() => {}),
        (n) => rooms[n]!.broadcast(n),
        (n) => rooms[n]!.setState({ n, at: random.below(100) }),
        (n) => room.broadcast(n),
        (n) => room.send(random.pick(room.others), n).catch(() => {}),
        async (n) => {
          await rooms[n]!.leave();
          rooms[n] = await peers[n]!.join(t.name, options);
        },
        async (n) => {
          await peers[n]!.close();
          [peers[n]] = (await crowd(t, 1)) as [Runtime];
          rooms[n] = await peers[n]!.join(t.name, options);
        },
      ];
      for (let step = 0; step < 30; step++) {
        const first = random.below(10);
        await Promise.all([0, 1, 2].map((offset) => random.pick(actions)(first + offset)));
      }
      assert.ok(store.keys("changes/").length > 2);
      await me.close();
    }
  });
}

test("peers are told when the last records of a store are missing, and get nothing twice", async (t) => {
  const store = new MemoryStore(true);
  const peers = await crowd(t, 20);
  const [peer] = peers as [Runtime];
  const { me, session } = await start(t, store);
  await Promise.all(peers.map((other) => other.request(me.address, "first")));
  const received: unknown[] = [];
  peer.on("message", ({ value }) => void received.push(value));
  // The records before the latest state would not be missed.
  let before: Map<string, Uint8Array>;
  let sent = 0;
  do {
    before = new Map(store.records);
    await me.send(peer.address, ++sent);
    await me.send(peer.address, ++sent);
  } while (before.get("state") !== store.get("state"));
  const lost = new MemoryStore(true, new Map([...store.records].filter(([key, value]) => before.get(key) === value)));
  await me.close();

  for (const event of ["gap", "reset"] as const) peer.on(event, () => received.push("told"));
  const next = await start(t, lost);
  assert.notEqual(next.session.previous!.next, session.outbox.state().next);
  await Promise.allSettled([
    next.me.send(peer.address, "finds out"),
    ...next.me.restored.map(({ outcome }) => outcome),
  ]);
  await next.me.send(peer.address, "last");
  assert.deepEqual(received.slice(0, sent + 1), [...Array.from({ length: sent }, (_, n) => n + 1), "told"]);
  assert.ok(received.slice(sent).every((value) => typeof value === "string"));
});

test("a commit that the application has rolled back is made up for by the next", async (t) => {
  const store = new MemoryStore(true);
  const peers = await crowd(t, 30);
  const me = await node.join(t, { store });
  const send = () => me.send(peers[0]!.address, "one more");
  await Promise.all(peers.map((peer) => me.send(peer.address, "first")));
  for (let n = 0; n < 10; n++) {
    store.write = () => {
      Reflect.deleteProperty(store, "write");
    };
    await send();
    await send();
    assert.equal(new SessionRecords(store).read([])!.next, peers.length + 2 * n + 3);
  }
});

test("a run continues on its socket only from the very record that it was suspended at", async (t) => {
  const store = new MemoryStore(true);
  const { me, session } = await start(t, store);
  await me.close();
  const { wall, serial } = session;
  for (const [point, continues] of [
    [serial, true],
    [serial! + 1, false],
  ] as const) {
    const next = new StoredSession(store, { resume: { wall, serial: point, stub: 1, wake: 0 } });
    await assert.rejects(next.connect(node.url, { WebSocket: defaultWebSocket(), module, name: "not/ a name" }));
    assert.equal(next.continues, continues);
  }
});
