// How the Yjs provider keeps a document, against real nodes.
import assert from "node:assert/strict";
import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { until } from "../../../internal/testbed/until.mjs";
import { open } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";

const key = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-yjs-storage-"));
const config = join(folder, "node.yaml");
writeFileSync(config, `auth: {jwt: {secret: "${key}"}}\nroomLogs: [{match: "small.#", maxBytes: 64KiB}]`);
// A new node keeps its first members waiting for the grace period.
const flags = ["--config", config, "--room-grace", "500ms"];
let node;

before(async () => {
  node = await startNode(await freePort(), "localhost", [...flags, "--data", join(folder, "data")]);
});
after(async () => {
  await node.stop();
  rmSync(folder, { recursive: true });
});

function login(t, right = { send: true, consume: true, manage: true }, { url } = node) {
  const claims = { sub: "user", exp: Math.ceil(Date.now() / 1000) + 600, rights: [{ pattern: "rooms.#", ...right }] };
  const text = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  const token = `${text.join(".")}.${createHmac("sha256", key).update(text.join(".")).digest("base64url")}`;
  return open(t, url, { token, warning: () => undefined });
}

async function provide(t, name, { right, at, doc = new Y.Doc(), ...options } = {}) {
  const provider = new HyrouteProvider(await login(t, right, at), name, doc, options);
  const errors = [];
  provider.on("error", (error) => errors.push(error));
  t.after(() => doc.destroy());
  return Object.assign(provider, { text: doc.getText(), errors });
}

async function editor(t, name, options) {
  const provider = await provide(t, name, options);
  await provider.whenSynced;
  return provider;
}

/** Stores a text, and leaves. */
async function store(t, name, text, options) {
  const provider = await editor(t, name, options);
  provider.text.insert(0, text);
  await provider.destroy();
  assert.deepEqual([provider.saved, provider.errors], [true, []]);
}

/** Calls `use` with the document's log, as a member that is no provider. */
async function withLog(t, name, use) {
  const room = await (await login(t)).join(`${name}.yjs`);
  try {
    return await use(await room.openLog({ live: false }));
  } finally {
    await room.leave();
  }
}

const storedText = (t, name) =>
  withLog(t, name, async (log) => {
    const doc = new Y.Doc();
    for await (const { value } of log.read({ follow: false })) if (value) Y.applyUpdate(doc, value);
    return doc.getText().toString();
  });

const reads = ({ doc, text }, expected) => until(doc, "update", () => text.toString() === expected);
const letters = (count) => randomBytes(count / 2).toString("hex");

test("a document outlasts its members, and `saved` follows the edits", async (t) => {
  const a = await editor(t, "kept");
  const states = [];
  a.on("saved", (saved) => states.push(saved));
  a.text.insert(0, "one two");
  assert.deepEqual([a.saved, a.unsyncedChanges], [false, 1]);
  await until(a, "saved", () => a.saved);
  assert.equal(await storedText(t, "kept"), "one two");
  a.text.delete(0, 4);
  await a.whenSaved;
  assert.deepEqual(states, [false, true, false, true]);
  await a.destroy();
  assert.equal((await editor(t, "kept")).text.toString(), "two");
});

test("edits made offline are merged and saved, and a copy of what is stored adds no entry", async (t) => {
  await store(t, "offline", "stored");
  const a = await editor(t, "offline");
  await a.disconnect();
  a.text.insert(6, " offline");
  await assert.rejects(a.whenSaved, { code: "closed" });
  await store(t, "offline", "then ");
  a.connect();
  await Promise.all([a.whenSynced, a.whenSaved]);
  assert.equal(await storedText(t, "offline"), "then stored offline");
  await a.destroy();

  const before = await withLog(t, "offline", (log) => log.info);
  const doc = new Y.Doc();
  Y.applyUpdate(doc, Y.encodeStateAsUpdate(a.doc));
  assert.ok((await editor(t, "offline", { doc })).saved);
  assert.deepEqual(await withLog(t, "offline", (log) => log.info), before);
});

test("closing the runtime saves the last edit", async (t) => {
  const [me, doc] = [await login(t), new Y.Doc()];
  t.after(() => doc.destroy());
  await new HyrouteProvider(me, "closing", doc).whenSynced;
  doc.getText().insert(0, "last");
  await me.close();
  assert.equal(await storedText(t, "closing"), "last");
});

test("with `store: false`, a member shares a document that is stored already", async (t) => {
  await store(t, "mixed", "stored");
  const plain = await editor(t, "mixed", { store: false });
  await assert.rejects(plain.whenSaved, { code: "bad-option" });
  const a = await editor(t, "mixed");
  await reads(plain, "stored");
  plain.text.insert(6, " plain");
  await reads(a, "stored plain");
  a.text.insert(12, "!");
  await until(a, "saved", () => a.saved);
  assert.equal(await storedText(t, "mixed"), "stored plain!");
});

