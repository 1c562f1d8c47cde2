// The React hooks in Chromium, with React's development build under StrictMode.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { useRoom, useRoomEvent, useRuntime } from "hyroute/react";
import { HyrouteProvider } from "hyroute/yjs";
import { useYjs } from "hyroute/yjs/react";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { applyUpdate, Doc } from "yjs";
import { root } from "../corpus.mjs";
import { browser } from "./chromium.mjs";
import { open } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";
import { durableNode } from "./durable-node.mjs";
import { loginConfig, sign } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

const [node, chromium] = await Promise.all([startNode(await freePort()), browser()]);
const server = await serve(files(await bundle()));
after(() => Promise.all([chromium.close(), node.stop(), server.close()]));

async function bundle() {
  const resolveDir = fileURLToPath(new URL(".", import.meta.url));
  const blocks = examples("react.md", "jsx", node.port);
  const [chat, files, history, scoreboard] = ["Chat", "Files", "History", "Scoreboard"].map((name) =>
    blocks.find((block) => block.includes(`function ${name}(`)),
  );
  // REACT_MODULES is a node_modules folder with another release of React.
  const modules = process.env.REACT_MODULES;
  const alias = modules ? { react: join(modules, "react"), "react-dom": join(modules, "react-dom") } : {};
  const sources = { chat, files, history, scoreboard, votes: examples("yjs.md", "jsx", node.port)[0] };
  const setup = (build) => {
    build.onResolve({ filter: /^example:/ }, ({ path }) => ({ path: path.split(":")[1], namespace: "docs" }));
    build.onLoad({ filter: /./, namespace: "docs" }, ({ path }) => ({
      contents: sources[path],
      loader: "jsx",
      resolveDir,
    }));
  };
  const { outputFiles } = await build({
    entryPoints: { app: `${resolveDir}react-app.jsx` },
    outdir: "/",
    bundle: true,
    alias,
    splitting: true,
    format: "esm",
    jsx: "automatic",
    write: false,
    logLevel: "error",
    plugins: [{ name: "docs", setup }],
  });
  return Object.fromEntries(outputFiles.map(({ path, text }) => [path, { type: "text/javascript", body: text }]));
}

