// The Yjs provider against a real node.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import { Awareness, applyAwarenessUpdate, encodeAwarenessUpdate } from "y-protocols/awareness";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { open, sharedNode } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode();

function provide(t, runtime, name, options) {
  const provider = new HyrouteProvider(runtime, name, new Y.Doc(), options);
  t.after(() => provider.doc.destroy());
  return Object.assign(provider, { text: provider.doc.getText() });
}

async function editor(t, name, options) {
  const provider = provide(t, await node.join(t), name, options);
  await provider.whenSynced;
  return provider;
}

const reads = ({ doc, text }, expected) => until(doc, "update", () => text.toString() === expected);
const delivered = (provider) => until(provider, "unsyncedChanges", () => !provider.hasUnsyncedChanges);
const sees = ({ awareness }, other, cursor) =>
  until(awareness, "change", () => awareness.getStates().get(other.doc.clientID)?.cursor === cursor);

for (const store of [true, false]) {
  test(`store ${store}: a newcomer has the document when synced, and offline edits merge`, async (t) => {
    const name = randomUUID();
    const a = await editor(t, name, { store });
    a.text.insert(0, "one two");
    await delivered(a);
    const [b, c] = await Promise.all([editor(t, name, { store }), editor(t, name, { store })]);
    assert.deepEqual([b.text.toString(), c.text.toString()], ["one two", "one two"]);

    await b.disconnect();
    assert.deepEqual([b.status, b.synced], ["disconnected", false]);
    b.text.delete(0, 4); // a deletion does not show in the state vector
    c.text.insert(7, " three");
    b.connect();
    await Promise.all([a, b, c].map((provider) => reads(provider, "two three")));
  });

  test(`store ${store}: updates may exceed a room's message limit`, async (t) => {
    const name = randomUUID();
    const large = "0123456789é".repeat(200_000);
    const a = await editor(t, name, { store });
    a.text.insert(0, large);
    await delivered(a);
    const b = await editor(t, name, { store });
    assert.ok(b.text.toString() === large);
    b.text.insert(0, large);
    b.text.insert(0, "!");
    await b.destroy();
    await reads(a, `!${large}${large}`);
  });
}

test("awareness reaches newcomers, ends with the membership and returns with it", async (t) => {
  const a = await editor(t, "aware");
  a.awareness.setLocalState({ cursor: 1 });
  const b = await editor(t, "aware");
  await sees(b, a, 1);
  for (let cursor = 0; cursor <= 100; cursor++) b.awareness.setLocalState({ cursor });
  await sees(a, b, 100);

  const removed = new Promise((resolve) => a.awareness.once("change", (_, origin) => resolve(origin)));
  await b.disconnect();
  assert.equal(await removed, a, "the provider removes it, not the timeout");
  assert.deepEqual([a.awareness.getStates().size, b.awareness.getStates().size], [1, 1]);
  b.connect();
  await Promise.all([sees(a, b, 100), sees(b, a, 1)]);
});

for (const secret of [undefined, "the secret of a document with cursors"]) {
  test(`the node gives a newcomer the last awareness states, also after a restart; secret: ${!!secret}`, async (t) => {
    const port = await freePort();
    let own = await startNode(port);
    t.after(() => own.stop());
    const start = async () => provide(t, await open(t, own.url, { warning() {} }), "kept", { secret });
    const [idle, leaver] = [await start(), await start()];
    for (const provider of [idle, leaver]) provider.awareness.setLocalState({ cursor: 1 });
    idle.awareness.setLocalState({ cursor: 2, notes: "x".repeat(100_000) });
    await Promise.all([sees(leaver, idle, 2), sees(idle, leaver, 1)]);
    await leaver.destroy();
    const broadcast = t.mock.method(idle.room, "broadcast");
    const first = await start();
    await sees(first, idle, 2);
    assert.deepEqual([first.awareness.getStates().size, broadcast.mock.callCount()], [2, 0]);
    assert.equal(first.memberOf(idle.doc.clientID).id, idle.room.self.id);

    await own.stop();
    own = await startNode(port);
    await sees(await start(), idle, 2);
  });
}

