// Stored documents at their limits, and their starting content, deletion and change of secret.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, describe, test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { runSeeds } from "../documents/model.mjs";
import { limits, Site } from "../documents/site.mjs";
import { loadStored, readUpdates } from "../documents/stored.mjs";

const site = await Site.open();
const [owner, colleague, viewer] = await Promise.all(["owner", "owner", "viewer"].map((user) => site.connect(user)));
after(() => site.close());

function provide(t, runtime, name, { doc = new Y.Doc(), ...options } = {}) {
  const provider = new HyrouteProvider(runtime, name, doc, options);
  const errors = [];
  provider.on("error", (error) => errors.push(error.reason ?? error.code));
  t.after(() => doc.destroy());
  return Object.assign(provider, { errors, text: doc.getText(), values: doc.getMap("values") });
}

async function open(...parameters) {
  const provider = provide(...parameters);
  await provider.whenSynced;
  return provider;
}

const next = (provider, event) => new Promise((resolve) => provider.once(event, resolve));
const storedText = async (name, secret) => (await loadStored(viewer, name, secret)).getText().toString();
const storedValue = async (name, key) => (await loadStored(viewer, name)).getMap("values").get(key);
const bytes = (count, value = 0) => new Uint8Array(count).fill(value);

async function save(provider, text) {
  provider.text.insert(provider.text.length, text);
  await provider.whenSaved;
}

async function replaceLog(name, snapshot) {
  const room = await colleague.join(`${name}.yjs`);
  const log = await room.openLog({ live: false });
  for await (const { type, position } of log.read({ follow: false }))
    if (type === "current") assert.ok(await log.snapshot(position, snapshot));
  await room.leave();
}