test("with `store: false`, a document stays off the disk, and ends with its last member", async (t) => {
  const options = { store: false };
  const [a, b] = [await editor(t, "temporary", options), await editor(t, "temporary", options)];
  a.text.insert(0, "for now");
  await reads(b, "for now");
  assert.deepEqual([a.saved, await withLog(t, "temporary", (log) => log.info.durable)], [false, false]);
  await a.destroy();
  const c = await editor(t, "temporary", options);
  assert.equal(c.text.toString(), "for now");
  await Promise.all([b.destroy(), c.disconnect()]);
  const d = await editor(t, "temporary", options);
  assert.equal(d.text.toString(), "");
  c.connect();
  await reads(d, "for now");
  assert.deepEqual([a.errors, b.errors, c.errors, d.errors], [[], [], [], []]);
});

test("a writer with `store` has a temporary document stored, and a reader does not", async (t) => {
  const plain = await editor(t, "promoted", { store: false });
  plain.text.insert(0, "draft");
  const reader = await editor(t, "promoted", { right: { observe: true } });
  await reads(reader, "draft");
  assert.equal(await withLog(t, "promoted", (log) => log.info.durable), false);
  const a = await editor(t, "promoted");
  await a.whenSaved;
  assert.equal(await withLog(t, "promoted", (log) => log.info.durable), true);
  plain.text.insert(5, " two");
  await Promise.all([reads(a, "draft two"), reads(reader, "draft two")]);
  await Promise.all([a.destroy(), plain.destroy(), reader.destroy()]);
  assert.equal(await storedText(t, "promoted"), "draft two");
});

const sentence = "Our lowest price is 4,200.";
const hasSentence = (items) => items.some(({ value }) => value && Buffer.from(value).includes(sentence));

async function itemsOf(log) {
  const items = [];
  for await (const item of log.read({ follow: false })) items.push(item);
  return items;
}

async function pasteAndDelete(provider) {
  provider.text.insert(0, sentence);
  await provider.whenSaved;
  provider.text.delete(0, sentence.length);
  await provider.whenSaved;
}

/** Resolves when a newcomer would no longer get the sentence. */
function cleaned(t, name) {
  return withLog(t, name, async (log) => {
    while (hasSentence(await itemsOf(log))) await sleep(200);
  });
}

describe("deleted text reaches no later reader", { concurrency: true, timeout: 60_000 }, () => {
  test("once editing pauses, even if an undo could bring it back", async (t) => {
    const a = await editor(t, "paused");
    const history = new Y.UndoManager(a.text, { captureTimeout: 0 });
    await pasteAndDelete(a);
    await cleaned(t, "paused");
    history.undo();
    await a.whenSaved;
    assert.equal(await storedText(t, "paused"), sentence);
  });

  test("while others keep typing in a small document", async (t) => {
    const [a, b] = [await editor(t, "busy"), await editor(t, "busy")];
    const typing = setInterval(() => a.doc.getText("other").insert(0, "."), 500);
    t.after(() => clearInterval(typing));
    await pasteAndDelete(b);
    await cleaned(t, "busy");
  });

  test("once its author has left", async (t) => {
    await store(t, "left", letters(100_000));
    const a = await editor(t, "left");
    await pasteAndDelete(a);
    await a.destroy();
    assert.equal(hasSentence(await withLog(t, "left", itemsOf)), false);
  });

  test("once its author has left, although an older writer is still there", async (t) => {
    await withLog(t, "younger", async (log) => {
      const a = await editor(t, "younger");
      await pasteAndDelete(a);
      await a.destroy();
      assert.equal(hasSentence(await itemsOf(log)), false);
    });
  });

  test("when a large document becomes small while it waits to be cleaned", async (t) => {
    const a = await editor(t, "shrunk");
    a.text.insert(0, letters(900_000));
    await pasteAndDelete(a);
    await sleep(2000); // it has planned to clean in minutes
    a.text.delete(0, a.text.length);
    await cleaned(t, "shrunk");
  });

  test("at the pace of a small document, although an undo could bring back a large one", async (t) => {
    const a = await editor(t, "undoable");
    const history = new Y.UndoManager(a.text, { captureTimeout: 0 });
    a.text.insert(0, sentence + letters(900_000));
    await a.whenSaved;
    history.undo();
    await cleaned(t, "undoable");
  });

  test("if it has lost against a value that was set at the same time", async (t) => {
    await editor(t, "outvoted");
    await withLog(t, "outvoted", async (log) => {
      for (const [clientID, value] of [sentence, "The higher ID wins."].entries()) {
        const author = Object.assign(new Y.Doc(), { clientID });
        author.getMap().set("title", value);
        await log.append(Y.encodeStateAsUpdate(author));
      }
    });
    await cleaned(t, "outvoted");
  });

  for (const format of [undefined, 1, 2]) {
    test(`once the next writer has come; the format of its cached position: ${format}`, async (t) => {
      const [name, author, values] = [`closed.${format}`, new Y.Doc(), new Map()];
      await withLog(t, name, (log) => {
        const appended = [];
        author.on("update", (update) => appended.push(log.append(update)));
        author.getText().insert(0, `${sentence} Kept.`);
        author.getText().delete(0, sentence.length);
        return Promise.all(appended);
      });
      const [doc, cache] = [new Y.Doc(), { get: (key) => values.get(key), set: (key, text) => values.set(key, text) }];
      if (format) {
        const reader = await editor(t, name, { cache, right: { observe: true } });
        await reader.destroy();
        Y.applyUpdate(doc, Y.encodeStateAsUpdate(reader.doc));
      }
      const key = `hyroute ${name}.yjs`;
      if (format === 1) values.set(key, JSON.stringify([1, ...JSON.parse(values.get(key)).slice(1, 6)]));
      assert.ok(hasSentence(await withLog(t, name, itemsOf)));
      await editor(t, name, { doc, cache });
      await cleaned(t, name);
      assert.equal(await storedText(t, name), " Kept.");
    });
  }
});

