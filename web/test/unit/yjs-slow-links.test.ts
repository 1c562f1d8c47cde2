// The timers of Yjs providers, in virtual time: patient while something moves, and as quick as ever when nothing does.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import * as Y from "yjs";
import { AwaitedEntries } from "../../src/adapters/yjs/awaited-entries.ts";
import { Changes } from "../../src/adapters/yjs/changes.ts";
import { Channel, Kind } from "../../src/adapters/yjs/channel.ts";
import { DocumentSync } from "../../src/adapters/yjs/document-sync.ts";
import { Storage } from "../../src/adapters/yjs/storage.ts";
import { Unsaved } from "../../src/adapters/yjs/unsaved.ts";

const size = 200_000;
const tick = 50;
const ignore = (): void => undefined;

interface Message {
  readonly size: number;
  arrive(): void;
}

/** A member whose uplink moves `rate` bytes a millisecond, in the order of its messages. Its room is itself. */
class Member {
  readonly doc = new Y.Doc();
  readonly self;
  readonly members;
  readonly status = "joined";
  readonly incompleteFor = 0;
  readonly sync: DocumentSync;
  fanout = "node";
  rate = Infinity;
  movedAt = -Infinity;
  synced = false;
  /** The bytes of the answers that it was given. */
  loaded = 0;
  readonly #all: Member[];
  readonly #channel: Channel;
  readonly #queue: Message[] = [];
  #packet: Message[] = [];
  #moved = 0;

