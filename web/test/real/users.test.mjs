// What a page, a store or a document holds belongs to one user.
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { HyrouteProvider } from "hyroute/yjs";
import { Doc } from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { fileStore } from "../../dist/node-node.js";
import { collect, open } from "./clients.mjs";
import { stage } from "./stage.mjs";

const secret = randomUUID();
const folder = mkdtempSync(join(tmpdir(), "hyroute-users-"));
let here;

before(async () => {
  const config = join(folder, "node.yaml");
  writeFileSync(config, `auth: {jwt: {secret: "${secret}", claims: {user: user.id}}}`);
  here = await stage(undefined, ["--config", config]);
});
after(async () => {
  await here.close();
  rmSync(folder, { recursive: true });
});

/** With `sub`, only the configured claim tells the users apart. */
function mint(id, sub = id) {
  const rights = [{ pattern: "rooms.#", send: true, consume: true }];
  const claims = { sub, user: { id }, exp: Math.ceil(Date.now() / 1000) + 600, rights };
  const text = [{ alg: "HS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${text.join(".")}.${createHmac("sha256", secret).update(text.join(".")).digest("base64url")}`;
}

async function newTab(t) {
  const page = await here.open();
  t.after(() => page.context().close());
  return page;
}

/** Loads the page anew. Without a token, its token function fails until the page sets `token`. */
async function visit(page, token, options = {}, url = here.node.url) {
  await page.reload();
  return page.evaluate(
    async ([url, given, { seed, ...options }]) => {
      globalThis.token = given;
      const token = () => globalThis.token ?? Promise.reject(new Error("offline"));
      const { connect } = await import("/hyroute.js");
      const more = seed && { seed: new Uint8Array(32).fill(seed) };
      globalThis.me = await connect(url, { token, direct: false, domain: "localhost", ...options, ...more });
      return { address: me.address, restored: me.restored.map(({ value }) => value) };
    },
    [url, token, options],
  );
}

const ready = (page) => page.evaluate(() => me.ready);
const leavePending = (page, name, value) =>
  page.evaluate(
    ([to, value]) => void me.send(to, value, { deadline: 120_000 }).catch(() => {}),
    [`hyperty://localhost/${name}`, value],
  );

/** Connects the receiver of the pending messages, and resolves with the first of them. */
async function receiveAs(t, name) {
  const got = collect();
  const receiver = await open(t, here.node.url, { name, token: mint(name) });
  receiver.on("message", ({ user, value }) => got.add([user, value]));
  return (await got)[0];
}

test("each user of a browser has a key of their own, and finds it again", async (t) => {
  const page = await newTab(t);
  const addresses = [];
  for (const user of ["ann", "bob", "ann", "bob"]) {
    addresses.push((await visit(page, mint(user, "shared"))).address);
    await ready(page);
  }
  assert.notEqual(addresses[0], addresses[1]);
  assert.deepEqual(addresses.slice(2), addresses.slice(0, 2));
  assert.ok(!addresses.includes((await visit(page, undefined)).address));
});

for (const [name, options] of Object.entries({ keep: { keep: true }, seed: { keep: true, seed: 7 } })) {
  test(`what is pending in a page waits for its user, with ${name}`, async (t) => {
    const page = await newTab(t);
    const offline = "ws://localhost:1/ws";
    await visit(page, mint("alice"), options, offline);
    await leavePending(page, name, "from Alice");
    assert.deepEqual((await visit(page, mint("zoe"), options)).restored, []);
    await ready(page);
    assert.deepEqual((await visit(page, mint("alice"), options)).restored, ["from Alice"]);
    assert.deepEqual(await receiveAs(t, name), ["alice", "from Alice"]);
  });
}

test("a tab without a token goes on as its last user, until a token says otherwise", async (t) => {
  const page = await newTab(t);
  await visit(page, mint("alice"), { keep: true });
  await leavePending(page, "late", "from Alice");
  assert.deepEqual((await visit(page, undefined, { keep: true })).restored, ["from Alice"]);
  await leavePending(page, "late", "from Zoe");
  const outcome = await page.evaluate((token) => {
    globalThis.token = token;
    return me.restored[0].outcome.catch(({ code }) => code);
  }, mint("zoe"));
  assert.equal(outcome, "unauthorized");
  assert.deepEqual((await visit(page, mint("alice"), { keep: true })).restored, ["from Alice"]);
  assert.deepEqual(await receiveAs(t, "late"), ["alice", "from Alice"]);
});

test("a tab without a token resumes, although its key's record lacks the claim that the node has named", async (t) => {
  const page = await newTab(t);
  await visit(page, mint("alice"), { keep: true });
  await ready(page);
  await leavePending(page, "early", "from Alice");
  await page.reload();
  // A page that goes at once leaves the record as it first wrote it.
  await page.evaluate(async () => {
    const { result } = await new Promise((resolve) => {
      indexedDB.open("hyroute").onsuccess = ({ target }) => resolve(target);
    });
    const transaction = result.transaction("keys", "readwrite");
    transaction.objectStore("keys").put({ slot: 0, mark: '["sub","alice"]' }, "user 0");
    await new Promise((oncomplete) => Object.assign(transaction, { oncomplete }));
  });
  assert.deepEqual((await visit(page, undefined, { keep: true })).restored, ["from Alice"]);
});

test("a runtime uses no token of another user", async (t) => {
  const warned = collect();
  let user = "alice";
  const me = await open(t, here.node.url, { token: () => mint(user), warning: ({ text }) => warned.add(text) });
  await me.ready;
  user = "zoe";
  await assert.rejects(me.queue("forbidden").browse().next(), { code: "refused" }); // this renews the token
  assert.match((await warned)[0], /another user/);
});

test("a store waits for its user", async (t) => {
  const as = (token) => open(t, here.node.url, { store: fileStore(join(folder, "store")), token });
  const first = await as(mint("alice", "shared"));
  await first.ready;
  first.send("hyperty://localhost/stored", "from Alice").catch(() => {});
  await first.close();
  for (const token of [mint("zoe", "shared"), () => mint("zoe"), undefined])
    await assert.rejects(as(token), { code: "store", message: /another user/ });
  await as(() => mint("alice"));
  assert.deepEqual(await receiveAs(t, "stored"), ["alice", "from Alice"]);
});

for (const place of ["cache", "document"]) {
  test(`a ${place} with one user's edits is not shared as another's`, async (t) => {
    const cache = place === "cache" ? new Map() : undefined;
    const doc = new Doc();
    t.after(() => doc.destroy());
    const provide = async (user) => {
      const runtime = await open(t, here.node.url, { token: mint(user), warning() {} });
      const provider = new HyrouteProvider(runtime, place, doc, { store: true, cache });
      provider.on("error", () => {});
      return provider;
    };
    const first = await provide("alice");
    await first.whenSynced;
    await first.disconnect();
    doc.getText().insert(0, "offline");
    await first.destroy();
    await assert.rejects((await provide("zoe")).whenSynced, { code: "bad-option", reason: "other-user" });
    const again = await provide("alice");
    await until(again, "saved", () => again.saved);
    assert.equal(again.status, "connected");
  });
}

test("the edits of a provider that never joined are not shared as another user's", async (t) => {
  const doc = new Doc();
  t.after(() => doc.destroy());
  const provide = async (user, connect) => {
    const runtime = await open(t, here.node.url, { token: mint(user) });
    const provider = new HyrouteProvider(runtime, "never-joined", doc, { store: true, connect });
    provider.on("error", () => {});
    return provider;
  };
  const first = await provide("alice", false);
  doc.getText().insert(0, "offline");
  await first.destroy();
  await assert.rejects((await provide("zoe")).whenSynced, { code: "bad-option", reason: "other-user" });
  const again = await provide("alice");
  await until(again, "saved", () => again.saved);
});