test("a member's state does not time out, since a hidden tab may not renew it", async (t) => {
  const setInterval = t.mock.method(globalThis, "setInterval");
  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  const awareness = new Awareness(doc);
  const [dropOutdated] = setInterval.mock.calls[0].arguments;
  const watcher = new HyrouteProvider(await node.join(t), "hidden", doc, { awareness });
  const hidden = await editor(t, "hidden");
  for (const cursor of [1, 2]) {
    hidden.awareness.setLocalState({ cursor });
    await sees(watcher, hidden, cursor);
    awareness.meta.get(hidden.doc.clientID).lastUpdated -= 60_000;
    dropOutdated();
    assert.deepEqual(awareness.getStates().get(hidden.doc.clientID), { cursor });
  }
});

test("an unchanged state is renewed only while a member needs that", async (t) => {
  const [author, watcher] = [await editor(t, "renewals"), await editor(t, "renewals")];
  const { awareness } = author;
  const renew = () => awareness.setLocalState(awareness.getLocalState());
  const broadcast = t.mock.method(author.room, "broadcast");
  const clockAt = (provider) => provider.awareness.meta.get(awareness.clientID)?.clock;
  let marks = 0;
  async function arrives(action) {
    watcher.awareness.setLocalState({ cursor: ++marks });
    await sees(author, watcher, marks);
    const before = broadcast.mock.callCount();
    action();
    if (broadcast.mock.callCount() === before) return false;
    await until(watcher.awareness, "update", () => clockAt(watcher) === clockAt(author));
    return true;
  }
  const present = (count) => until(author.room, "change", () => author.room.others.length === count);
  watcher.awareness.setLocalState({ cursor: 0 });
  await sees(author, watcher, 0);

  assert.equal(await arrives(() => awareness.setLocalState({ cursor: 1 })), true);
  assert.equal(await arrives(renew), false);
  assert.equal(await arrives(() => awareness.setLocalStateField("cursor", 1)), true, "the application sets it again");
  awareness.getLocalState().cursor = 2;
  assert.equal(await arrives(renew), true, "it was changed in place");

  broadcast.mock.mockImplementationOnce(() => Promise.reject(new Error("full")));
  const failed = new Promise((resolve) => author.on("error", resolve));
  awareness.setLocalState({ cursor: 3 });
  await failed;
  assert.equal(await arrives(renew), true, "the last change was not sent");

  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  const borrowed = new Awareness(doc);
  borrowed.setLocalState({ cursor: "other" });
  const borrower = new HyrouteProvider(await node.join(t), "renewals", doc, { awareness: borrowed });
  await Promise.all([sees(author, borrower, "other"), sees(borrower, author, 3)]);
  assert.equal(await arrives(renew), true, "a provider has a borrowed awareness");
  await borrower.destroy();
  await present(1);
  assert.equal(await arrives(renew), false, "that provider has left");

  applyAwarenessUpdate(watcher.awareness, encodeAwarenessUpdate(borrowed, [doc.clientID]), "another provider");
  assert.equal(await arrives(renew), true, "another provider uses the watcher's awareness");
});

test("of two members with one client ID, the one that stays is shown, whatever their clocks", async (t) => {
  const watcher = await editor(t, "clocks");
  const me = await node.join(t);
  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  const member = async (updates, cursor) => {
    const [room, awareness] = [await me.join("clocks.yjs"), new Awareness(doc)];
    for (let i = 0; i < updates; i++) awareness.setLocalState({ cursor });
    await room.broadcast(Uint8Array.of(4, 3, ...encodeAwarenessUpdate(awareness, [doc.clientID])));
    await sees(watcher, { doc }, cursor);
    return room;
  };
  const rooms = [await member(50, "old"), await member(1, "new"), await member(20, "late")];
  await rooms[2].leave();
  await sees(watcher, { doc }, "new");
  await rooms[0].leave();
  await until(watcher.room, "change", () => watcher.room.others.length === 1);
  assert.deepEqual(watcher.awareness.getStates().get(doc.clientID), { cursor: "new" });
  await rooms[1].leave();
  await sees(watcher, { doc }, undefined);
});

