// Read-only members, removal and rate limits in rooms and Yjs, against a real node with logins.
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import Ws from "ws";
import { Awareness, encodeAwarenessUpdate } from "y-protocols/awareness";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { collect, open } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { stage } from "./stage.mjs";

const secret = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-room-access-"));
const writer = { send: true, consume: true };
const moderator = { ...writer, manage: true };
const observer = { observe: true };
let node;

async function nodeWith(settings = "") {
  const [config, port] = [join(folder, `${randomUUID()}.yaml`), await freePort()];
  writeFileSync(config, `auth: {jwt: {secret: "${secret}"}}\n${settings}`);
  return startNode(port, "localhost", ["--config", config]);
}

before(async () => {
  node = await nodeWith();
});
after(async () => {
  await node.stop();
  rmSync(folder, { recursive: true });
});

function mint(sub, right, seconds = 600) {
  const claims = { sub, exp: Math.ceil(Date.now() / 1000) + seconds, rights: [{ pattern: "rooms.#", ...right }] };
  const text = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${text.join(".")}.${createHmac("sha256", secret).update(text.join(".")).digest("base64url")}`;
}

/** `right` may be a function, whose result each new token gets. */
function login(t, user, right, { url } = node) {
  return open(t, url, { token: typeof right === "function" ? () => mint(user, right(), 3) : mint(user, right) });
}

const next = (source, event) => new Promise((resolve) => source.on(event, resolve));
const readOnly = { code: "refused", reason: "read-only" };

for (const directLimit of [0, 16]) {
  const enter = async (t, name, user, right, at) => (await login(t, user, right, at)).join(name, { directLimit });

  test(`directLimit ${directLimit}: a member is read-only for as long as its token says so`, async (t) => {
    const name = randomUUID();
    let right = observer;
    const [a, b] = [await enter(t, name, "ann", writer), await enter(t, name, "bob", () => right)];
    for (const [round, granted] of [observer, writer, observer].entries()) {
      right = granted;
      const listed = (room) => room.members[1]?.id === b.self.id && room.members[1].readOnly === (right === observer);
      await Promise.all([a, b].map((room) => until(room, "change", () => listed(room))));
      await a.broadcast(round);
      const heard = collect();
      const stop = b.on("message", ({ value }) => heard.add(value));
      assert.deepEqual(await heard, [round]);
      stop();
      if (right === observer) await assert.rejects(b.broadcast("no"), readOnly);
      else {
        await b.broadcast("yes");
        assert.equal((await next(a, "message")).value, "yes");
      }
    }
  });

  test(`directLimit ${directLimit}: a manager removes a member`, async (t) => {
    const name = randomUUID();
    const [a, b] = [await enter(t, name, "ann", moderator), await enter(t, name, "bob", writer)];
    const c = await enter(t, name, "cem", writer);
    await Promise.all([a, b].map((room) => until(room, "change", () => room.others.length === 2)));
    await assert.rejects(b.remove(c.self), { code: "refused", reason: "forbidden", message: /manage/ });
    await assert.rejects(a.remove(a.self), { code: "not-found" });
    const [left, closed] = [next(b, "leave"), next(c, "close")];
    await a.remove(c.self.address);
    assert.deepEqual(a.others, [b.self]);
    assert.equal((await left).reason, "removed");
    assert.equal((await closed).error.reason, "removed");
    await assert.rejects(c.broadcast(1), { code: "refused", reason: "removed" });
  });

  // A slow machine only makes this test take longer, which passes.
  test(`directLimit ${directLimit}: broadcasts keep to the node's rate limit, and none is lost`, async (t) => {
    const limited = await nodeWith("limits: {perUser: {messagesPerSecond: 50}}");
    t.after(() => limited.stop());
    const [a, b] = [await enter(t, "r", "ann", writer, limited), await enter(t, "r", "bob", writer, limited)];
    await until(a, "change", () => a.others.length === 1);
    const [paced, all] = [collect(200), collect(3000)];
    b.on("message", ({ value }) => [paced.add(value), all.add(value)]);
    const start = performance.now();
    const numbers = Array.from({ length: 3000 }, (_, n) => n);
    const sent = numbers.map((n) => a.broadcast(n));
    await paced;
    assert.ok(performance.now() - start > 2000);
    assert.equal(a.fanout, "node");
    await Promise.all([a.leave(), ...sent]);
    assert.deepEqual(await all, numbers);
  });
}

