// The host's part of a commit, under generated changes of the outbox and the keys. A stand-in makes the core's records.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../internal/testbed/tier.mjs";
import type { Bytes } from "../../src/base/bytes.ts";
import { encodeHead } from "../../src/base/content.ts";
import { HyrouteError } from "../../src/base/errors.ts";
import { Identity } from "../../src/base/identity.ts";
import type { Event } from "../../src/base/lines.ts";
import { formText } from "../../src/base/value.ts";
import type { Call } from "../../src/core/call.ts";
import type { Home } from "../../src/core/home.ts";
import type { Loop } from "../../src/core/loop.ts";
import { Outbox, type Posted } from "../../src/core/outbox.ts";
import { SavedKeys } from "../../src/storage/saved-keys.ts";
import { hasPendingMessages, SessionRecords } from "../../src/storage/session-records.ts";
import { PeerTable } from "../../src/transport/encryption/peer-table.ts";
import { Prekeys } from "../../src/transport/encryption/prekeys.ts";
import { Random } from "../layers/faulty-node.ts";
import { assertStored, MemoryStore, secretsIn } from "../stored-state.ts";

const identity = await Identity.load(new Uint8Array(32), () => assert.fail());
const runtime = `runtime://example.org/${identity.id}`;
const randomKey = (): Bytes => crypto.getRandomValues(new Uint8Array(32));

/** One run of a runtime on a store. */
class Run {
  readonly store: MemoryStore;
  readonly records: SessionRecords;
  readonly outbox: Outbox;
  readonly keys: SavedKeys;
  readonly prekeys = new Prekeys(runtime, identity, true);
  readonly peers = new PeerTable();
  /** The size of the core's whole record. */
  coreSize = 20_000;
  domain = "example.org";

  constructor(store: MemoryStore) {
    this.store = store;
    this.records = new SessionRecords(store);
    const previous = this.records.read([]);
    const push = (event: Event): void => {
      if (event.verb === "message-posted") this.records.messages.setExpiry(event.msg, event.msg);
    };
    const loop = { push, withdraw() {} } as unknown as Loop;
    const home = { correct: (address: string) => address.replace(/\/\/[^/]+/, `//${this.domain}`) } as Home;
    this.outbox = new Outbox(loop, home, () => true, previous);
    this.outbox.running = true;
    this.keys = new SavedKeys(previous?.keys);
    this.keys.attach(runtime, this.prekeys, this.peers);
  }

  post(size: number, id?: number): void {
    const [from, to] = ["hyperty://example.org/a", "hyperty://example.org/b"];
    const posted = { msg: 0, call: {} as Call, from, to, id, settled: false, resolve() {}, reject() {} };
    const body = new Uint8Array(size).fill(97 + (this.outbox.state().next % 26));
    this.outbox.post(posted as unknown as Posted, encodeHead(formText, { type: "", id }), body);
  }

  /** Takes a frame under a peer's key, which may be new. */
  receive(url: string, keyId: number, previousPrekey = false): void {
    const name = `${keyId} ${url}`;
    const { list } = this.prekeys;
    const prekey = list.find(({ derived }) => derived.has(name)) ?? list.at(previousPrekey ? -1 : 0)!;
    const key = prekey.derived.get(name) ?? { secret: randomKey(), counter: 0 };
    this.prekeys.accept({ name, key, prekey, plaintext: new Uint8Array() }, key.counter + 1);
  }

  get secrets(): Bytes[] {
    return this.prekeys.list.flatMap(({ secret, derived }) => [
      secret!,
      ...[...derived.values()].map((key) => key.secret),
    ]);
  }

  commit(newCore = false): void {
    const { records, outbox, keys } = this;
    const all = newCore || records.series.wantsAll || keys.wantsAll;
    const snapshot = new Uint8Array(all ? this.coreSize : 500);
    snapshot[1] = Number(all);
    const { posted, next, nextId } = outbox.state();
    const ofKeys = all ? { keys: keys.save() } : { keyChanges: keys.changes() };
    const header = { next, nextId, now: 1, wall: Date.now(), runtime, domain: undefined, ...ofKeys };
    records.write(snapshot, header, posted, outbox.changed ?? []);
    outbox.changed = new Set();
    keys.markStored();
  }
}

function changeOutbox(run: Run, random: Random): void {
  const { outbox } = run;
  const posted = random.pick([...outbox.state().posted]);
  const action = posted ? random.below(10) : 0;
  const [msg, message] = posted ?? [];
  if (action < 3) run.post(random.pick([1, 10, 200, 3000, 30_000, 70_000]), random.pick([undefined, outbox.nextId()]));
  else if (action === 3 && message!.content) outbox.fill([msg!, 0, 1], "relay", new Uint8Array(1), 0);
  else if (action === 4) outbox.local(msg!);
  else if (action === 5) outbox.json(msg!, () => undefined);
  else if (action === 6) outbox.release(msg!);
  else if (action === 7) outbox.over(msg!, 2, "delivered");
  else if (action === 8) outbox.settle(msg!, "rejected", "expired", false);
  else outbox.cancel(message!, new HyrouteError("aborted", ""));
}

async function changeKeys(run: Run, random: Random): Promise<void> {
  const { prekeys, peers } = run;
  const url = `runtime://example.org/${random.below(8)}`;
  const action = random.below(40);
  if (action < 15) run.receive(url, random.below(4), action === 0);
  else if (action < 24) peers.get(url).setPrekey(randomKey());
  else if (action < 26) peers.get(url).setPrekey(undefined);
  else if (action < 30) peers.depart(peers.get(url));
  else if (action < 34) peers.get(url).gone = false;
  else if (action < 38) peers.dropUnused(new Set());
  else if (action < 39) await prekeys.rotate();
  else prekeys.deleteOld();
}

