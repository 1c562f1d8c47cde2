// The board of docs/nextjs.md, rendered on a server and hydrated in Chromium, while the module's download is held back.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { useRoomLog } from "hyroute/react";
import { HyrouteProvider, preloadDocument } from "hyroute/yjs";
import { useYjs } from "hyroute/yjs/react";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { Doc, encodeStateAsUpdate } from "yjs";
import { browser } from "./chromium.mjs";
import { open } from "./clients.mjs";
import { examples } from "./doc-examples.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

const board = examples("nextjs.md", "jsx").find((code) => code.startsWith("// app/board/board.jsx"));
const contents = `
  ${board.replace(/import .*connection.jsx";/, "const RuntimeContext = createContext();")}
  import { useRuntime } from "hyroute/react";
  import { createContext, StrictMode } from "react";
  import { hydrateRoot } from "react-dom/client";
  import { renderToString } from "react-dom/server";

  function App({ url, mount, ...props }) {
    return <RuntimeContext value={useRuntime(url).runtime}><Board key={mount} {...props} /></RuntimeContext>;
  }
  globalThis.show = (props) => {
    const app = (mount) => <StrictMode><App {...props} mount={mount} /></StrictMode>;
    const container = document.body.appendChild(document.createElement("div"));
    container.innerHTML = renderToString(app(1));
    const root = hydrateRoot(container, app(1));
    globalThis.remount = () => new Promise((resolve) => {
      new MutationObserver(() => resolve(container.textContent)).observe(container, { childList: true });
      root.render(app(2));
    });
    return container.textContent;
  };`;
const stdin = { contents, loader: "jsx", resolveDir: fileURLToPath(new URL(".", import.meta.url)) };
const { outputFiles } = await build({ stdin, bundle: true, format: "esm", jsx: "automatic", write: false });
const server = await serve(files({ "/app.js": { type: "text/javascript", body: outputFiles[0].text } }));
const config = fileURLToPath(new URL("testdata/small-lobby.yaml", import.meta.url));
const [node, chromium] = await Promise.all([startNode(await freePort(), "localhost", ["--config", config]), browser()]);
after(() => Promise.all([chromium.close(), node.stop(), server.close()]));

/** @type {(method: string, path: string, body?: string | Uint8Array) => Promise<any>} */
async function api(method, path, body) {
  const headers = body instanceof Uint8Array ? { "content-type": "application/octet-stream" } : {};
  const response = await fetch(`http://127.0.0.1:${node.port}/api/v1/${path}`, { method, headers, body });
  assert.equal(response.status, 200);
  return response.json();
}

/** Begins both logs anew, and returns the IDs of the lines. @param {string} text @param {string[]} lines */
async function store(text, lines = []) {
  await api("DELETE", "logs/notes.yjs");
  await api("DELETE", "logs/lobby");
  const doc = new Doc();
  doc.getText("content").insert(0, text);
  await api("POST", "logs/notes.yjs", encodeStateAsUpdate(doc));
  const ids = [];
  for (const line of lines) ids.push((await api("POST", "logs/lobby", line)).id);
  return ids;
}

async function storedDocument() {
  const doc = new Doc();
  preloadDocument(doc, await api("GET", "logs/notes.yjs"));
  return doc;
}

/** @param {Doc} doc */
const textOf = (doc) => doc.getText("content").toString();

/** @param {import("node:test").TestContext} t */
async function provide(t, doc = new Doc()) {
  const provider = new HyrouteProvider(await open(t, node.url), "notes", doc, { store: true });
  t.after(provider.destroy);
  return provider;
}

/** Shows the board with what is stored now. @param {import("node:test").TestContext} t */
async function visit(t) {
  const page = await chromium.newPage();
  page.setDefaultTimeout(90_000);
  const faults = [];
  page.on("pageerror", (error) => faults.push(String(error)));
  t.after(() => page.close().then(() => assert.deepEqual(faults, [])));
  let release;
  const released = new Promise((resolve) => {
    release = resolve;
  });
  await page.route("**/hyroute.wasm", (route) => released.then(() => route.continue()));
  await page.goto(server.url);
  const requested = page.waitForRequest("**/hyroute.wasm");
  const props = {
    url: node.url,
    notes: await api("GET", "logs/notes.yjs"),
    lines: await api("GET", "logs/lobby?last=50"),
  };
  const rendered = await page.evaluate((props) => import("/app.js").then(() => show(props)), props);
  await requested;
  const has = ([text, lines]) =>
    document.querySelector("textarea").value === text &&
    [...document.querySelectorAll("li")].map((item) => item.textContent).join() === lines.join();
  return { page, rendered, release, shows: (text, lines) => page.waitForFunction(has, [text, lines]) };
}

