// Uses a copy of examples/chat in Chromium, as its README describes. Only the ports are changed.
// web/test/real/chat.test.mjs tests its pending lines, muting and direct messages.
// SCREENSHOT=FILE saves the picture for that README.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { long } from "../../internal/testbed/tier.mjs";
import { browser } from "../../web/test/real/chromium.mjs";
import { freePort } from "../../web/test/real/message-node.mjs";
import { folder, pack, packServer, root, run, start } from "./workspace.mjs";

/** @typedef {import("playwright-core").Page} Page */

/** @type {(page: Page, text: string) => import("playwright-core").Locator} */
const line = (page, text) => page.getByRole("log").locator("li", { has: page.getByText(text, { exact: true }) });
/** @type {(page: Page) => Promise<string[]>} */
const texts = (page) => page.locator(".text").allTextContents();
/** @type {(page: Page, text: string) => Promise<void>} */
const shows = (page, text) => page.getByText(text, { exact: true }).waitFor();

/** @type {(page: Page, text: string) => Promise<void>} */
async function say(page, text) {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await page.getByRole("button", { name: "Send" }).click();
}

/** @type {(page: Page, text: string, name: string) => Promise<void>} */
async function press(page, text, name) {
  await line(page, text).hover();
  await line(page, text).getByRole("button", { name }).click();
}

/** @type {(page: Page, text: string, next: string) => Promise<void>} */
async function edit(page, text, next) {
  await press(page, text, "Edit");
  await page.getByLabel("New text").fill(next);
  await page.keyboard.press("Enter");
}