test("a provider that ends leaves the states of its successor in a shared awareness", async (t) => {
  const other = await editor(t, "successor");
  other.awareness.setLocalState({ cursor: "other" });
  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  const awareness = new Awareness(doc);
  awareness.setLocalState({ cursor: "own" });
  const providers = [];
  for (const _ of [1, 2]) {
    providers.push(new HyrouteProvider(await node.join(t), "successor", doc, { awareness }));
    await until(providers.at(-1), "status", () => providers.at(-1).room);
    await until(providers.at(-1).room, "message", () => providers.at(-1).memberOf(other.doc.clientID));
  }
  await providers[0].destroy();
  assert.deepEqual([...awareness.getStates().values()], [{ cursor: "own" }, { cursor: "other" }]);
  await sees(other, { doc }, "own");
  await providers[1].destroy();
  assert.equal(awareness.getStates().size, 1);
});

const endings = {
  disconnect: async (provider, runtime) => provider.disconnect().then(() => runtime.close()),
  "destroy and close at once": (provider, runtime) => Promise.all([provider.destroy(), runtime.close()]),
  "close alone": async (provider, runtime) => runtime.close().then(() => provider.disconnect()),
};
for (const [ending, end] of Object.entries(endings)) {
  for (const moment of ["connected", "synced"]) {
    test(`${ending} delivers an import as soon as the provider is ${moment}`, async (t) => {
      const [name, large] = [randomUUID(), "x".repeat(3_000_000)];
      const keeper = await editor(t, name);
      const runtime = await node.join(t);
      const importer = provide(t, runtime, name);
      const errors = [];
      importer.on("error", (error) => errors.push(error));
      importer.text.insert(0, large);
      await (moment === "synced" ? importer.whenSynced : until(importer, "status", () => importer.status === moment));
      await end(importer, runtime);
      assert.deepEqual([importer.unsyncedChanges, errors], [0, []]);
      await reads(keeper, large);
    });
  }
}

test("changes are unsynced until the node has them", async (t) => {
  const a = await editor(t, "unsynced");
  const numbers = [];
  a.on("unsyncedChanges", ({ number }) => numbers.push(number));
  a.text.insert(0, "one ");
  a.text.insert(4, "two");
  assert.equal(a.unsyncedChanges, 2);

  const b = provide(t, await node.join(t), "unsynced");
  await delivered(a);
  await reads(b, "one two");
  assert.equal(b.hasUnsyncedChanges, false);
  await a.disconnect();
  a.text.delete(0, 4);
  assert.equal(a.unsyncedChanges, 1);
  a.connect();
  await delivered(a);
  await reads(b, "two");
  assert.deepEqual(numbers, [2, 0, 1, 0]);
});

test("leaving says which changes it could not deliver", async (t) => {
  const own = await startNode(await freePort());
  t.after(() => own.stop());
  const start = async () => provide(t, await open(t, own.url, { warning() {} }), "undelivered");
  const [keeper, cutOff] = [await start(), await start()];
  await Promise.all([keeper.whenSynced, cutOff.whenSynced]);
  await own.stop();
  const neverJoined = await start();
  for (const provider of [neverJoined, cutOff]) {
    const errors = [];
    provider.on("error", ({ code, reason }) => errors.push([code, reason]));
    provider.text.insert(0, "x".repeat(3_000_000));
    await provider.disconnect();
    assert.deepEqual([provider.unsyncedChanges, errors], [1, [["closed", "undelivered"]]]);
  }
});

test("a provider outlasts a name that is taken", async (t) => {
  const owner = await node.join(t, { name: "wanted" });
  const runtime = await open(t, node.url, { name: "wanted", warning() {} });
  const provider = provide(t, runtime, "patient");
  await assert.rejects(runtime.ready, { code: "name-taken" });
  await owner.close();
  await provider.whenSynced;
});