  constructor(all: Member[]) {
    this.#all = all;
    this.self = { id: `member/${all.length}`, readOnly: false };
    this.members = [...all.map(({ self }) => self), this.self];
    this.#channel = new Channel(this, assert.fail);
    const hooks = { show: ignore, sent: ignore, answered: ignore, unanswered: ignore, saves: () => false };
    const synced = (): void => {
      this.synced = true;
    };
    this.sync = new DocumentSync(this, this.#channel, this.doc, this, { ...hooks, synced, stores: false });
    all.push(this);
    for (const other of all.slice(0, -1)) {
      other.members.push(this.self);
      other.sync.joined(this.self);
    }
    this.sync.start();
    this.sync.load(false);
  }

  get others() {
    return this.members.filter((member) => member !== this.self);
  }

  on(): void {}

  progress() {
    const packetSize = Math.min(Math.max(250 * this.rate, 2048), 256 << 10);
    return { idleFor: performance.now() - this.movedAt, roundTrip: 1, packetSize };
  }

  uploaded(): Promise<void> {
    return new Promise((arrive) => this.#queue.push({ size: 0, arrive }));
  }

  async send(id: string, value: Uint8Array): Promise<void> {
    this.#post(value, [id], false);
  }

  async broadcast(value: Uint8Array): Promise<void> {
    const ids = this.others.map(({ id }) => id);
    this.#post(value, ids, true);
  }

  /** Moves the bytes of one tick. */
  transmit(): void {
    // All that waits shares the next packet.
    if (this.#packet.length === 0) this.#packet = this.#queue.splice(0);
    this.#moved += tick * this.rate;
    if (this.#moved < this.#packet.reduce((sum, { size }) => sum + size, 0)) return;
    this.#moved = 0;
    for (const { arrive } of this.#packet.splice(0)) arrive();
  }

  #post(value: Uint8Array, ids: string[], broadcast: boolean): void {
    const recipients = this.#all.filter(({ self }) => ids.includes(self.id));
    const arrive = (): void => {
      for (const recipient of recipients) recipient.#receive(value, this, broadcast);
    };
    this.#queue.push({ size: value.length, arrive });
  }

  #receive(value: Uint8Array, from: Member, broadcast: boolean): void {
    if (value[0] === Kind.answer) this.loaded += value.length;
    const packet = this.#channel.receive({ value, member: from.self, broadcast });
    if ("payload" in packet) this.sync.receive(packet);
    else this.sync.receivePart(packet);
  }
}

/** Two members that have a document. `run` lets time pass until a condition holds, and returns how long that took. */
async function setUp(t: TestContext) {
  let now = 0;
  const all: Member[] = [];
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  async function run(done: (elapsed: number) => boolean): Promise<number> {
    const start = now;
    while (!done(now - start)) {
      assert.ok(now - start < 200_000, `this never holds: ${done}`);
      now += tick;
      t.mock.timers.tick(tick);
      for (const member of all) member.transmit();
      await new Promise(setImmediate);
    }
    return now - start;
  }
  const oldest = new Member(all);
  oldest.doc.getText().insert(0, "x".repeat(size));
  const second = new Member(all);
  await run((elapsed) => elapsed > 2000);
  assert.ok(second.synced);
  return { oldest, second, run, join: () => new Member(all) };
}

for (const fanout of ["node", "direct"]) {
  test(`fanout ${fanout}: a newcomer loads once from a member with an uplink of 64 kbit/s`, async (t) => {
    const { oldest, run, join } = await setUp(t);
    Object.assign(oldest, { rate: 8, fanout });
    const newcomer = join();
    assert.ok((await run(() => newcomer.synced)) > 20_000, "it did not wait for the slow member");
    await run((elapsed) => elapsed > 30_000);
    assert.ok(newcomer.loaded < 1.01 * size, `it has loaded ${newcomer.loaded} bytes`);
  });
}

for (const [greets, found, wait] of [
  [false, true, 504],
  [true, true, 3002],
  [false, false, Infinity],
] as const) {
  test(`a newcomer waits ${wait} ms for a silent source that greets: ${greets}, with a log: ${found}`, (t) => {
    let now = 0;
    t.mock.timers.enable({ apis: ["setTimeout"] });
    t.mock.method(performance, "now", () => now);
    const member = { id: "member/0", readOnly: false };
    const self = { id: "member/1", readOnly: false };
    const progress = () => ({ idleFor: Infinity, roundTrip: 1, packetSize: 2048 });
    const room = { self, members: [member, self], others: [member], on: ignore, progress };
    let syncedAt = Infinity;
    const synced = (): void => {
      syncedAt = now;
    };
    const hooks = { show: ignore, sent: ignore, synced, saveIfLarge: ignore, stores: true };
    const sync = new DocumentSync(room, { send: ignore }, new Y.Doc(), room, hooks);
    sync.start();
    sync.load(found);
    if (greets) sync.receive({ kind: Kind.status, payload: Uint8Array.of(3), note: {}, member, broadcast: false });
    while (now++ < 10_000) t.mock.timers.tick(1);
    sync.stop();
    assert.equal(syncedAt, wait);
  });
}

test("an answer holds up its sender's edits and other answers only briefly", async (t) => {
  const { oldest, second, run, join } = await setUp(t);
  oldest.rate = 8;
  const newcomers = [join(), join()];
  await run((elapsed) => elapsed > 5000);
  oldest.doc.getText().insert(0, "!");
  assert.ok((await run(() => second.doc.getText().length > size)) < 3500);
  await run((elapsed) => elapsed > 60_000);
  for (const { loaded, synced } of newcomers) assert.ok(synced && loaded < 1.01 * size, `${loaded} bytes`);
});

test("a newcomer waits while its own socket moves a backlog", async (t) => {
  const { oldest, run, join } = await setUp(t);
  oldest.rate = 0;
  const newcomer = join();
  await run((elapsed) => {
    newcomer.movedAt = performance.now();
    return elapsed > 20_000;
  });
  assert.equal(newcomer.loaded, 0);
  assert.ok((await run(() => newcomer.synced)) < 3500);
});

for (const when of ["before", "during"]) {
  test(`a member that freezes ${when} its answer is replaced after 3 s`, async (t) => {
    const { oldest, run, join } = await setUp(t);
    oldest.rate = when === "during" ? 1000 : 0;
    const newcomer = join();
    await run(() => when === "before" || newcomer.loaded > 0);
    oldest.rate = 0;
    const time = await run(() => newcomer.synced);
    assert.ok(time >= 3000 && time < 3600, `it took ${time} ms`);
  });
}

for (const fanout of ["node", "direct"]) {
  test(`fanout ${fanout}: a newcomer that has asked another member in vain declines the second answer`, async (t) => {
    const { oldest, run, join } = await setUp(t);
    Object.assign(oldest, { rate: 8, fanout });
    oldest.doc.getText().insert(0, "y".repeat(80_000));
    const newcomer = join();
    assert.ok((await run(() => newcomer.synced)) < 4000);
    await run((elapsed) => elapsed > 60_000);
    assert.equal(newcomer.doc.getText().length, size + 80_000);
    assert.ok(newcomer.loaded < 1.1 * (size + 80_000), `it has loaded ${newcomer.loaded} bytes`);
  });
}

test("another member's edit is left to its author while that has promised it, or a backlog moves", (t) => {
  t.mock.method(performance, "now", () => 10_000);
  const [doc, author] = [new Y.Doc(), new Y.Doc()];
  const unsaved = new Unsaved(doc, "room", new Changes(doc, "room", ignore));
  const progress = { idleFor: Infinity, roundTrip: 0, packetSize: 2048 };
  const awaited = new AwaitedEntries({ progress: () => progress }, unsaved, () => true);
  author.getText().insert(0, "theirs");
  awaited.promise("author", () => Y.applyUpdate(doc, Y.encodeStateAsUpdate(author), "room"));
  doc.getMap("other").set("mine", 1);
  const [theirs, mine] = unsaved.pending;
  assert.deepEqual([awaited.dueAt(theirs, 12_000), awaited.dueAt(mine, 12_000)], [610_000, 12_000]);
  assert.deepEqual(awaited.withoutDelayed(), [mine]);

  awaited.release("author");
  assert.deepEqual([awaited.dueAt(theirs, 12_000), awaited.withoutDelayed()], [12_000, [mine, theirs]]);
  t.mock.method(performance, "now", () => 20_000);
  progress.idleFor = 100;
  assert.deepEqual([awaited.dueAt(theirs, 12_000), awaited.withoutDelayed()], [21_900, [mine]]);
  // A saved edit must not depend on one that may die with its author.
  doc.getText().insert(3, "!");
  assert.ok(awaited.withoutDelayed().includes(theirs));
  awaited.releaseAll();
  assert.equal(awaited.dueAt(theirs, 12_000), 12_000);
});

test("an edit waits for a promised one on which it builds, and earlier edits do not", () => {
  const [doc, author] = [new Y.Doc(), new Y.Doc()];
  const unsaved = new Unsaved(doc, "room", new Changes(doc, "room", ignore));
  const awaited = new AwaitedEntries({ progress: () => ({ idleFor: Infinity, roundTrip: 0 }) }, unsaved, () => true);
  doc.getMap("other").set("mine", 1);
  author.getText().insert(0, "theirs");
  awaited.promise("author", () => Y.applyUpdate(doc, Y.encodeStateAsUpdate(author), "room"));
  doc.getText().insert(3, "!");
  const [earlier, theirs, later] = unsaved.pending;
  assert.deepEqual([awaited.dueAt(earlier, 0), awaited.dueAt(later, 0)], [0, theirs.time + 600_000]);
  assert.deepEqual(awaited.withoutDelayed(), [earlier]);
});

/** Returns after how many ms a member reads again, if its entry of this size is stored but never comes back. */
async function timeUntilSecondRead(t: TestContext, size: number): Promise<number> {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  let reads = 0;
  const log = {
    info: { id: 1, entries: 0, entryBytes: 0, snapshotBytes: 0 },
    uncheckedSnapshot: 0,
    async appendWith(entry: Uint8Array) {
      this.info.entryBytes += entry.length;
    },
    async *read() {
      reads++;
      yield { type: "current", position: "1.0" };
      await new Promise(ignore);
    },
  };
  const self = { readOnly: false };
  const progress = () => ({ idleFor: Infinity, roundTrip: 0 });
  const room = { self, members: [self], progress, openLog: async () => log };
  const doc = new Y.Doc();
  const unsaved = new Unsaved(doc, "room", new Changes(doc, "room", ignore));
  const storage = new Storage(room, unsaved, { loaded: ignore, othersStore: () => false, unusable: assert.fail });
  storage.start();
  doc.getText().insert(0, "x".repeat(size));
  while (reads < 2 && now < 600_000) {
    await new Promise(setImmediate);
    now += tick;
    t.mock.timers.tick(tick);
  }
  storage.halt();
  return now;
}

test("a small entry that does not come back is read again soon", async (t) => {
  const took = await timeUntilSecondRead(t, 10);
  assert.ok(took >= 5000 && took < 8000, `${took} ms`);
});

test("a large entry is not read again while the slowest link would still be moving it", async (t) => {
  const took = await timeUntilSecondRead(t, size);
  assert.ok(took >= size / 8 && took < size / 8 + 8000, `${took} ms`);
});