test("the chat example", { ...long, timeout: 600_000 }, async (t) => {
  const project = folder("chat");
  const filter = (path) => !["node_modules", "data", "package-lock.json"].includes(basename(path));
  cpSync(join(root, "examples/chat"), project, { recursive: true, filter });
  const tarballs = [await pack(), ...(await packServer())];
  await run(project, ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...tarballs]);
  await run(project, ["npm", "run", "check"]);

  const [port, nodePort] = [await freePort(), await freePort()];
  const environment = [`PORT=${port}`, `NODE_PORT=${nodePort}`];
  const command = [...environment, process.execPath, "server.js"];
  await t.test("it serves without any input", async (step) => {
    // Vite ignores the end of its input if CI is true.
    await start(step, project, ["sh", "-c", 'exec env CI= "$@" </dev/null', "sh", ...command])(/^Open http/m);
    assert.equal((await fetch(`http://localhost:${port}`)).status, 200);
  });
  const prints = start(t, project, ["env", ...command]);
  await prints(/^Open http/m);
  const chromium = await browser();
  const faults = [];
  t.after(() => chromium.close().then(() => assert.deepEqual(faults, [])));

  async function logIn(user, device = {}) {
    const page = await chromium.newPage({ viewport: { width: 900, height: 560 }, ...device });
    if (!device.hasTouch) page.on("dialog", (dialog) => dialog.accept());
    page.on("pageerror", (error) => faults.push(String(error)));
    page.setDefaultTimeout(120_000);
    await page.goto(`http://localhost:${port}`);
    await page.getByLabel("Your name").fill(user);
    await page.getByRole("button", { name: "Log in" }).click();
    await shows(page, "Connected");
    return page;
  }

  async function post(user, text) {
    const token = await (await fetch(`http://localhost:${port}/token?name=${user}`, { method: "POST" })).text();
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify({ text }) };
    let status = 429; // the example has a rate limit
    while (status === 429) ({ status } = await fetch(`http://localhost:${nodePort}/api/v1/logs/chat.general`, request));
    assert.equal(status, 200);
  }

  const ann = await logIn("Ann");
  await shows(ann, "No messages yet. Say hello.");
  const earlier = Array.from({ length: 120 }, (_, i) => `line ${i + 1}`);
  for (const text of earlier) await post("Dev", text);
  const ben = await logIn("Ben");

  await t.test("shows the last 50 lines, and older ones on scrolling up", async () => {
    await shows(ben, "line 120");
    assert.deepEqual(await texts(ben), earlier.slice(-50));
    for (const [top, next] of [
      ["line 71", "line 21"],
      ["line 21", "line 1"],
    ]) {
      await ben.getByRole("log").evaluate((box) => box.scrollTo(0, 0));
      await shows(ben, next);
      const { y } = await line(ben, top).boundingBox();
      assert.ok(y > 0 && y < 200, `${top} has moved to ${y}`);
    }
    await shows(ben, "This is where the history begins.");
    assert.deepEqual(await texts(ben), earlier);
  });

  await t.test("lists each user once, and shows who types", async () => {
    const again = await logIn("Ann");
    await again.getByLabel("Message", { exact: true }).fill("from the second tab");
    await shows(ben, "Ann is typing…");
    assert.deepEqual(await ben.getByLabel("Online").locator(".name").allTextContents(), ["Ann", "Ben"]);
    await again.close();
  });

  await t.test("edits and deletes, and keeps that through a reload", async () => {
    await say(ann, "helo");
    await say(ann, "a mistake");
    await edit(ann, "helo", "hello");
    await edit(ann, "a mistake", "still a mistake");
    await shows(ben, "still a mistake");
    assert.equal(await line(ben, "hello").locator(".actions").count(), 0);
    await press(ann, "still a mistake", "Delete");
    await line(ben, "still a mistake").waitFor({ state: "detached" });
    await ann.reload();
    await line(ann, "hello").getByText("(edited)").waitFor();
    for (const page of [ann, ben]) assert.deepEqual((await texts(page)).slice(-2), ["line 120", "hello"]);
  });

  const moderator = await logIn("Mod");
  await t.test("lets a moderator delete another user's line", async () => {
    await say(ben, "spam");
    await shows(ann, "spam");
    await press(moderator, "spam", "Delete");
    for (const page of [ann, ben]) await line(page, "spam").waitFor({ state: "detached" });
  });

  await t.test("keeps what was loaded while the node is killed, and sends afterwards", async () => {
    await prints(/The node has stopped/, "kill");
    await shows(ben, "Reconnecting…");
    await say(ann, "sent while it was down");
    await say(moderator, "written before a reload");
    await moderator.reload();
    await line(moderator, "written before a reload").getByText("(sending…)").waitFor();
    await line(ann, "sent while it was down").getByText("(sending…)").waitFor();
    assert.deepEqual(await texts(ben), [...earlier, "hello"]);
    await prints(/The node has stopped/, "start");
    await shows(ben, "sent while it was down");
    await shows(ben, "written before a reload");
    const expected = [...earlier, "hello", "sent while it was down", "written before a reload"];
    assert.deepEqual((await texts(ben)).sort(), expected.sort());
    await moderator.getByText("(sending…)").waitFor({ state: "detached" });
    assert.deepEqual(await moderator.getByRole("alert").allTextContents(), []);
  });

  await t.test("on a phone, shows the buttons of a tapped line, and asks before it deletes", async () => {
    const phone = await logIn("Ann", { hasTouch: true, isMobile: true, viewport: { width: 390, height: 700 } });
    const buttons = phone.locator(".actions").getByRole("button");
    await shows(phone, "hello");
    assert.equal(await buttons.count(), 0);
    await line(phone, "hello").tap();
    assert.deepEqual(await buttons.allTextContents(), ["Edit", "Delete"]);
    for (const answer of ["dismiss", "accept"])
      await Promise.all([phone.waitForEvent("dialog").then((dialog) => dialog[answer]()), buttons.last().tap()]);
    await line(ben, "hello").waitFor({ state: "detached" });
    await phone.close();
  });

  if (!process.env.SCREENSHOT) return;
  for (const [user, text] of [
    ["Ben", "Morning! Is the release still on for today?"],
    ["Ann", "Yes. The last test run has just passed."],
    ["Ann", "I will tag it after lunch, unless somebody objects."],
    ["Mod", "Please keep the build logs out of this channel. I have removed the long one."],
    ["Ben", "Sorry, wrong window."],
    ["Ben", "Do we announce it here or on the blog?"],
    ["Ann", "Both. The draft is ready at 2."],
  ])
    await post(user, text);
  await edit(ann, "Both. The draft is ready at 2.", "Both. The draft will be ready at three.");
  await shows(ann, "Online · 3");
  await line(ann, "I will tag it after lunch, unless somebody objects.").hover();
  await ben.getByLabel("Message", { exact: true }).fill("Great");
  await shows(ann, "Ben is typing…");
  await ann.screenshot({ path: process.env.SCREENSHOT });
});

test("make chat and make editor install a copy of hyroute, because Vite serves no linked module", async () => {
  for (const example of ["chat", "editor"]) {
    assert.equal(await run(join(root, "examples", example), ["npm", "config", "get", "install-links"]), "true");
  }
});
