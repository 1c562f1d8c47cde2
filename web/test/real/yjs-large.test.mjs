// What a large stored document costs a member's link.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, describe, test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { runLarge } from "../documents/model.mjs";
import { Site } from "../documents/site.mjs";
import { loadStored } from "../documents/stored.mjs";
import { mobile, newPageModule, Visitor } from "../documents/visitor.mjs";

const size = 200_000;
const site = await Site.open();
const backend = await site.connect("owner");
after(() => site.close());

const letters = (count) => randomBytes(count / 2).toString("hex");
const textOf = (doc) => doc.getText().toString();

async function withLog(runtime, name, use) {
  const room = await runtime.join(`${name}.yjs`);
  const result = await use(await room.openLog({ live: false, trim: false }));
  await room.leave();
  return result;
}

/** Appends each text as an entry, with a deleted array that leaves only garbage. */
function store(name, texts, runtime = backend) {
  const doc = new Y.Doc();
  doc.getMap("values").set("gone", Y.Array.from([1, 2, 3]));
  doc.getMap("values").delete("gone");
  const updates = [Y.encodeStateAsUpdate(doc)];
  doc.on("update", (update) => updates.push(update));
  for (const text of texts) doc.getText().insert(doc.getText().length, text);
  return withLog(runtime, name, (log) => Promise.all(updates.map((update) => log.append(update))));
}

async function readAll(log) {
  const items = [];
  for await (const item of log.read({ follow: false })) items.push(item);
  return items;
}

const itemsOf = (name) => withLog(backend, name, readAll);

/** Opens the document, and checks it against the log. */
async function visit(visitor, page) {
  const provider = await visitor.open(page);
  await provider.whenSynced;
  await provider.whenSaved;
  const text = textOf(provider.doc);
  await visitor.close();
  const reader = await visitor.site.connect("owner");
  assert.ok(text === textOf(await loadStored(reader, visitor.name)), "the log has another text");
  await reader.close();
  assert.deepEqual(visitor.errors, []);
  return text;
}