test("in pages, a room under a rate limit moves to direct paths, on which a read-only member only hears", async (t) => {
  const limited = await nodeWith("limits: {perConnection: {messagesPerSecond: 50}}");
  const here = await stage();
  t.after(() => here.close().then(() => limited.stop()));
  const [a, b] = [await here.open(), await here.open()];
  const enter = async ([url, token]) => {
    globalThis.room = await (await globalThis.hyroute.connect(url, { token })).join("pages");
    globalThis.paths = [];
    globalThis.room.on("message", ({ path }) => globalThis.paths.push(path));
  };
  await a.evaluate(enter, [limited.url, mint("ann", writer)]);
  await b.evaluate(enter, [limited.url, mint("bob", observer)]);
  while ((await b.evaluate(() => globalThis.paths.at(-1))) !== "direct")
    await a.evaluate(() => globalThis.room.broadcast(0));
  await a.evaluate(async () => {
    for (let n = 0; n < 20_000; n++) await globalThis.room.broadcast(n);
  });
  while ((await b.evaluate(() => globalThis.paths.length)) < 20_000);
  assert.equal(await b.evaluate(() => globalThis.room.broadcast(1).catch(({ reason }) => reason)), "read-only");
});

async function provide(t, name, user, right) {
  const provider = new HyrouteProvider(await login(t, user, right), name, new Y.Doc(), { directLimit: 16 });
  t.after(() => provider.doc.destroy());
  await provider.whenSynced;
  return Object.assign(provider, { text: provider.doc.getText() });
}

const reads = ({ doc, text }, expected) => until(doc, "update", () => text.toString() === expected);

test("Yjs: a reader follows the document, and its edits count only once it may write", async (t) => {
  const name = randomUUID();
  let right = observer;
  const reader = await provide(t, name, "rita", () => right);
  const a = await provide(t, name, "ann", moderator);
  a.text.insert(0, "one");
  await reads(reader, "one");
  const late = await provide(t, name, "lars", observer);
  assert.deepEqual([late.text.toString(), late.readOnly, a.readOnly], ["one", true, false]);

  const refused = next(reader, "error");
  reader.text.insert(3, " mine");
  assert.equal((await refused).reason, "read-only");
  reader.awareness.setLocalState({ cursor: 1 });
  await until(a.awareness, "change", () => a.awareness.getStates().get(reader.doc.clientID)?.cursor === 1);
  const b = await provide(t, name, "bob", writer);
  assert.deepEqual([a.text.toString(), b.text.toString()], ["one", "one"]);

  right = writer;
  assert.equal(await next(reader, "readOnly"), false);
  await Promise.all([a, b, late].map((provider) => reads(provider, "one mine")));

  const removed = next(late, "error");
  await a.room.remove(late.room.self);
  assert.deepEqual([(await removed).reason, late.status], ["removed", "disconnected"]);
});

test("Yjs: a read-only member that sends updates or another's cursor changes nothing", async (t) => {
  const name = randomUUID();
  const a = await provide(t, name, "ann", writer);
  a.awareness.setLocalState({ cursor: "own" });
  const room = await (await login(t, "rita", observer)).join(`${name}.yjs`);
  room.sendsWhileReadOnly = true;
  const send = (kind, payload) => room.send(room.others[0], Uint8Array.of(kind, 3, ...payload));
  const doc = new Y.Doc();
  t.after(() => doc.destroy());
  doc.getText().insert(0, "forged");
  for (const kind of [1, 2, 3]) await send(kind, Y.encodeStateAsUpdate(doc));
  const awareness = new Awareness(doc);
  awareness.states.set(a.doc.clientID, { cursor: "forged" });
  awareness.meta.set(a.doc.clientID, { clock: 1000, lastUpdated: 0 });
  await send(4, encodeAwarenessUpdate(awareness, [a.doc.clientID]));
  await send(4, encodeAwarenessUpdate(awareness, [doc.clientID, a.doc.clientID]));
  awareness.setLocalState({ cursor: "last" });
  await send(4, encodeAwarenessUpdate(awareness, [doc.clientID]));
  await until(a.awareness, "change", () => a.awareness.getStates().get(doc.clientID)?.cursor === "last");
  assert.deepEqual([a.text.toString(), a.awareness.getLocalState()], ["", { cursor: "own" }]);
});

test("Yjs: a cursor belongs to the member that has sent it, whatever it claims", async (t) => {
  const name = randomUUID();
  const watcher = await provide(t, name, "walt", writer);
  const senders = new Map();
  watcher.awareness.on("change", ({ added }) => {
    for (const client of added) senders.set(client, watcher.memberOf(client)?.user);
  });
  const [ann, rita] = [await provide(t, name, "ann", writer), await provide(t, name, "rita", observer)];
  const client = ann.doc.clientID;
  await until(watcher.awareness, "change", () => senders.size === 2);
  assert.deepEqual([senders.get(client), senders.get(rita.doc.clientID)], ["ann", "rita"]);
  assert.equal(watcher.memberOf(watcher.doc.clientID), watcher.room.self);
  assert.equal(watcher.memberOf(rita.doc.clientID).readOnly, true);
  assert.throws(() => watcher.memberOf(String(client)), { code: "bad-option" });

  const room = await (await login(t, "max", writer)).join(`${name}.yjs`);
  const claims = new Awareness(new Y.Doc());
  t.after(() => claims.destroy());
  claims.setLocalState({});
  async function claim(cursor, clients) {
    claims.states.set(client, { cursor });
    claims.meta.set(client, { clock: 1000 + cursor, lastUpdated: Date.now() });
    await room.broadcast(Uint8Array.of(4, 3, ...encodeAwarenessUpdate(claims, clients)));
    await until(watcher.awareness, "change", () => watcher.awareness.getStates().get(client)?.cursor === cursor);
    return watcher.memberOf(client)?.user;
  }
  assert.equal(await claim(1, [client, claims.clientID]), undefined, "it was passed on");
  await until(ann.awareness, "change", () => ann.awareness.getStates().has(claims.clientID));
  assert.deepEqual(ann.awareness.getLocalState(), {});
  assert.equal(await claim(2, [client]), "max");
  await Promise.all([room.leave(), ann.destroy()]);
  await until(watcher.awareness, "change", () => !watcher.awareness.getStates().has(client));
  assert.equal(watcher.memberOf(client), undefined);
});