test("a read-only member loads the document alone, and saves nothing", async (t) => {
  await store(t, "read", "stored");
  const reader = await editor(t, "read", { right: { observe: true } });
  assert.deepEqual([reader.text.toString(), reader.saved], ["stored", true]);
  reader.text.insert(0, "not ");
  await assert.rejects(reader.whenSaved, { reason: "read-only" });
  await reader.destroy();
  assert.deepEqual([reader.saved, await storedText(t, "read")], [false, "stored"]);
});

test("members that compact at the same time lose nothing, and the log stays near the document's size", async (t) => {
  const editors = await Promise.all([0, 1, 2].map(() => editor(t, "compact")));
  await Promise.all(
    editors.map(async (one, i) => {
      for (let round = 0; round < 15; round++) {
        one.doc.getMap("large").set(String(i), letters(4000));
        one.text.insert(0, String(i));
        await one.whenSaved;
      }
    }),
  );
  await Promise.all(editors.map((one) => one.destroy()));
  assert.deepEqual(
    editors.flatMap(({ errors }) => errors),
    [],
  );
  const last = await editor(t, "compact");
  assert.equal(last.text.length, 45);
  last.doc.getMap("large").clear();
  await last.destroy();
  const { snapshotBytes, entryBytes } = await withLog(t, "compact", (log) => log.info);
  assert.ok(snapshotBytes > 0 && snapshotBytes + entryBytes <= 3 * Y.encodeStateAsUpdate(last.doc).length);
});

test("a member that leaves replaces many small entries, unless the document costs more than they have", async (t) => {
  for (const [size, entries] of [
    [5000, 0],
    [100_000, 101],
  ]) {
    const a = await editor(t, `entries.${size}`);
    a.text.insert(0, letters(size));
    for (let i = 0; i <= 100; i++) {
      a.text.insert(0, "x");
      await a.whenSaved;
    }
    await a.destroy();
    assert.equal(await withLog(t, `entries.${size}`, (log) => log.info.entries), entries);
    assert.ok((await storedText(t, `entries.${size}`)) === a.text.toString());
  }
});

test("a document may be larger than an entry", async (t) => {
  const doc = new Y.Doc();
  for (let i = 0; i < 9; i++) doc.getMap("files").set(String(i), new Uint8Array(1_000_000));
  const importer = await provide(t, "large", { doc });
  await importer.whenSaved;
  await importer.destroy();
  assert.equal((await editor(t, "large")).doc.getMap("files").size, 9);
});

test("a full log is compacted; if that does not help, saving fails until the document is smaller", async (t) => {
  const a = await editor(t, "small.full");
  const save = (size) => {
    a.text.insert(0, letters(size));
    return a.whenSaved;
  };
  await save(40_000);
  for (let round = 0; round < 4; round++) {
    await save(15_000);
    a.text.delete(0, 15_000);
    await a.whenSaved;
  }
  await assert.rejects(save(30_000), { code: "refused", reason: "log-full" });
  assert.deepEqual([a.saved, a.errors.map(({ reason }) => reason)], [false, ["log-full"]]);
  a.text.delete(0, 29_000);
  await until(a, "saved", () => a.saved);
  assert.ok((await storedText(t, "small.full")) === a.text.toString());
});