describe("large documents", { concurrency: true, timeout: 200_000 }, () => {
  test("the short form of `make documents ONLY=large`", async () => {
    const findings = [];
    const ended = (finding) => finding && findings.push(finding);
    await runLarge(1, 3, { width: 3, ended, scale: { steps: 2, sizes: [100_000] } });
    assert.deepEqual(findings, []);
  });

  test("a cached copy costs what has changed, and adds no entry", async () => {
    const visitor = new Visitor(site, "cached");
    await store("cached", [letters(size)]);
    await visit(visitor);
    await store("cached", ["more"]);
    assert.equal((await visit(visitor)).length, size + 4);
    assert.ok(visitor.up + visitor.down < 20_000, `${visitor.up} up, ${visitor.down} down`);
    assert.equal((await itemsOf("cached")).length, 5);
  });

  test("a program remembers the position of a document that it has left", async () => {
    const [visitor, module] = [new Visitor(site, "left"), await newPageModule()];
    await store("left", [letters(size)]);
    await visit(visitor, { module, cached: false });
    const doc = new Y.Doc();
    Y.applyUpdate(doc, visitor.cache.copy);
    await visit(visitor, { module, doc, cached: false });
    assert.ok(visitor.down < 20_000, `${visitor.down} bytes`);
  });

  test("a copy that lacks an insertion or a deletion of its position gets the whole log", async () => {
    const changes = { insertion: (text) => text.insert(0, "new"), deletion: (text) => text.delete(0, 3) };
    for (const [name, change] of Object.entries(changes)) {
      const visitor = new Visitor(site, `older.${name}`);
      await store(visitor.name, [letters(size)]);
      await visit(visitor);
      const older = visitor.cache.copy;
      const provider = await visitor.open();
      await provider.whenSynced;
      change(provider.doc.getText());
      await visitor.close();
      visitor.cache.copy = older;
      assert.equal((await visit(visitor)).length, name === "insertion" ? size + 3 : size - 3);
    }
  });

  test("a position covers an entry that waits for an earlier edit", async () => {
    const [visitor, author, updates] = [new Visitor(site, "waiting"), new Y.Doc(), []];
    author.on("update", (update) => updates.push(update));
    for (const word of ["two", "one "]) author.getText().insert(0, word);
    await store("waiting", ["."]);
    const complete = await loadStored(backend, "waiting");
    await withLog(backend, "waiting", (log) => log.append(updates[1]));
    await visit(visitor);
    // y-indexeddb stores only what Yjs has applied.
    visitor.cache.copy = Y.encodeStateAsUpdate(complete);
    await withLog(backend, "waiting", (log) => log.append(updates[0]));
    assert.match(await visit(visitor), /one two/);
  });

  test("a cached copy gets a later snapshot, and restores what a backup lacks", async (t) => {
    const own = await Site.open();
    t.after(() => own.close());
    const [runtime, visitor] = [await own.connect("owner"), new Visitor(own, "restored")];
    await store("restored", [letters(size)], runtime);
    await visit(visitor);
    own.backUp();
    await store("restored", ["lost"], runtime);
    const merged = Y.encodeStateAsUpdate(await loadStored(runtime, "restored"));
    await withLog(runtime, "restored", async (log) => {
      const items = await readAll(log);
      assert.ok(await log.snapshotWith(items.at(-1).position, merged, { checked: true }));
    });
    assert.match(await visit(visitor), /lost/);
    await own.restore();
    await store("restored", ["a", "b", "newer"], await own.connect("owner"));
    const text = await visit(visitor);
    assert.ok(text.includes("lost") && text.includes("newer"));
  });

  test("a cache that fails, or holds something else, costs a download", async (t) => {
    t.mock.method(console, "warn", () => undefined);
    await store("faulty", ["text"]);
    const fail = () => Promise.reject(new Error("the storage is broken"));
    for (const get of [fail, () => "[1,", () => '[1,"1.1",0,[[1,"x",2]],[],null]', () => ({})]) {
      const module = await newPageModule();
      const doc = await loadStored(backend, "faulty");
      const provider = new module.HyrouteProvider(backend, "faulty", doc, { store: true, cache: { get, set: fail } });
      await provider.whenSaved;
      await provider.destroy();
    }
    for (const options of [{ cache: {} }, { store: false, cache: new Map() }])
      assert.throws(() => new HyrouteProvider(backend, "faulty", new Y.Doc(), options), { code: "bad-option" });
  });

  test("preloaded content is not downloaded again, unless it is only a part of the log", async () => {
    await store("preloaded", [letters(size), "end"]);
    const items = (await itemsOf("preloaded")).slice(0, -1).map(({ type, position, value }) => {
      return { type, position, bytes: Buffer.from(value).toString("base64") };
    });
    await store("preloaded", ["later"]);
    for (const [part, isWhole] of [
      [items, true],
      [items.slice(0, 2), true],
      [[items[0], items[2]], false],
      [items.slice(1), false],
    ]) {
      const [visitor, module, doc] = [new Visitor(site, "preloaded"), await newPageModule(), new Y.Doc()];
      module.preloadDocument(doc, { items: part });
      assert.equal((await visit(visitor, { module, doc, cached: false })).length, size + 8);
      assert.equal(visitor.down < size / 10, isWhole, `${visitor.down} bytes`);
    }
  });

  test("cleaning costs no download, also if the snapshot is larger than the log", async () => {
    const visitor = new Visitor(site, "split");
    await store("split", [letters(size)]);
    await (await visitor.open()).whenSynced;
    // Each piece of the text needs more bytes than the deletion that has split it off.
    visitor.edit((doc) => {
      for (let i = 1; i <= 100; i++) doc.getText().delete(10 * i, 1);
    });
    visitor.reset();
    await visitor.close();
    assert.equal((await itemsOf("split"))[0].type, "snapshot");
    assert.ok(visitor.down < size / 10, `${visitor.down} bytes`);
  });

  test("a lost log is uploaded once, also with a secret", async (t) => {
    const visitor = new Visitor(site, "sealed", { secret: letters(32) });
    const provider = await visitor.open();
    t.after(() => visitor.close());
    await provider.whenSynced;
    provider.doc.getText().insert(0, letters(size));
    await provider.whenSaved;
    visitor.reset();
    await Promise.all([until(provider, "saved", () => !provider.saved), visitor.log.delete()]);
    await until(provider, "saved", () => provider.saved);
    assert.ok(visitor.up < 1.2 * size, `${visitor.up} bytes`);
  });

  test("an edit after `destroy` is in no snapshot", async () => {
    const provider = new HyrouteProvider(backend, "reset", new Y.Doc(), { store: true });
    provider.doc.getText().insert(0, letters(4000));
    await provider.whenSaved;
    const left = provider.destroy();
    provider.doc.getText().delete(0, 4000);
    await left;
    assert.equal(textOf(await loadStored(backend, "reset")).length, 4000);
  });

  test("without store too, offline edits leave merged and a late cache stays", async (t) => {
    const [router, colleague] = [
      await site.route({}),
      new HyrouteProvider(backend, "merged", new Y.Doc(), { store: false }),
    ];
    const runtime = await site.connect("owner", { router });
    t.after(() => colleague.destroy());
    colleague.doc.getText().insert(0, letters(size));
    await until(colleague, "unsyncedChanges", () => !colleague.hasUnsyncedChanges);
    const provider = new HyrouteProvider(runtime, "merged", new Y.Doc(), { store: false });
    t.after(() => provider.destroy());
    await until(provider, "status", () => provider.status === "connected");
    Y.applyUpdate(provider.doc, Y.encodeStateAsUpdate(colleague.doc), "cache");
    await provider.whenSynced;
    await until(provider, "unsyncedChanges", () => !provider.hasUnsyncedChanges);
    assert.ok(router.uplink.bytes < size / 10, `${router.uplink.bytes} bytes`);

    router.up = false;
    router.cut();
    await until(provider, "status", () => provider.status === "connecting");
    for (let x = 1; x <= 5000; x++) provider.doc.getMap("values").set("shape", x);
    let updates = 0;
    colleague.doc.on("update", () => updates++);
    router.up = true;
    await until(provider, "unsyncedChanges", () => !provider.hasUnsyncedChanges);
    await until(colleague.doc, "update", () => colleague.doc.getMap("values").get("shape") === 5000);
    assert.ok(updates < 100, `${updates} updates`);
  });
});