test("Yjs: with a secret, a read-only member can load the document but not change it", async (t) => {
  const [name, options] = [randomUUID(), { secret: randomUUID() }];
  const providers = [];
  for (const right of [writer, observer]) {
    const provider = new HyrouteProvider(await login(t, "ann", right), name, new Y.Doc(), options);
    t.after(() => provider.doc.destroy());
    await provider.whenSynced;
    if (providers.push(provider) === 1) provider.doc.getText().insert(0, "one");
  }
  const [a, reader] = providers;
  assert.equal(reader.doc.getText().toString(), "one");
  const forged = new Y.Doc();
  forged.getText().insert(0, "forged");
  for (const kind of [2, 3]) await reader.room.broadcast(Uint8Array.of(kind, 3, ...Y.encodeStateAsUpdate(forged)));
  reader.awareness.setLocalState({ cursor: "last" });
  await until(a.awareness, "change", () => a.awareness.getStates().get(reader.doc.clientID)?.cursor === "last");
  assert.equal(a.doc.getText().toString(), "one");
});

test("a join outlasts a token function that fails, and names it at the deadline", async (t) => {
  let working = false;
  const token = () => (working ? mint("ann", writer) : Promise.reject(new Error("the backend is busy")));
  const me = await open(t, node.url, { token });
  await assert.rejects(me.ready, { code: "unauthorized" });
  const joining = me.join("token");
  await assert.rejects(me.join("token", { deadline: 1 }), { code: "unauthorized", message: /the backend is busy/ });
  working = true;
  assert.equal((await joining).status, "joined");
});

test("calls outlast one stale token, and fail when the node keeps refusing, unless they persist", async (t) => {
  const tokens = [mint("ann", writer, -600)];
  const lucky = await open(t, node.url, { token: () => tokens.pop() ?? mint("ann", writer) });
  assert.equal((await lucky.join("stale")).status, "joined");

  let token = mint("bea", writer, -600);
  const me = await open(t, node.url, { token: () => token });
  const persisting = me.join("refused", { persist: true });
  const queue = me.queue("jobs");
  const calls = [me.join("refused"), queue.consume(() => {}), queue.browse().next(), me.temporaryQueue()];
  // At a deadline, the text would start with the call's target.
  const refusal = { code: "unauthorized", message: /^the node at .* refused this runtime/ };
  await Promise.all(calls.map((call) => assert.rejects(call, refusal)));
  token = mint("bea", writer);
  assert.equal((await persisting).status, "joined");
});

test("a room outlasts error pages and one refused token, closes after two, and Yjs then joins again", async (t) => {
  let [invalid, failure, socket] = [0];
  const token = () => (invalid-- > 0 ? failure : mint("eve", writer));
  class WebSocket extends Ws {
    constructor(...parameters) {
      super(...parameters);
      socket = this;
    }
  }
  const me = await open(t, node.url, { token, WebSocket });
  const room = await me.join(randomUUID());
  const provider = new HyrouteProvider(me, randomUUID(), new Y.Doc());
  t.after(provider.destroy);
  await provider.whenSynced;
  const refuse = (count, text = mint("eve", writer, -600)) => {
    [invalid, failure] = [count, text];
    socket.terminate();
  };

  for (const [count, text] of [[1], [2, "<html>502 Bad Gateway</html>"], [2, "Unavailable"]]) {
    refuse(count, text);
    await until(room, "change", () => room.status === "reconnecting");
    await until(room, "change", () => room.status !== "reconnecting");
    assert.deepEqual([room.status, invalid], ["joined", -1]);
  }

  refuse(Infinity);
  const [{ error }, reported] = await Promise.all([next(room, "close"), next(provider, "error")]);
  for (const { code, reason } of [error, reported]) assert.deepEqual([code, reason], ["unauthorized", "token-refused"]);
  await assert.rejects(room.broadcast("unheard"), { code: "unauthorized" });
  invalid = 0;
  await until(provider, "sync", () => provider.synced);
});
