// hyroute/yjs/preload reads documents from real nodes, in Node.js and in Chromium.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { HyrouteError } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import { preload } from "hyroute/yjs/preload";
import { useYjs } from "hyroute/yjs/react";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { Doc, encodeStateAsUpdate } from "yjs";
import { browser } from "./chromium.mjs";
import { open } from "./clients.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

/** @typedef {import("node:test").TestContext} TestContext */

const start = async (...flags) => startNode(await freePort(), "localhost", flags);
const resolveDir = fileURLToPath(new URL(".", import.meta.url));
const yjs = await build({
  stdin: { contents: 'export * from "yjs"', resolveDir },
  bundle: true,
  format: "esm",
  write: false,
});
const awareness = await build({
  stdin: { contents: 'export * from "y-protocols/awareness"', resolveDir },
  bundle: true,
  format: "esm",
  external: ["yjs"],
  write: false,
});
const imports = { yjs: "/lib/yjs.js", "y-protocols/awareness": "/lib/awareness.js" };
const site = await serve(
  files({
    "/": { type: "text/html", body: `<script type="importmap">${JSON.stringify({ imports })}</script>` },
    "/lib/yjs.js": { type: "text/javascript", body: yjs.outputFiles[0].text },
    "/lib/awareness.js": { type: "text/javascript", body: awareness.outputFiles[0].text },
  }),
);
const [node, withoutApi, chromium] = await Promise.all([
  start("--api", "--origins", "localhost:*"),
  start(),
  browser(),
]);
after(() => Promise.all([chromium.close(), node.stop(), withoutApi.stop(), site.close()]));

/** @param {Doc} doc */
const textOf = (doc) => doc.getText().toString();

/** @type {(method: string, path: string, body?: object) => Promise<any>} */
async function api(method, path, body) {
  const response = await fetch(`http://127.0.0.1:${node.port}/api/v1/${path}`, { method, body: JSON.stringify(body) });
  assert.equal(response.status, 200);
  return response.json();
}

/** Appends each part as an entry. @param {string} name @param {Iterable<string>} parts */
async function store(name, parts) {
  const doc = new Doc();
  const messages = [];
  doc.on("update", (update) => messages.push({ log: `${name}.yjs`, bytes: Buffer.from(update).toString("base64") }));
  for (const part of parts) doc.getText().insert(doc.getText().length, part);
  while (messages.length > 0) await api("POST", "batch", { messages: messages.splice(0, 1000) });
}

/** @param {TestContext} t @param {string} name */
async function provide(t, name, doc = new Doc(), options = {}) {
  const provider = new HyrouteProvider(await open(t, node.url), name, doc, { store: true, ...options });
  t.after(provider.destroy);
  return provider;
}

/** @param {TestContext} t @param {import("node:http").RequestListener} handle */
async function listen(t, handle) {
  const server = createServer(handle);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${server.address().port}`;
}

/** A proxy to the node that runs `action` before it passes on the request for the second page. */
function betweenPages(t, action) {
  let requests = 0;
  return listen(t, async (request, response) => {
    if (++requests === 2) await action();
    const answer = await fetch(`http://127.0.0.1:${node.port}${request.url}`);
    response.writeHead(answer.status).end(await answer.text());
  });
}

/** A page with the globals `doc`, and `load`, which returns the text or the error. @param {TestContext} t */
async function visit(t) {
  const page = await chromium.newPage();
  t.after(() => page.close());
  const requests = [];
  page.on("request", (request) => request.url().startsWith(site.url) && requests.push(new URL(request.url()).pathname));
  await page.goto(site.url);
  await page.evaluate(async () => {
    const [{ preload }, { Doc }] = await Promise.all([import("/yjs-preload.js"), import("yjs")]);
    globalThis.doc = new Doc();
    globalThis.load = (url, name, options) =>
      preload(url, name, doc, options).then(
        () => doc.getText().toString(),
        (error) => `${error.code}: ${error.message}`,
      );
  });
  const load = (...parameters) => page.evaluate((parameters) => globalThis.load(...parameters), parameters);
  return { page, requests, load };
}

const long = "0123456789".repeat(110);

test("a page shows the text without the client, and its provider saves only an early edit", async (t) => {
  await store("page", "early");
  const { page, requests, load } = await visit(t);
  assert.equal(await load(node.url, "page"), "early");
  assert.deepEqual(requests.filter((path) => /\.(js|wasm)$/.test(path)).sort(), ["/lib/yjs.js", "/yjs-preload.js"]);
  const unsynced = await page.evaluate(async (url) => {
    const [{ connect }, { HyrouteProvider }] = await Promise.all([import("/hyroute.js"), import("/yjs.js")]);
    const provider = new HyrouteProvider(await connect(url), "page", doc, { store: true });
    const { hasUnsyncedChanges } = provider;
    doc.getText().insert(5, " bird");
    await provider.whenSaved;
    return hasUnsyncedChanges;
  }, node.url);
  assert.equal(unsynced, false);
  const doc = new Doc();
  await preload(node.url, "page", doc);
  assert.equal(textOf(doc), "early bird");
});

test("a page learns why it cannot read", async (t) => {
  const [otherOrigins, noOrigins] = await Promise.all([start("--api", "--origins", "example.org"), start("--api")]);
  t.after(() => Promise.all([otherOrigins.stop(), noOrigins.stop()]));
  const { load } = await visit(t);
  assert.match(await load(withoutApi.url, "a"), /^refused: .*needs --api/);
  assert.match(await load(otherOrigins.url, "a"), /^refused: .*http:\/\/localhost:\d+ in its --origins/);
  assert.match(await load(noOrigins.url, "a"), /^refused: .*needs a token, or a place in --origins/);
  assert.match(await load("/ws", "a"), /^not-found: .*let a proxy forward/);
  await noOrigins.stop();
  assert.match(await load(noOrigins.url, "a"), /^no-message-node/);
});