// These run apart, because the members measure their round trips, and the other tests stall this process for longer.
describe("turns to compact", { concurrency: true, timeout: 60_000 }, () => {
  /** Opens a document on a mobile uplink and then on a fast one, and returns both with the snapshots of each. */
  async function twoEditors(t, name, length) {
    await store(name, [letters(length)]);
    const link = { ...mobile, downlink: { ...mobile.downlink, rate: Infinity } };
    const editors = [new Visitor(site, name, { link }), new Visitor(site, name)];
    for (const editor of editors) {
      editor.snapshots = 0;
      editor.compacted = new Promise((resolve) => {
        editor.compacts = (_, done) => resolve(done.finally(() => editor.snapshots++));
      });
      await (await editor.open()).whenSynced;
      t.after(() => editor.close());
    }
    for (const editor of editors) editor.doc.getText().insert(0, "x");
    for (const { doc } of editors) await until(doc, "update", () => doc.getText().length === length + 2);
    return editors;
  }

  test("the member with the faster link compacts, from its own copy", async (t) => {
    // The phone is older, so the rest must take it much longer than the time between two turns.
    const [phone, desk] = await twoEditors(t, "faster", 4_000_000);
    desk.reset();
    phone.doc.getText().delete(0, 2_100_000);
    assert.equal(await Promise.race([desk.compacted, phone.compacted]), true);
    assert.equal(phone.snapshots, 0);
    assert.ok(desk.down < 8000, `${desk.down} bytes`);
    assert.ok(textOf(await loadStored(backend, "faster")) === textOf(phone.doc));
  });

  test("another member compacts if the first is silent", async (t) => {
    const [phone, desk] = await twoEditors(t, "silent", 60_000);
    desk.router.up = false;
    desk.router.forget();
    phone.doc.getText().delete(0, 40_000);
    assert.equal(await phone.compacted, true);
    desk.router.up = true;
    desk.router.cut();
  });
});
