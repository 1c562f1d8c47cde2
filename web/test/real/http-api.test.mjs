// What pages get from a backend that uses the HTTP API, with the examples of docs/http-api.md.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { escapeName, escapePattern } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import * as Y from "yjs";
import { root } from "../corpus.mjs";
import { collect, open } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";
import { freePort, startNode } from "./message-node.mjs";

const run = promisify(execFile);
const AsyncFunction = (async () => {}).constructor;
const folder = mkdtempSync(join(tmpdir(), "hyroute-http-api-"));
const config = join(folder, "node.yaml");
let node;
let backend;

async function token(user, ...flags) {
  const command = process.env.HYROUTE ?? `${root}bin/hyroute`;
  return (await run(command, ["token", "--config", config, "--user", user, ...flags])).stdout.trim();
}

before(async () => {
  const grant = '{rights: [{pattern: "rooms.inbox.{user}", observe: true}]}';
  writeFileSync(config, `auth: {jwt: {secret: "${randomUUID()}"}, grants: [${grant}]}`);
  node = await startNode(await freePort(), "localhost", ["--api", "--config", config]);
  const rights = ["--room", "inbox.#", "--room", "plan.yjs", "--send", "news", "--send", "$users.*"];
  backend = await token("backend", ...rights, "--manage", "$users.*");
});
after(async () => {
  await node.stop();
  rmSync(folder, { recursive: true });
});

async function call(method, path, body) {
  const headers = { Authorization: `Bearer ${backend}` };
  const response = await fetch(`http://localhost:${node.port}/api/v1/${path}`, { method, headers, body });
  assert.equal(response.status, 200);
  return response.json();
}

function example(language, text) {
  return examples("http-api.md", language, node.port).find((block) => block.includes(text));
}

/** Runs an example with a runtime, and passes on what it prints. */
function play(text, me, log) {
  return new AsyncFunction("me", "console", example("js", text))(me, { log });
}

test("a user with any ID reads its own inbox, by a grant or by a right, and no other", async (t) => {
  const ids = ["CORP\\ann", "CORP\\\\ann", "Zm9v/YmFy", "auth0|1", "urn:a::b", "a.b", "*", "#", "a*b=", " a "];
  for (const [i, id] of ids.entries()) {
    const inbox = `inbox.${escapeName(id)}`;
    await call("POST", `logs/${encodeURIComponent(inbox)}`, id);
    for (const login of [await token(id), await token("clerk", "--observe-room", `inbox.${escapePattern(id)}`)]) {
      const me = await open(t, node.url, { token: login });
      const log = await (await me.join(inbox)).openLog();
      const values = [];
      for await (const item of log.read({ follow: false })) if (item.type === "entry") values.push(item.value);
      assert.deepEqual(values, [id]);
      await assert.rejects(me.join(`inbox.${escapeName(ids.at(i - 1))}`), { reason: "forbidden" });
    }
  }
});

test("a backend's 64-bit ID keeps its digits", async (t) => {
  const me = await open(t, node.url, { token: await token("ids") });
  const id = 1234567890123456789n;
  await call("POST", "logs/inbox.ids", new Blob([`{"id":${id}}`], { type: "application/json" }));
  const values = [];
  for await (const item of (await (await me.join("inbox.ids")).openLog()).read({ follow: false })) {
    if (item.type === "entry") values.push(item.value);
  }
  assert.deepEqual(values, [{ id }]);
});

test("a new device reads the inbox, and then follows it", async (t) => {
  const append = () => run("sh", ["-c", example("sh", "inbox")], { env: { ...process.env, HYROUTE_TOKEN: backend } });
  await append();
  const me = await open(t, node.url, { token: await token("ann") });
  const [first, both] = [collect(1), collect(2)];
  const reading = play("openLog", me, (text) => [first.add(text), both.add(text)]);
  await Promise.race([first, reading]);
  await append();
  assert.deepEqual(await Promise.race([both, reading]), ["Shipped", "Shipped"]);
  await assert.rejects(me.join("inbox.bob"), { reason: "forbidden" });
});

test("an inbox belongs to its user, whatever the ID holds", async (t) => {
  await call("POST", "logs/inbox.ann%5C.lee@example%5C.org", "hello");
  const lee = await open(t, node.url, { token: await token("ann.lee@example.org") });
  const room = await lee.join("inbox.ann\\.lee@example\\.org");
  for await (const item of (await room.openLog()).read()) {
    assert.equal(item.value, "hello");
    break;
  }
  const wildcard = await open(t, node.url, { token: await token("#") });
  await assert.rejects(wildcard.join("inbox.ann"), { reason: "forbidden" });
});

test("a batch reaches each page of a user, with or without a name", async (t) => {
  const printed = collect(2);
  for (const name of [undefined, "laptop"]) {
    const me = await open(t, node.url, { name, token: await token("auth0|123", "--name", "laptop") });
    await play("/user", me, (...words) => printed.add(words.join(" ")));
  }
  const { results } = await call("POST", "batch?timeout=120000", example("json", "messages"));
  assert.deepEqual(results, [
    { status: 200, at: "topic:///news" },
    { status: 200, connections: 2, received: 2, unconfirmed: 0 },
  ]);
  assert.deepEqual(await printed, ["backend hello", "backend hello"]);
});

test("after a logout, a page comes back only with a new token", async (t) => {
  let current = await token("bob", "--room", "a");
  const me = await open(t, node.url, { token: async () => current });
  const [room, closed] = [await me.join("a"), collect()];
  room.on("close", closed.add);
  await call("POST", "users/bob/logout");
  assert.equal((await closed)[0].error.code, "unauthorized");
  current = await token("bob", "--room", "a");
  await (await open(t, node.url, { token: current })).join("a");
});

test("a backend reads a stored document, and an open editor shows its edit", async (t) => {
  const [doc, copy] = [new Y.Doc(), new Y.Doc()];
  const me = await open(t, node.url, { token: await token("ann", "--room", "plan.yjs") });
  const provider = new HyrouteProvider(me, "plan", doc, { store: true });
  t.after(() => provider.destroy());
  doc.getText().insert(0, "Agenda");
  await provider.whenSaved;
  const { items } = await call("GET", "logs/plan.yjs");
  for (const item of items) Y.applyUpdate(copy, Buffer.from(item.bytes, "base64"));
  const [known, changed] = [Y.encodeStateVector(copy), collect()];
  copy.getText().insert(6, ": lunch");
  doc.on("update", changed.add);
  await call("POST", "logs/plan.yjs", Y.encodeStateAsUpdate(copy, known));
  await changed;
  assert.equal(doc.getText().toString(), "Agenda: lunch");
});