test("all pages are read, under any name", async (t) => {
  for (const name of ["a/../b//c", "why? #1 100% é😀", "a\\.b+c&d"]) {
    const provider = await provide(t, name);
    provider.doc.getText().insert(0, name);
    await provider.whenSaved;
    const doc = new Doc();
    await preload(`localhost:${node.port}`, name, doc);
    assert.equal(textOf(doc), name);
  }
  await store("long", long);
  const doc = new Doc();
  assert.equal((await preload(node.url, "long", doc)).items.length, long.length);
  assert.equal(textOf(doc), long);
  assert.deepEqual(await preload(node.url, "new", new Doc()), { items: [] });
});

test("a compaction between two pages replaces the first", async (t) => {
  // The node keeps the last megabyte of entries for readers who are behind, so this needs more.
  const parts = [..."abcdef"].map((letter) => letter.repeat(600_000));
  await store("compacted", parts);
  const url = await betweenPages(t, async () => {
    const log = await (await (await open(t, node.url)).join("compacted.yjs")).openLog({ live: false });
    const whole = new Doc();
    const { items } = await preload(node.url, "compacted", whole);
    await log.snapshot(items.at(-1).position, encodeStateAsUpdate(whole));
  });
  const doc = new Doc();
  const { items } = await preload(url, "compacted", doc);
  assert.equal(items.map(({ type }) => type).join(), "snapshot");
  assert.ok(textOf(doc) === parts.join(""));
});

test("a log that begins anew between two pages is read from its start", async (t) => {
  await store("replaced", long);
  const url = await betweenPages(t, () => api("DELETE", "logs/replaced.yjs").then(() => store("replaced", "new")));
  const doc = new Doc();
  await preload(url, "replaced", doc);
  assert.equal(textOf(doc), "new");
});

test("a provider does not store a deleted document again", async (t) => {
  await store("deleted", "text");
  const doc = new Doc();
  await preload(node.url, "deleted", doc);
  await api("DELETE", "logs/deleted.yjs");
  const provider = await provide(t, "deleted", doc);
  provider.on("error", () => undefined);
  await assert.rejects(provider.whenSynced, { reason: "log-lost" });
});

test("useYjs shows the result in its first render", async () => {
  await store("react", "rendered");
  const preloaded = await preload(node.url, "react", null);
  const Notes = () => textOf(useYjs(undefined, "react", { preloaded }).doc);
  assert.equal(renderToString(createElement(Notes)), "rendered");
});

test("a token is sent, also by a page of another origin", async (t) => {
  const guarded = await start("--api", "--config", loginConfig(t));
  t.after(guarded.stop);
  const token = sign({ sub: "ann", rights: [{ pattern: "rooms.mine.yjs", observe: true }] });
  assert.deepEqual(await preload(guarded.url, "mine", null, { token: async () => token }), { items: [] });
  assert.equal(await (await visit(t)).load(guarded.url, "mine", { token }), "");
  await assert.rejects(preload(guarded.url, "other", null, { token }), { code: "refused", reason: "forbidden" });
  await assert.rejects(preload(guarded.url, "mine", null), { code: "unauthorized" });
  const failing = () => Promise.reject(new Error("no session"));
  await assert.rejects(preload(guarded.url, "mine", null, { token: failing }), /no session/);
});

test("after a failure, a provider loads the same document", async (t) => {
  const secret = crypto.randomUUID();
  const author = await provide(t, "secret", new Doc(), { secret });
  author.doc.getText().insert(0, "hidden");
  await author.whenSaved;
  const doc = new Doc();
  await assert.rejects(preload(node.url, "secret", doc), { code: "refused", message: /has a secret/ });
  await assert.rejects(preload(withoutApi.url, "secret", doc), { code: "not-found", message: /--api/ });
  await (await provide(t, "secret", doc, { secret })).whenSynced;
  assert.equal(textOf(doc), "hidden");
});

test("the next node of a list is tried", async (t) => {
  await store("listed", "text");
  const down = await listen(t, (_, response) => response.writeHead(502).end("Bad Gateway"));
  const doc = new Doc();
  await preload([down, node.url], "listed", doc);
  assert.equal(textOf(doc), "text");
});

test("a signal ends the wait for a node or a token", async (t) => {
  for (const hangs of ["node", "token"]) {
    const stop = new AbortController();
    const hang = () => new Promise(() => stop.abort());
    const options = { signal: stop.signal, token: hangs === "token" ? hang : undefined };
    await assert.rejects(preload(await listen(t, hang), "a", new Doc(), options), { code: "aborted" });
  }
});

test("a wrong use is refused with a HyrouteError", async (t) => {
  const shared = (await provide(t, "shared")).doc;
  await assert.rejects(preload(node.url, "shared", shared), /no provider yet/);
  await assert.rejects(preload(node.url, "a", { token: "x" }), /doc must be a Y.Doc/);
  await assert.rejects(preload(node.url, "a", null, { secret: "x" }), /unknown option "secret"/);
  await assert.rejects(preload(node.url, "a", null, { token: 7 }), /token must be/);
  await assert.rejects(preload(node.url, "", null), HyrouteError);
  class Special extends HyrouteError {}
  assert.ok(new Special("closed", "") instanceof Special && !(new HyrouteError("closed", "") instanceof Special));
  assert.ok(!(new Error("other") instanceof HyrouteError));
});
