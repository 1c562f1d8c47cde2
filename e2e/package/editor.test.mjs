// Uses a copy of examples/editor in Chromium, as its README describes. Only the ports are changed.
import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort } from "../../web/test/real/message-node.mjs";
import { folder, pack, packServer, root, run, start } from "./workspace.mjs";

/** @type {(page: import("playwright-core").Page, selector: string, hasText: string | RegExp) => Promise<void>} */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();

test("the editor example", { ...long, timeout: 600_000 }, async (t) => {
  const project = folder("editor");
  const filter = (path) => !["node_modules", ".venv", "data", "package-lock.json"].includes(basename(path));
  cpSync(join(root, "examples/editor"), project, { recursive: true, filter });
  const tarballs = [await pack(), ...(await packServer())];
  await run(project, ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...tarballs]);
  await run(project, ["npm", "run", "check"]);
  await run(project, ["npx", "vite", "build"]);

  const port = await freePort();
  const hyroute = process.env.HYROUTE ?? join(root, "bin/hyroute");
  const backendPort = await freePort();
  const ports = [`PORT=${port}`, `NODE_PORT=${await freePort()}`, `BACKEND_PORT=${backendPort}`];
  const environment = [`HYROUTE=${hyroute}`, ...ports];
  const chromium = await browser();
  t.after(() => chromium.close());

  /** Starts the example for one test, and returns its `curl` command and its terminal. */
  async function serve(t) {
    const prints = start(t, project, ["env", ...environment, process.execPath, "server.js"]);
    return { curl: (await prints(/^curl .*\n.*'\n/m))[0], prints };
  }

  /** `meanwhile` runs before the editor has opened. */
  async function logIn(t, user, { page: given, meanwhile } = {}) {
    const page = given ?? (await chromium.newPage());
    const faults = [];
    page.on("pageerror", (error) => faults.push(String(error)));
    t.after(() => page.close().then(() => assert.deepEqual(faults, [])));
    page.setDefaultTimeout(120_000);
    await page.goto(`http://localhost:${port}`);
    await page.getByLabel("Your name").fill(user);
    await page.getByRole("button", { name: "Log in" }).click();
    await meanwhile?.();
    await page.getByLabel("Document").waitFor();
    return page;
  }

  await t.test("shares text, cursors, a file and a notification", async (t) => {
    const { curl } = await serve(t);
    const [a, b] = [await logIn(t, "first"), await logIn(t, "second")];
    await a.getByLabel("Document").pressSequentially("Kept for later");
    await shows(b, ".tiptap", "Kept for later");
    await shows(b, ".collaboration-carets__label", "first");

    await shows(a, "header li", "second");
    const dataTransfer = await a.evaluateHandle(() => {
      const data = new DataTransfer();
      data.items.add(new File(["the contents"], "notes.txt"));
      return data;
    });
    await a.dispatchEvent("main", "drop", { dataTransfer });
    const [download] = await Promise.all([b.waitForEvent("download"), b.getByRole("link", { name: "Save" }).click()]);
    assert.equal(readFileSync(await download.path(), "utf8"), "the contents");

    assert.match(await run(project, ["sh", "-c", curl]), /"recipients":2/);
    for (const page of [a, b]) await shows(page, "[role=alert]", "backend: The review starts");
    await shows(a, "[role=status]", /^Saved$/);
  });

  await t.test("opens on the stored document after a restart", async (t) => {
    await serve(t);
    const page = await logIn(t, "third");
    await shows(page, "[role=status]", /^Saved$/);
    assert.equal(await page.getByLabel("Document").textContent(), "Kept for later");
  });

  await t.test("shows the text before the client and the module have arrived, also from the cache", async (t) => {
    await serve(t);
    const page = await chromium.newPage();
    let held;
    let release;
    const hold = () => {
      held = new Promise((resolve) => {
        release = resolve;
      });
    };
    await page.route(/workspace\.tsx|\.wasm/, (route) => held.then(() => route.continue()));
    const reads = [];
    page.on("request", (request) => request.url().includes("/api/v1/logs/") && reads.push(request.url()));
    async function meanwhile() {
      await shows(page, "[aria-label=Preview][contenteditable=false]", "Kept for later");
      release();
    }
    hold();
    await logIn(t, "early", { page, meanwhile });
    assert.equal(await page.getByLabel("Document").textContent(), "Kept for later");
    await shows(page, "[role=status]", /^Saved$/);

    hold();
    reads.length = 0;
    await page.reload({ waitUntil: "commit" });
    await meanwhile();
    await shows(page, "[role=status]", /^Saved$/);
    assert.equal(await page.getByLabel("Document").textContent(), "Kept for later");
    assert.deepEqual(reads, []);
  });

  await t.test("opens and edits with the node down, and asks before a logout drops that", async (t) => {
    const { prints } = await serve(t);
    const page = await logIn(t, "fourth");
    await shows(page, "[role=status]", /^Saved$/);
    await prints(/The node has stopped/, "stop");
    await page.reload();
    await shows(page, ".tiptap", "Kept for later");
    await page.getByLabel("Document").press("Control+End");
    await page.getByLabel("Document").pressSequentially(", offline");
    await shows(page, "[role=status]", "Offline, kept in this browser");
    const asked = page.waitForEvent("dialog").then((dialog) => dialog.dismiss().then(() => dialog.message()));
    await page.getByRole("button", { name: "Log out" }).click();
    assert.match(await asked, /Edits to welcome may not be saved/);

    await page.reload();
    await shows(page, ".tiptap", "Kept for later, offline");
    await prints(/(?:)/, "start");
    await shows(page, "[role=status]", /^Saved$/);
    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByLabel("Your name").waitFor();
    while (await page.evaluate(async () => JSON.stringify(await indexedDB.databases()).includes("fourth")));
  });

  await t.test("lists a user once, and logs all of that user's tabs out", async (t) => {
    await serve(t);
    const context = await chromium.newContext();
    const tabs = [];
    for (const user of ["twice", "twice", "other"]) tabs.push(await logIn(t, user, { page: await context.newPage() }));
    t.after(() => context.close());
    const [a, b, other] = tabs;
    await shows(b, "header li", "other");
    assert.deepEqual((await b.locator("header li").allTextContents()).sort(), ["other", "twice"]);
    for (const page of [a, b]) await shows(page, "[role=status]", /^Saved$/);
    await a.getByRole("button", { name: "Log out" }).click();
    await b.getByLabel("Your name").waitFor();
    await other.locator("header li", { hasText: "twice" }).waitFor({ state: "detached" });
    await shows(other, "[role=status]", /^Saved$/);
  });

  await t.test("says so when the browser has stopped keeping the edits", async (t) => {
    const { prints } = await serve(t);
    const page = await logIn(t, "cleared");
    await shows(page, "[role=status]", /^Saved$/);
    await prints(/The node has stopped/, "stop");
    await page.evaluate(() => void indexedDB.deleteDatabase('["editor","cleared","welcome"]'));
    await page.getByLabel("Document").press("x");
    await page.getByLabel("Document").press("Backspace");
    await shows(page, "[role=status]", "Offline, not kept");
    await prints(/(?:)/, "start");
    await shows(page, "[role=status]", /^Saved$/);
  });

  await t.test("stays locked on a first visit until the node has said who may write", async (t) => {
    const { prints } = await serve(t);
    await prints(/The node has stopped/, "stop");
    const [viewer, writer] = [await logIn(t, "viewer-new"), await logIn(t, "writer-new")];
    await viewer.reload();
    for (const page of [viewer, writer]) {
      await shows(page, "[role=status]", "Offline, not loaded yet");
      assert.equal(await page.getByLabel("Document").getAttribute("contenteditable"), "false");
    }
    await prints(/(?:)/, "start");
    await shows(writer, ".tiptap[contenteditable=true]", "Kept for later");
    await shows(viewer, ".tiptap[contenteditable=false]", "Kept for later");
    await viewer.reload();
    await shows(viewer, "header li", "viewer-new");
    assert.equal(await viewer.getByRole("status").textContent(), "Read only");
  });

  await t.test("names the offline edits of a user who may no longer write", async (t) => {
    const { prints } = await serve(t);
    const page = await logIn(t, "viewer-now");
    await shows(page, ".tiptap", "Kept for later");
    await shows(page, "[role=status]", "Read only");
    await prints(/The node has stopped/, "stop");
    // What a visit as a writer would have left.
    await page.evaluate(() => localStorage.setItem("documents of viewer-now", '{"welcome":{"readOnly":false}}'));
    await page.reload();
    await page.locator("[contenteditable=true]").pressSequentially("mine");
    await shows(page, "[role=status]", "Offline, kept in this browser");
    await prints(/(?:)/, "start");
    await shows(page, "[role=status]", "Read only, with edits that nobody else has");
    await page.reload();
    await shows(page, "header li", "viewer-now");
    await shows(page, "[role=status]", "Read only, with edits that nobody else has");
  });

  await t.test("locks for a read-only user and for a revoked login", async (t) => {
    const { prints } = await serve(t);
    const [viewer, writer] = [await logIn(t, "viewer"), await logIn(t, "fifth")];
    await shows(viewer, "[role=status]", "Read only");
    await shows(viewer, ".tiptap[contenteditable=false]", "Kept for later, offline");
    await shows(writer, "[role=status]", /^Saved$/);
    await prints(/Revoked: fifth/, "revoke fifth");
    await writer.reload();
    await shows(writer, "[role=alert]", "Your login was revoked");
    assert.equal(await writer.getByRole("status").textContent(), "No access");
    await shows(writer, ".tiptap[contenteditable=false]", "Kept for later, offline");
  });

  await t.test("shows the edit of the Python backend, which then stops editing", async (t) => {
    await run(project, ["python3", "-m", "venv", ".venv"]);
    await run(project, [".venv/bin/python", "-m", "pip", "install", "-r", "backend/requirements.txt"]);
    const { prints } = await serve(t);
    await prints(/The Python backend is ready/);
    const headers = { "webhook-id": "1", "webhook-timestamp": `${Date.now() / 1000}`, "webhook-signature": "v1,AAAA" };
    const unsigned = await fetch(`http://127.0.0.1:${backendPort}`, { method: "POST", headers, body: "{}" });
    assert.equal(unsigned.status, 401);

    const [a, b] = [await logIn(t, "sixth"), await logIn(t, "seventh")];
    await shows(a, "[role=status]", /^Saved$/);
    await a.getByLabel("Document").press("Control+End");
    await a.getByLabel("Document").press("Control+b");
    await a.keyboard.insertText(" é😀 /words end");
    for (const page of [a, b]) await shows(page, ".tiptap strong", "é😀 (6 words) end");
    // The backend has seen its own edit once it counts the two words that it added.
    const [log] = await prints(/^[\s\S]*welcome.yjs: 8 words, no command/);
    assert.deepEqual(log.match(/\d+ words, edited/g), ["6 words, edited"]);
    // The other editor has opened with its cursor at the end, and that has a label.
    const bold = await a.locator(".tiptap strong").first().textContent();
    assert.equal(bold.replace("seventh", ""), " é😀 (6 words) end");
  });
});