test("a deleted log is written again by a member that has the document, and otherwise stays deleted", async (t) => {
  await store(t, "deleted", "text");
  const a = await editor(t, "deleted");
  const savedAgain = new Promise((resolve) => a.on("saved", (saved) => saved && resolve()));
  await withLog(t, "deleted", (log) => log.delete());
  await savedAgain;
  assert.equal(await storedText(t, "deleted"), "text");
  await a.destroy();
  await withLog(t, "deleted", (log) => log.delete());
  assert.equal((await editor(t, "deleted")).text.length, 0);
});

test("a newcomer is not synced, and offers no starting content, while a lost log is uploaded", async (t) => {
  const router = await startRouter(t, node.port);
  const a = await editor(t, "restored", { at: { url: `ws://${router.address}/ws` } });
  a.text.insert(0, letters(200_000));
  await a.whenSaved;
  router.uplink.rate = 100_000;
  const room = await (await login(t)).join("restored.yjs");
  await (await room.openLog({ live: false })).delete();
  await until(room, "state", () => room.others.some(({ state }) => state === "restoring"));
  const b = await editor(t, "restored", { initialContent: (doc) => doc.getText().insert(0, "Untitled") });
  assert.ok(b.text.toString() === a.text.toString());
  assert.equal(b.text.length, 200_000);
});

test("a member leaves while its document is loading, although the node refuses its edit", async (t) => {
  await store(t, "loading", letters(3_000_000));
  const doc = new Y.Doc();
  const a = await provide(t, "loading", { doc });
  doc.getMap("files").set("file", new Uint8Array(9 << 20));
  await until(a, "status", () => a.status === "connected");
  await a.destroy();
  assert.equal(a.saved, false);
  assert.notDeepEqual(a.errors, []);
});

test("deleted text is removed from a log that was lost and written again", async (t) => {
  const a = await editor(t, "again");
  for (let i = 0; i < 30; i++) {
    a.text.insert(0, "a");
    await a.whenSaved;
  }
  await pasteAndDelete(a);
  await cleaned(t, "again");
  const savedAgain = new Promise((resolve) => a.on("saved", (saved) => saved && resolve()));
  await withLog(t, "again", (log) => log.delete());
  await savedAgain;
  await pasteAndDelete(a);
  await a.destroy();
  assert.equal(hasSentence(await withLog(t, "again", itemsOf)), false);
});

test("a node without storage gets the document again after a restart", async (t) => {
  const start = async (port) => {
    const started = await startNode(port, "localhost", flags);
    t.after(() => started.stop());
    return started;
  };
  const at = await start(await freePort());
  const a = await editor(t, "memory", { at });
  a.text.insert(0, "before");
  await a.whenSaved;
  await at.stop();
  a.text.insert(6, " and during");
  await start(at.port);
  await a.whenSaved;
  await a.destroy();
  assert.equal((await editor(t, "memory", { at })).text.toString(), "before and during");
});

test("an unreadable entry is reported and skipped, and an unreadable snapshot is no empty document", async (t) => {
  const damaged = { code: "unsupported-payload", reason: "log-damaged" };
  await store(t, "damaged", "text");
  await withLog(t, "damaged", (log) => Promise.all([log.append(Uint8Array.of(9, 9, 9)), log.append("words")]));
  const a = await editor(t, "damaged");
  assert.deepEqual([a.text.toString(), a.errors.map(({ reason }) => reason)], ["text", [damaged.reason]]);
  await a.destroy();

  await withLog(t, "damaged", async (log) => {
    await log.append("more");
    for await (const { type, position } of log.read({ follow: false })) {
      if (type === "current") assert.ok(await log.snapshot(position, Uint8Array.of(9, 9, 9)));
    }
  });
  await assert.rejects(editor(t, "damaged"), damaged);

  await withLog(t, "foreign", (log) => log.append({ chat: "hello" }));
  await assert.rejects(editor(t, "foreign"), damaged);
});

test("a stored document opens only with its secret, also when nobody is there", async (t) => {
  const secret = randomUUID();
  await store(t, "private", "hidden", { secret });
  for (const other of [undefined, randomUUID()]) {
    const stranger = await provide(t, "private", { secret: other });
    await assert.rejects(stranger.whenSynced, { reason: "wrong-secret" });
    await stranger.destroy();
  }
  assert.equal((await editor(t, "private", { secret })).text.toString(), "hidden");
});