test("a document sends no edit as a message, and waits for no member", async (t) => {
  const silent = await (await node.join(t)).join("silent.yjs");
  const kinds = [];
  silent.on("message", ({ value }) => kinds.push(value[0]));
  const [a, b] = [await editor(t, "silent", { directLimit: 16 }), await editor(t, "silent")];
  a.text.insert(0, "draft");
  await reads(b, "draft");
  assert.equal(a.room.fanout, "node");
  await Promise.all([a.destroy(), b.destroy()]);
  await until(silent, "change", () => silent.others.length === 0);
  assert.deepEqual(
    kinds.filter((kind) => kind !== 4),
    [],
  );
});

test("an unreadable awareness state is reported, and editing goes on", async (t) => {
  const a = await editor(t, "noise");
  const errors = [];
  a.on("error", ({ code }) => errors.push(code));
  const room = await (await node.join(t)).join("noise.yjs");
  for (const value of ["hello", Uint8Array.of(3, 3, 9, 255), Uint8Array.of(4, 3, 1)]) await room.broadcast(value);
  await until(a, "error", () => errors.length > 0);
  assert.deepEqual(errors, ["unsupported-payload"]);
  (await editor(t, "noise")).text.insert(0, "fine");
  await reads(a, "fine");
});

const throwers = {
  "an observer": (doc, fail) => doc.getText().observe(fail),
  "a handler of beforeTransaction": (doc, fail) => doc.on("beforeTransaction", fail),
  "a handler of update": (doc, fail) => doc.on("update", fail),
  gcFilter: (doc, fail) => Object.assign(doc, { gcFilter: fail }),
};
for (const [name, install] of Object.entries(throwers)) {
  test(`${name} that throws while the document loads is reported, and offline edits still leave`, async (t) => {
    const a = await editor(t, name);
    a.text.insert(0, "old agenda");
    const doc = new Y.Doc();
    t.after(() => doc.destroy());
    Y.applyUpdate(doc, Y.encodeStateAsUpdate(a.doc));
    a.text.delete(0, 4);
    await a.whenSaved;
    doc.getText().insert(10, " offline");
    const failure = new Error("the view is not mounted yet");
    const fail = t.mock.fn(() => true);
    fail.mock.mockImplementationOnce(() => assert.fail(failure));
    install(doc, fail);
    const b = new HyrouteProvider(await node.join(t), name, doc);
    const causes = [];
    b.on("error", ({ cause }) => causes.push(cause));
    await b.whenSynced;
    doc.getText().insert(0, "the ");
    await reads(a, "the agenda offline");
    assert.deepEqual(causes, [failure]);
  });
}

test("an awareness state that cannot be encoded is reported, and does not keep a document from loading", async (t) => {
  const logged = t.mock.method(console, "error", () => undefined);
  const a = provide(t, await node.join(t), "unencodable");
  a.awareness.setLocalState({ toJSON: () => assert.fail("no JSON") });
  a.text.insert(0, "text");
  await a.whenSaved;
  assert.equal((await editor(t, "unencodable")).text.toString(), "text");
  assert.equal(logged.mock.calls[0].arguments[0].message, "no JSON");
});

test("providers wait for a node that is down, and end with their runtime", async (t) => {
  const port = await freePort();
  const runtimes = [await open(t, `localhost:${port}`), await open(t, `localhost:${port}`)];
  const [a, b] = runtimes.map((runtime) => provide(t, runtime, "early"));
  a.text.insert(0, "offline");
  assert.equal(a.status, "connecting");
  const late = await startNode(port);
  t.after(() => late.stop());
  await reads(b, "offline");
  await runtimes[0].close();
  await until(a, "status", () => a.status === "disconnected");
});

test("a newcomer that reaches a restarted node first waits for the former members", async (t) => {
  const port = await freePort();
  let own = await startNode(port);
  t.after(() => own.stop());
  const start = async () => provide(t, await open(t, own.url), "restart", { store: false });
  const [a, b] = [await start(), await start()];
  await Promise.all([a.whenSynced, b.whenSynced]);
  a.text.insert(0, "before");
  await reads(b, "before");
  await b.destroy();
  await own.stop();
  own = await startNode(port);
  const newcomer = await start();
  await newcomer.whenSynced;
  assert.equal(newcomer.text.toString(), "before");
});