for (const seed of seeds(6)) {
  test(`after each commit the store has the host's state, and no deleted key (seed ${seed})`, async (t) => {
    t.mock.timers.enable({ apis: ["Date"] });
    const random = new Random(seed);
    const store = new MemoryStore(seed % 2 === 0);
    let run = new Run(store);
    await run.prekeys.rotate();
    let secrets: Bytes[] = [];
    for (let step = 0; step < 400; step++) {
      for (let n = random.below(4); n > 0; n--) changeOutbox(run, random);
      for (let n = random.below(3); n > 0; n--) await changeKeys(run, random);
      t.mock.timers.tick(random.pick([0, 0, 0, 1, 3_600_000]));
      run.coreSize = random.pick([1000, 20_000, 20_000, 40_000]);
      const newCore = random.below(60) === 0;
      if (newCore) {
        run.domain = `${step}.example.org`;
        run.outbox.repeat();
        run.outbox.run();
      }
      run.commit(newCore);

      const { posted } = assertStored(store, { ...run.outbox.state(), keys: run.keys.save() });
      const unsettled = [...posted].filter(([, { settled }]) => !settled).map(([msg]) => msg);
      assert.deepEqual(run.records.messages.unsettled, new Set(unsettled));
      assert.equal(hasPendingMessages(store), unsettled.length > 0);
      assert.ok(store.keys("messages/").length <= posted.size);
      const present = new Set(run.secrets.map(String));
      const deleted = secrets.filter((secret) => !present.has(String(secret)));
      if (deleted.length > 0) assert.deepEqual(secretsIn(store, deleted), []);
      secrets = run.secrets;
      if (random.below(40) === 0) run = new Run(store);
    }
  });
}

/** A run with a thousand peers, and as many pending messages. */
async function busyRun(transactions: boolean): Promise<Run> {
  const run = new Run(new MemoryStore(transactions));
  await run.prekeys.rotate();
  for (let n = 0; n < 1000; n++) {
    run.post(200);
    run.receive(`runtime://example.org/${n}`, 1);
    run.peers.get(`runtime://example.org/${n}`).setPrekey(randomKey());
  }
  run.commit();
  return run;
}

for (const transactions of [false, true]) {
  test(`a commit writes nothing of other peers and messages (transactions: ${transactions})`, async () => {
    const run = await busyRun(transactions);
    const before = run.store.written;
    for (let n = 0; n < 1000; n++) {
      run.receive(`runtime://example.org/${n}`, 1);
      run.post(200);
      run.commit();
      run.outbox.over(run.outbox.state().next - 1, 1, "delivered");
    }
    const average = (run.store.written - before) / 1000;
    assert.ok(average < 3000, `${average} bytes`);
  });
}

test("a state that has shrunk frees the records that it can no longer use", async () => {
  const run = await busyRun(true);
  run.coreSize = 500_000;
  run.commit(true);
  for (let n = 0; n < 500; n++) run.commit();
  assert.equal(run.store.keys("changes/").length, 500);
  const next = new Run(run.store);
  next.outbox.over(1, 1000, "delivered");
  next.commit();
  assert.ok(run.store.keys("changes/").length < 170);
  assert.deepEqual(run.store.keys("messages/"), []);
});

test("delivered messages leave the records of an earlier series within two days", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  let run = await busyRun(true);
  for (let n = 0; n < 40; n++) {
    run.post(1000);
    run.commit();
  }
  run.outbox.over(1, 1040, "delivered");
  const hasContent = () =>
    [...run.store.records.values()].some((record) =>
      /(.)\1{999}/.test(String(Buffer.from(record)).replaceAll("\0", "")),
    );
  for (let hours = 0; hours < 48; hours++) {
    run.commit(true);
    if (hours === 0) assert.ok(hasContent());
    t.mock.timers.tick(3_600_000);
    run = new Run(run.store);
  }
  assert.ok(!hasContent());
});

test("a damaged record beyond the series does not keep the store from opening", async () => {
  const run = await busyRun(true);
  for (let n = 0; n < 5; n++) run.commit();
  run.commit(true);
  run.store.records.set("changes/2", Uint8Array.of(1));
  assert.equal(new Run(run.store).outbox.state().posted.size, 1000);
});

test("a torn record, or one that is missing before others, is an error", async () => {
  const run = await busyRun(true);
  for (let n = 0; n < 5; n++) run.commit();
  const read = (change: (records: Map<string, Uint8Array>) => unknown) => () => {
    const records = new Map(run.store.records);
    change(records);
    new Run(new MemoryStore(true, records));
  };
  for (const key of ["state", "changes/1", "changes/3", "changes/5"]) {
    const record = run.store.get(key)!;
    const error = new RegExp(`the record ${key} is missing or damaged`);
    for (const end of [0, 5, record.indexOf(0x0a), record.indexOf(0x0a) + 1, record.length - 1]) {
      assert.throws(
        read((records) => records.set(key, record.subarray(0, end))),
        error,
      );
    }
  }
  assert.throws(
    read((records) => records.delete("changes/3")),
    /the record changes\/3 is missing/,
  );
});

test("an old copy of the state is never continued by the changes of a later one", async () => {
  const first = await busyRun(true);
  const old = first.store.get("state")!;
  for (let run = 0; run < 2; run++) {
    first.store.records.set("state", old);
    const later = new Run(first.store);
    assert.equal(later.outbox.state().posted.size, 1000);
    later.commit();
    assertStored(first.store, { ...later.outbox.state(), keys: later.keys.save() });
    later.post(10);
    later.commit();
  }
});