async function app(t) {
  const page = await chromium.newPage();
  page.setDefaultTimeout(90_000);
  const faults = [];
  page.on("pageerror", (error) => faults.push(String(error)));
  t.after(async () => {
    await page.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(server.url);
  await page.evaluate(() => import("/app.js"));
  return Object.assign(page, {
    render: (name, props) => page.evaluate((args) => render(...args), [name, { url: node.url, ...props }]),
    shows: (text) => page.getByText(text, { exact: true }).waitFor(),
  });
}

/** Starts a node that needs a token. Resolves with its URL, and for each user a token for all rooms. */
async function nodeWithLogins(t, users = ["ann"]) {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-react-"));
  const config = ["--config", join(folder, "node.yaml")];
  writeFileSync(config[1], `auth: {jwt: {secret: "${randomUUID()}"}}`);
  const own = await startNode(await freePort(), "localhost", config);
  t.after(() => own.stop().then(() => rmSync(folder, { recursive: true })));
  const command = process.env.HYROUTE ?? `${root}bin/hyroute`;
  const tokenOf = (user) => execFileSync(command, ["token", ...config, "--user", user, "--room", "#"]).toString();
  return [own.url, ...users.map(tokenOf)];
}

const next = (room, event) => new Promise((resolve) => room.on(event, resolve));

test("one connection and one member, through new handlers, states and rooms", async (t) => {
  const room = await (await open(t, node.url)).join("first");
  const events = [];
  for (const event of ["join", "state", "leave"]) room.on(event, ({ state }) => events.push(`${event} ${state.n}`));
  room.on("join", (member) => room.send(member, "welcome"));

  const page = await app(t);
  await page.render("Probe", { name: "first", state: { n: 1 }, label: "old" });
  await page.shows("connected joined 2");
  await page.waitForFunction(() => seen.messages.length > 0);
  await page.render("Probe", { name: "first", state: { n: 1 }, label: "new" });
  await Promise.all([next(room, "state"), page.render("Probe", { name: "first", state: { n: 2 }, label: "new" })]);
  await room.broadcast("again");
  await page.waitForFunction(() => seen.messages.length > 1);

  await Promise.all([next(room, "leave"), page.render("Probe", { name: "second" })]);
  await page.render("Probe", { name: "third" });
  await page.shows("connected joined 1");
  assert.deepEqual(events, ["join 1", "state 2", "leave 2"]);
  assert.deepEqual(await page.evaluate(() => ({ ...seen, sockets: seen.sockets.length })), {
    sockets: 1,
    messages: ["old welcome", "new again"],
    staleRenders: 0,
  });

  await page.render(null);
  await page.waitForFunction(() => seen.sockets[0].readyState === WebSocket.CLOSED);
});

test("new options and a remount replace the runtime, which keeps its name and key", async (t) => {
  const room = await (await open(t, node.url)).join("replaced");
  const page = await app(t);
  const runtimes = new Set();
  for (const [key, direct] of [
    [1, true],
    [1, false],
    [2, false],
  ]) {
    const joined = next(room, "join");
    await page.render("Probe", { key, name: "replaced", options: { name: "kept", direct } });
    runtimes.add((await joined).runtime);
    await page.shows("connected joined 2");
  }
  assert.equal(runtimes.size, 1);
});

test("failures are returned, and cleared when their cause is gone", async (t) => {
  const page = await app(t);
  await page.render("Probe", { url: null });
  await page.shows("idle idle 0");
  await page.render("Probe", { options: { concurrency: 0 } });
  await page.shows("failed idle 0 bad-option");

  const owner = await open(t, node.url, { name: "taken" });
  await owner.ready;
  await page.render("Probe", { name: "waiting", options: { name: "taken" } });
  await page.shows("failed joining 0 name-taken");
  await owner.close();
  await page.shows("connected joined 1");

  const port = await freePort();
  const props = { url: `localhost:${port}`, name: "late", options: { readyTimeout: 100 } };
  await page.render("Probe", props);
  await page.shows("failed joining 0 no-message-node");
  const late = await startNode(port);
  t.after(() => late.stop());
  await page.shows("connected joined 1");
  await page.render("Probe", { ...props, state: "x".repeat(5000) });
  await page.shows("connected joined 1 too-big");
  await page.render("Probe", { ...props, state: "x" });
  await page.shows("connected joined 1");
  await late.stop();
  await page.shows("reconnecting reconnecting 1");
});

test("a first state that was refused is replaced by a later one", async (t) => {
  const page = await app(t);
  await page.render("Probe", { name: "refused", state: "x".repeat(5000) });
  await page.shows("connected failed 0 too-big");
  await page.render("Probe", { name: "refused", state: "x" });
  await page.shows("connected joined 1");
});

test("the hooks recover from a token function that fails, and from a download that fails", async (t) => {
  const page = await app(t);
  let requests = 0;
  await page.route("**/hyroute.wasm", (route) => (requests++ ? route.fallback() : route.fulfill({ status: 404 })));
  await page.evaluate(
    ([url, valid]) => {
      let calls = 0;
      const token = () => (calls++ % 2 ? valid : Promise.reject(new Error("the backend is busy")));
      render("Probe", { url, name: "flaky", options: { token } });
    },
    await nodeWithLogins(t),
  );
  await page.shows("connected joined 1");
  assert.equal(requests, 2);
});

test("useRoom shows that tokens are refused, and joins again when one is accepted", async (t) => {
  const page = await app(t);
  const [url, valid] = await nodeWithLogins(t);
  const setToken = (token) => page.evaluate((token) => Object.assign(globalThis, { token }).token, token);
  await setToken(valid);
  await page.evaluate((url) => render("Probe", { url, name: "r", options: { token: () => globalThis.token } }), url);
  await page.shows("connected joined 1");
  await setToken(sign({ sub: "ann" })); // with another secret
  await page.evaluate(() => seen.sockets.at(-1).close());
  await page.getByText(/joining 0 .*unauthorized$/).waitFor();
  await setToken(valid);
  await page.shows("connected joined 1");
});

test("useRuntime replaces a runtime that has resumed the last user's session for want of a token", async (t) => {
  const page = await app(t);
  const [url, ann, bob] = await nodeWithLogins(t, ["ann", "bob"]);
  const setToken = (token) => page.evaluate((token) => Object.assign(globalThis, { token }).token, token);
  const mount = (key) =>
    page.evaluate(
      (props) => render("Probe", { ...props, name: "r", options: { keep: true, token: () => globalThis.token } }),
      { url, key },
    );
  await setToken(ann);
  await mount("ann");
  await page.shows("connected joined 1");
  await setToken(undefined);
  await mount("bob");
  await page.getByText(/^failed .*unauthorized/).waitFor();
  await setToken(bob);
  await page.getByText(/^connected joined/).waitFor();
});

test("a state that differs on each render causes no loop, and the last one is published", async (t) => {
  const room = await (await open(t, node.url)).join("restless");
  const pages = await Promise.all([app(t), app(t), app(t)]);
  await pages[2].render("Restless", { name: "restless", padding: "x".repeat(5000) });
  for (const page of pages.slice(0, 2)) await page.render("Restless", { name: "restless" });
  for (const page of pages.slice(0, 2)) await page.shows("joined 3");
  const renders = () => Promise.all(pages.map((page) => page.evaluate(() => globalThis.renders)));
  for (let before = [], now = await renders(); now.some((count, i) => count !== before[i]); now = await renders()) {
    assert.ok(Math.max(...now) < 1000, `${now} renders`);
    before = now;
    await pages[0].waitForTimeout(300);
  }
  await pages[0].render("Restless", { name: "restless", padding: "last" });
  while (!room.others.some(({ state }) => state.padding === "last")) await next(room, "state");
});

test("useYjs is one member, keeps its document for a new runtime, and delivers it on unmount", async (t) => {
  const page = await app(t);
  const write = (text) => page.evaluate((text) => doc.getText().insert(0, text), text);
  await page.render("Editor", { name: "first" });
  await write("draft");

  const keeper = new HyrouteProvider(await open(t, node.url), "first", new Doc());
  t.after(() => keeper.doc.destroy());
  await keeper.whenSynced;
  await page.shows("first connected synced=true unsynced=false");
  while (keeper.doc.getText().length === 0) await next(keeper.doc, "update");
  while (keeper.room.others.length === 0) await next(keeper.room, "change");
  assert.deepEqual([keeper.doc.getText().toString(), keeper.room.others.length], ["draft", 1]);

  const clientID = await page.evaluate(() => doc.clientID);
  await Promise.all([next(keeper.room, "join"), page.render("Editor", { name: "first", options: { direct: false } })]);
  await page.shows("first connected synced=true unsynced=false");
  assert.equal(await page.evaluate(() => doc.clientID), clientID);

  await page.evaluate(() => {
    doc.getText().insert(0, "x".repeat(3_000_000));
    render(null);
  });
  while (keeper.doc.getText().length < 3_000_000) await next(keeper.doc, "update");

  await page.render("Editor", { name: "second" });
  await write("private");
  await page.render("Editor", { name: "third" });
  await page.shows("third connected synced=true unsynced=false");
  assert.equal(await page.evaluate(() => doc.getText().length), 0);
});

test("useYjs stores a document, also while the page goes away", async (t) => {
  const page = await app(t);
  const write = (text) => page.evaluate((text) => doc.getText().insert(0, text), text);
  await page.render("StoredEditor", { name: "stored" });
  await page.shows('"" saved=true');
  await write("saved");
  await page.shows('"saved" saved=true');
  await page.evaluate(() => {
    doc.getText().insert(0, "last, ");
    dispatchEvent(new PageTransitionEvent("pagehide"));
  });

  const log = await (await (await open(t, node.url)).join("stored.yjs")).openLog({ live: false });
  const copy = new Doc();
  for await (const { value } of log.read()) {
    if (value) applyUpdate(copy, value);
    if (copy.getText().toString() === "last, saved") break;
  }
});

test("an editor that connects by itself can be rendered only once the document is synced", async (t) => {
  const page = await app(t);
  await page.render("LateEditor", { name: "late" });
  await page.shows("editor sync=true");
});

test("useYjs goes on saving the documents that it has left, or says that it cannot", async (t) => {
  const [page, own] = [await app(t), await durableNode(t)];
  const show = (name, connect) => page.render("SwitchingEditor", { url: own.url, name, connect });
  const write = (text) => page.evaluate((text) => doc.getText().insert(0, text), text);
  await show("first");
  await page.shows('first "" saved=true unsynced=false ok true');
  await own.stop();
  await write("one");
  await show("second");
  await page.shows('second "" saved=false unsynced=true ok false');
  await write("two");
  await show("first");
  await page.shows('first "one" saved=false unsynced=true ok false');
  await show("third");
  await own.start();
  await page.shows('third "" saved=true unsynced=false ok true');
  await show("first");
  await page.shows('first "one" saved=true unsynced=false ok true');
  await show("second");
  await page.shows('second "two" saved=true unsynced=false ok true');

  await show("apart", false);
  await page.shows('apart "" saved=true unsynced=false ok false');
  await write("three");
  await show("first");
  await page.shows('first "one" saved=true unsynced=false undelivered true');
});

test("server rendering connects to nothing", async (t) => {
  const WebSocket = t.mock.fn();
  function Status() {
    const { runtime, status } = useRuntime(node.url, { WebSocket });
    const membership = useRoom(runtime, "lobby");
    useRoomEvent(membership.room, "message", () => {});
    return `${status} ${membership.status} ${membership.members.length} ${useYjs(runtime, "doc").status}`;
  }
  assert.equal(renderToString(createElement(Status)), "connecting joining 0 connecting");
  await new Promise(setImmediate);
  assert.equal(WebSocket.mock.callCount(), 0);
});

test("the examples in docs/react.md and docs/yjs.md", async (t) => {
  const [a, b] = await Promise.all([app(t), app(t)]);
  await a.render("Examples", { name: "alice", to: "hyperty://localhost/bob" });
  await b.render("Examples", { name: "bob" });
  await a.shows("bob");
  await a.getByLabel("Message").fill("hello");
  await a.getByText("Send").click();
  await b.shows("alice: hello");

  t.diagnostic(`React ${await a.evaluate(() => reactVersion)}`);
  await a.getByLabel("New entry").fill("stored");
  await a.keyboard.press("Enter");
  await b.getByText(": stored").getByRole("button", { name: "Erase" }).click();
  await b.getByText(": stored").waitFor({ state: "detached" });

  await (await open(t, node.url)).topic("score").publish({ home: 2, away: 1 }, { retain: true });
  await a.shows("2 : 1");

  for (const page of [a, b]) await page.getByText("Votes").click();
  for (const page of [a, b]) await page.shows("Votes: 2");

  await a.setInputFiles("[type=file]", { name: "note.txt", mimeType: "text/plain", buffer: Buffer.from("contents") });
  await Promise.all([b.shows("note.txt: contents"), a.shows("sent")]);
});

test("useRoom follows whether the list is complete, and the host", async (t) => {
  const own = await startNode(await freePort());
  t.after(() => own.stop());
  const first = await open(t, own.url);
  await first.join("match", { state: "first" });
  const page = await app(t);
  await page.render("Hosted", { url: own.url, name: "match" });
  await page.shows("complete=true host=first");
  await first.close();
  await page.shows("complete=true host=page");
  await own.stop();
  await page.shows("complete=false host=undefined");
});

test("useTopic has the current value of its own name and user, also after a restart", async (t) => {
  const [page, own] = [await app(t), await durableNode(t, ["--config", loginConfig(t)])];
  const token = sign({ sub: "ann", rights: [{ pattern: "#", send: true, consume: true, createAddress: true }] });
  const stranger = sign({ sub: "eve" });
  await page.evaluate((token) => Object.assign(globalThis, { stranger: token }).length, stranger);
  const backend = await open(t, own.url, { token });
  const publish = (name, value) => backend.topic(name).publish(value, { retain: true });
  const show = (name, token) => page.render("Current", { url: own.url, name, options: { token } });

  await publish("a", "a1");
  await show("a", token);
  await page.shows("subscribed a1 undefined");
  await publish("a", "a2");
  await page.shows("subscribed a2 undefined");
  await show("b", token);
  await page.shows("subscribed undefined undefined");
  await publish("a", "a3");
  await show("a", token);
  await page.shows("subscribed a3 undefined");
  await own.kill();
  await own.start();
  await publish("a", "a4");
  await page.shows("subscribed a4 undefined");
  await show("a", stranger);
  await page.shows("failed undefined forbidden");
  await show("a", token);
  await page.shows("subscribed a4 undefined");
  await publish("a", "");
  await page.shows("subscribed undefined undefined");
  await show(null, token);
  await page.shows("idle undefined undefined");
  assert.equal(await page.evaluate(() => seen.staleRenders), 0);
});