test("mistakes are named, and a borrowed awareness outlives the provider", async (t) => {
  const me = await node.join(t);
  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  assert.throws(() => new HyrouteProvider(node.url, "a", doc), /runtime must be/);
  assert.throws(() => new HyrouteProvider(me, doc, "a"), /name must be/);
  assert.throws(() => new HyrouteProvider(me, "a"), /doc must be/);
  assert.throws(() => new HyrouteProvider(me, "a", doc, { password: "x" }), /password/);

  const refused = provide(t, me, "a", { secret: "" });
  assert.equal((await new Promise((resolve) => refused.on("error", resolve))).code, "bad-option");
  await assert.rejects(refused.whenSynced, /secret/);

  const awareness = new Awareness(doc);
  const provider = new HyrouteProvider(me, "a", doc, { awareness });
  await provider.destroy();
  await assert.rejects(provider.whenSynced, { code: "closed" });
  assert.throws(() => provider.connect(), { code: "closed" });
  assert.deepEqual(awareness.getLocalState(), {});
});

test("handlers written for y-websocket and Lexical work", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const provider = provide(t, await node.join(t), "familiar");
  const seen = [];
  for (const name of ["reload", "update", "snyced"]) provider.on(name, () => {});
  provider.on("synced", (synced) => seen.push(synced));
  provider.once("sync", () => seen.push("once"));
  await provider.whenSynced;
  await provider.disconnect();
  assert.deepEqual(seen, ["once", true, false]);
  const warnings = warn.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(warnings, ["hyroute: ignoring the unknown Yjs provider event snyced"]);
});

test("the document is synced while one of its providers is, and stays loaded", async (t) => {
  const me = await node.join(t);
  const first = provide(t, me, "flags");
  const { doc } = first;
  const flags = () => [doc.isSynced, doc.isLoaded];
  assert.deepEqual(flags(), [false, false]);
  await Promise.all([doc.whenLoaded, doc.whenSynced]);
  assert.deepEqual([first.synced, ...flags()], [true, true, true]);

  const second = new HyrouteProvider(me, "flags", doc);
  await second.whenSynced;
  await first.destroy();
  assert.deepEqual(flags(), [true, true]);
  await second.disconnect();
  assert.deepEqual(flags(), [false, true]);
  second.connect();
  await doc.whenSynced;
  assert.equal(second.synced, true);
});

test("connect undoes a disconnect at once, unless the document was edited in between", async (t) => {
  const [a, b] = [await editor(t, "undo"), await editor(t, "undo")];
  const { room } = a;
  const seen = [];
  a.on("status", ({ status }) => seen.push(status));
  a.on("sync", (synced) => seen.push(synced));
  const left = a.disconnect();
  assert.deepEqual([a.status, a.synced, a.room], ["disconnected", false, undefined]);
  a.connect();
  assert.deepEqual([a.status, a.synced, a.room], ["connected", true, room]);
  await Promise.all([left, new Promise((resolve) => a.once("synced", resolve))]);
  assert.deepEqual(seen, ["connected", true]);

  const gone = until(b.room, "change", () => b.room.others.length === 0);
  void a.disconnect();
  assert.equal(room.status, "joined");
  a.text.insert(0, "offline");
  assert.equal(room.status, "closed");
  await gone;
  assert.deepEqual([b.text.length, a.unsyncedChanges], [0, 1]);
  a.connect();
  await reads(b, "offline");
});

test("the example in docs/yjs.md", async (t) => {
  const run = async (item) => {
    const options = { cwd: new URL(".", import.meta.url), stdio: ["pipe", "pipe", "inherit"] };
    const child = spawn(process.execPath, ["--input-type=module", "-", item], options);
    t.after(() => child.kill());
    child.stdin.end(examples("yjs.md", "js", node.port)[0]);
    let output = "";
    for await (const line of createInterface(child.stdout)) {
      output += `${line}\n`;
      if (/milk, bread|bread, milk/.test(output) && output.includes("2 online")) return;
    }
    assert.fail(`the example ended after printing: ${output}`);
  };
  await Promise.all([run("milk"), run("bread")]);
});