/** Returns what a hook gives on a server. @param {() => unknown} useHook */
function renderHook(useHook) {
  let result;
  function Probe() {
    result = useHook();
  }
  renderToString(createElement(Probe));
  return result;
}

test("content is edited before the module arrives, through an erasure, a trim and a compaction", async (t) => {
  const [trimmed, later] = ["t".repeat(3000), "l".repeat(3000)];
  const ids = await store("secret plan", [trimmed, "kept", "erased"]);
  const { page, rendered, release, shows } = await visit(t);
  assert.match(rendered, /secret planSaved.*kepterased/);
  await page.fill("textarea", "secret plan, typed");
  await shows("secret plan, typed", [trimmed, "kept", "erased"]);
  await page.getByText("Saving").waitFor();

  await api("DELETE", `log-entries/lobby?id=${ids[2]}`);
  await api("POST", "logs/lobby", later);
  const other = await provide(t);
  await other.whenSynced;
  other.doc.getText("content").delete(0, "secret ".length);
  await other.whenSaved;
  await other.changeSecret(null); // compacts the log, and makes its positions invalid
  await other.destroy();
  assert.equal((await api("GET", "logs/notes.yjs")).items[0].type, "snapshot");

  release();
  await shows("plan, typed", ["kept", later]);
  await page.getByText("Saved", { exact: true }).waitFor();
  assert.equal(textOf(await storedDocument()), "plan, typed");
  assert.doesNotMatch(await page.evaluate(() => remount()), /secret|erased/);
  await page.getByRole("button").click();
  await shows("plan, typed", ["kept", later, "hello"]);
});

test("logs that were begun anew replace the content, and an edit to the old one is reported", async (t) => {
  await store("old", ["old line"]);
  const { page, release, shows } = await visit(t);
  await page.fill("textarea", "old, typed");
  await store("new", ["new line"]);
  const other = await provide(t);
  await other.whenSynced;
  release();
  await shows("new", ["new line"]);
  await page.getByText("changes that are not saved").waitFor();
  const heard = new Promise((resolve) => other.doc.once("update", resolve));
  await page.fill("textarea", "newer");
  await heard;
  await other.whenSaved;
  assert.equal(textOf(await storedDocument()), "newer");
});

test("preloaded content is no change, and an early deletion is one", async (t) => {
  await store("one two");
  const reader = await provide(t, await storedDocument());
  assert.equal(reader.hasUnsyncedChanges, false);
  await reader.whenSynced;
  await reader.destroy();
  assert.equal((await api("GET", "logs/notes.yjs")).items.length, 1);

  const doc = await storedDocument();
  doc.getText("content").delete(0, 4);
  const writer = await provide(t, doc);
  assert.equal(writer.saved, false);
  await writer.whenSaved;
  assert.equal(textOf(await storedDocument()), "two");
});

test("a provider does not store a deleted document again", async (t) => {
  await store("deleted");
  const doc = await storedDocument();
  doc.getText("content").insert(0, "typed");
  await api("DELETE", "logs/notes.yjs");
  const provider = await provide(t, doc);
  provider.on("error", () => undefined);
  await assert.rejects(provider.whenSynced, { reason: "log-lost" });
  await provider.destroy();
  assert.deepEqual((await api("GET", "logs/notes.yjs")).items, []);
});

test("preloaded entries equal those of a reader, for each form of value", async (t) => {
  const log = await (await (await open(t, node.url)).join("forms")).openLog({ live: false });
  for (const value of ["", "é", null, { a: 1 }, Uint8Array.of(0, 255), new Map([[1, new Date(5)]])])
    await log.append(value);
  const read = [];
  for await (const item of log.read({ follow: false })) if (item.type === "entry") read.push({ ...item, own: false });
  const preloaded = await api("GET", "logs/forms?last=50");
  assert.deepEqual(renderHook(() => useRoomLog(undefined, { preloaded })).entries, read);
});

test("a wrong use of preloaded content names its cause", async () => {
  const preloaded = { code: "refused", reason: "forbidden" };
  assert.match(renderHook(() => useRoomLog(undefined, { preloaded })).error.message, /preloaded must.*forbidden/);
  assert.match(renderHook(() => useYjs(undefined, "a", { store: true, preloaded })).error.message, /forbidden/);
  const unstored = { store: false, preloaded: { items: [] } };
  assert.match(renderHook(() => useYjs(undefined, "a", unstored)).error.message, /store: false/);
  await store("text");
  const doc = await storedDocument();
  assert.throws(() => preloadDocument(doc, { items: [] }), /empty document/);
});

// Last, because the names cannot be used again.
test("logs that were deleted permanently leave the page", async (t) => {
  await store("old", ["old line"]);
  const { release, shows } = await visit(t);
  await shows("old", ["old line"]);
  for (const room of ["notes.yjs", "lobby"]) await api("DELETE", `logs/${room}?permanent=true`);
  release();
  await shows("", []);
});