describe("stored documents", { concurrency: true }, () => {
  test("the short form of `make documents`", async () => assert.deepEqual(await runSeeds(1, 24), []));

  test("a value can be replaced in a log that has no room for two, and the others follow", async (t) => {
    const [a, b] = [await open(t, owner, "small.replace"), await open(t, colleague, "small.replace")];
    for (const version of [1, 2, 3]) {
      a.values.set("picture", bytes(limits.log * 0.6, version));
      await Promise.all([a.whenSaved, save(b, "b")]);
      assert.equal((await storedValue("small.replace", "picture"))[0], version);
    }
    assert.deepEqual([await storedText("small.replace"), a.errors, b.errors], ["bbb", [], []]);
  });

  test("history gives way only when there is no room for it, large values first", async (t) => {
    const a = await open(t, owner, "small.history", { doc: new Y.Doc({ gc: false }) });
    await save(a, "first");
    const version = Y.snapshot(a.doc);
    a.text.delete(0, 5);
    a.values.set("picture", bytes(40_000));
    await a.whenSaved;
    assert.deepEqual(a.errors, []);
    a.values.set("picture", bytes(40_000, 2));
    await a.whenSaved;
    await a.destroy();
    const b = await open(t, colleague, "small.history", { doc: new Y.Doc({ gc: false }) });
    assert.equal(Y.createDocFromSnapshot(b.doc, version).getText().toString(), "first");
    assert.deepEqual([b.values.get("picture")[0], a.errors], [2, ["history-dropped"]]);
  });

  test("what a member cannot save does not block the others, or give them errors", async (t) => {
    const [a, b] = [await open(t, owner, "small.blocked"), await open(t, colleague, "small.blocked")];
    a.values.set("picture", bytes(2 * limits.log));
    await assert.rejects(a.whenSaved, { reason: "log-full" });
    await save(b, "text");
    assert.deepEqual([b.saved, b.errors, await storedText("small.blocked")], [true, [], "text"]);
  });

  test("the edits of others, and content that is deleted, take nothing of a user's quota", async (t) => {
    const me = await site.connect("guest");
    const [guest, plain] = [await open(t, me, "quota"), await open(t, owner, "quota")];
    const arrived = new Promise((resolve) => guest.values.observe(resolve));
    plain.values.set("theirs", bytes(30_000));
    await arrived.then(() => guest.whenSaved);
    await plain.destroy();
    for (const version of [1, 2]) {
      guest.values.set("mine", bytes(30_000, version));
      await guest.whenSaved;
    }
    guest.values.set("more", bytes(10_000));
    await assert.rejects(guest.whenSaved, { reason: "storage-limit" });
    guest.values.delete("more");
    guest.values.delete("mine");
    await guest.destroy();

    const compacting = await open(t, owner, "quota");
    for (let i = 0; i <= 100; i++) await save(compacting, "x");
    await compacting.destroy();
    await save(await open(t, me, "quota.note"), "x".repeat(30_000));
    assert.equal((await storedValue("quota", "theirs")).length, 30_000);
  });

  test("a refused edit is reported without a wait for it, and reaches nobody", async (t) => {
    const author = await open(t, await site.connect("refused"), "refused");
    const other = await open(t, owner, "refused");
    await save(author, "first");
    // Each of these takes the short form.
    const refusal = next(author, "error");
    for (let key = 0; author.errors.length === 0; key++) {
      author.values.set(`${key}`, bytes(1500));
      await Promise.race([refusal, until(author, "saved", () => author.saved)]);
    }
    await save(other, "second");
    assert.deepEqual([author.errors, author.saved, other.errors], [["storage-limit"], false, []]);
    assert.equal(other.values.size, author.values.size - 1);
    author.values.clear();
    await until(other.doc, "update", () => other.values.size === 0);
  });

  test("a key costs its author's uplink little, also after a restart of the node", async (t) => {
    const own = await Site.open();
    t.after(() => own.close());
    const router = await own.route({});
    const a = await open(t, await own.connect("owner", { router }), "keys");
    const keys = 100;
    for (const round of [1, 2]) {
      for (const _ of [1, 2, 3]) await save(a, "-");
      const before = router.uplink.bytes;
      for (let key = 0; key < keys; key++) await save(a, "x");
      const cost = (router.uplink.bytes - before) / keys;
      assert.ok(cost < 70, `round ${round}: ${cost} bytes for a key`);
      a.text.insert(0, "!");
      await own.kill();
      await own.start();
    }
    await a.whenSaved;
    const stored = await loadStored(await own.connect("viewer"), "keys");
    assert.deepEqual([stored.getText().length, a.errors], [2 * (keys + 4), []]);
  });

  test("a member that returns after a restart of the node gets the cursors of those who came first", async (t) => {
    const own = await Site.open();
    t.after(() => own.close());
    const sees = ({ awareness }, count) => until(awareness, "update", () => awareness.getStates().size === count);
    const router = await own.route({});
    const former = await open(t, await own.connect("owner", { router }), "cursors");
    router.up = false;
    await own.kill();
    await own.start();
    const runtime = await own.connect("owner");
    const newcomers = [provide(t, runtime, "cursors"), provide(t, runtime, "cursors")];
    await Promise.all(newcomers.map((one) => sees(one, 2)));
    router.up = true;
    await sees(former, 3);
  });

  const rivals = {
    "text in a paragraph that is deleted": [
      (early) => early.delete("paragraph"),
      (late) => late.get("paragraph").insert(0, "a password"),
    ],
    "a value that wins": [(early) => early.set("key", "a password"), (late) => late.set("key", "new")],
  };
  for (const [i, [name, [early, late]]] of Object.entries(rivals).entries()) {
    test(`an entry that follows a snapshot is cleaned, although it lists no deletion: ${name}`, async (t) => {
      const [router, room] = [await site.route({}), `late.${i}`];
      const a = await open(t, owner, room, { doc: Object.assign(new Y.Doc(), { clientID: 1 }) });
      a.values.set("paragraph", new Y.Text());
      await a.whenSaved;
      const b = await open(t, await site.connect("owner", { router }), room);
      router.uplink.delay = 2000;
      late(b.values);
      early(a.values);
      await save(a, "x");
      a.text.delete(0, 1);
      await a.destroy();
      router.uplink.delay = 0;
      await b.destroy();
      const updates = await readUpdates(viewer, room);
      assert.ok(!updates.some((update) => Buffer.from(update).includes("a password")));
    });
  }

  test("a member uploads an edit once", async (t) => {
    const router = await site.route({});
    const a = await open(t, await site.connect("owner", { router }), "once");
    const b = await open(t, colleague, "once");
    await save(a, "x".repeat(200_000));
    await until(b.doc, "update", () => b.text.length === 200_000);
    assert.ok(router.uplink.bytes < 260_000, `it has uploaded ${router.uplink.bytes} bytes`);
  });

  test("nothing counts as saved on a damaged snapshot", async (t) => {
    const present = await open(t, owner, "damaged");
    await save(present, "before");
    await replaceLog("damaged", bytes(3, 9));
    await assert.rejects(save(present, " after"), { reason: "log-damaged" });
    const [a, idle] = [provide(t, owner, "damaged"), provide(t, colleague, "damaged")];
    await assert.rejects(save(a, "text"), { reason: "log-damaged" });
    await assert.rejects(idle.whenSynced, { reason: "log-damaged" });
    await assert.rejects(idle.whenSaved, { reason: "log-damaged" });
    assert.deepEqual([present.saved, a.saved, idle.saved], [false, false, false]);
  });

  test("a member stores again what the snapshot of another program lacks", async (t) => {
    const a = await open(t, owner, "emptied");
    await save(a, "before");
    await replaceLog("emptied", bytes(2));
    await save(a, " after");
    assert.equal(await storedText("emptied"), "before after");
  });

  test("destroying a disconnected provider reports its edits", async (t) => {
    const a = await open(t, owner, "told");
    await a.disconnect();
    a.text.insert(0, "text");
    await a.destroy();
    assert.deepEqual(a.errors, ["undelivered"]);
  });

  test("closing waits for one value that takes longer to upload than the time limit", async (t) => {
    const slow = await site.connect("owner", { uplink: 60 });
    const doc = new Y.Doc();
    doc.getMap("values").set("picture", bytes(950_000));
    const a = await open(t, slow, "slow", { doc });
    await slow.close();
    await a.destroy();
    assert.deepEqual([a.errors, (await storedValue("slow", "picture")).length], [[], 950_000]);
  });

  test("starting content is applied once, also if it differs and if members type at once", async (t) => {
    const initialContent = (doc) => doc.getArray("rows").push([randomUUID()]);
    const all = [viewer, owner, colleague, owner].map((runtime) => provide(t, runtime, "new", { initialContent }));
    all[1].text.insert(0, "early");
    await Promise.all(all.map(({ whenSynced }) => whenSynced));
    const rows = all.slice(1).map(({ doc }) => doc.getArray("rows").toArray());
    assert.deepEqual(rows, Array(3).fill([rows[0][0]]));
    all[1].doc.getArray("rows").delete(0);
    await Promise.all(all.map((one) => one.destroy()));
    const later = await open(t, owner, "new", { initialContent });
    assert.deepEqual([later.doc.getArray("rows").length, later.text.toString()], [0, "early"]);

    const copy = new Y.Doc();
    Y.applyUpdate(copy, Y.encodeStateAsUpdate(later.doc));
    assert.equal((await open(t, owner, "new.lost", { initialContent, doc: copy })).doc.getArray("rows").length, 0);
    assert.throws(() => provide(t, owner, "x", { initialContent, store: false }), { code: "bad-option" });
    await assert.rejects(open(t, owner, "new.bad", { initialContent: () => assert.fail("why") }), /has thrown: why/);
  });

  test("a permanent deletion is reported, and neither an open nor an offline copy undoes it", async (t) => {
    const a = await open(t, owner, "gone");
    await save(a, "text");
    const [b, offline] = [await open(t, colleague, "gone"), await open(t, colleague, "gone")];
    await offline.disconnect();
    const writer = await open(t, await site.connect("writer", { manage: false }), "gone");
    await assert.rejects(writer.deleteDocument(), { reason: "forbidden" });
    await Promise.all([next(b, "error"), a.deleteDocument()]);
    assert.deepEqual([b.errors, b.saved, b.status], [["log-deleted"], false, "disconnected"]);
    offline.connect();
    await assert.rejects(offline.whenSaved, { reason: "log-deleted" });
    await assert.rejects(storedText("gone"), { reason: "log-deleted" });
  });

  test("a change of the secret keeps the document, and locks the old secret out", async (t) => {
    const [first, second] = [randomUUID(), randomUUID()];
    const a = await open(t, owner, "secret", { secret: first });
    await save(a, "one");
    const b = await open(t, await site.connect("member", { manage: false }), "secret", { secret: first });
    await assert.rejects(b.changeSecret(second), { reason: "forbidden" });
    await assert.rejects(a.changeSecret(""), { code: "bad-option" });
    await b.whenSynced;
    a.text.insert(3, " two");
    const [refusal] = await Promise.all([next(b, "error"), a.changeSecret(second)]);
    assert.equal(refusal.reason, "wrong-secret");
    await save(a, " three");
    assert.equal(await storedText("secret", second), "one two three");
    await assert.rejects(storedText("secret", first), { reason: "wrong-secret" });
    await a.changeSecret(null);
    assert.deepEqual([await storedText("secret"), a.errors], ["one two three", []]);

    await (await open(t, owner, "secret.empty")).changeSecret(first);
    await assert.rejects(storedText("secret.empty", second), { reason: "wrong-secret" });
  });
});
