// The demo page, as a person uses it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { startRouter } from "../../../internal/testbed/router.mjs";
import { browser } from "./chromium.mjs";
import { collect, open, sharedNode } from "./clients.mjs";
import { loginConfig } from "./login-config.mjs";
import { freePort, startNode } from "./message-node.mjs";

const node = sharedNode(["--origins", "localhost:*,plain.test:*"]);
let chromium;
before(async () => {
  chromium = await browser(["--host-resolver-rules=MAP *.test 127.0.0.1"]);
});
after(() => chromium.close());

// What Chromium itself logs about a stopped node, and about a page without https.
const expectedErrors = /^WebSocket connection|^The Cross-Origin-Opener-Policy header/;

/** A browser profile whose pages must raise no error. */
async function profile(t) {
  const context = await chromium.newContext();
  context.setDefaultTimeout(90_000);
  const faults = [];
  context.on("weberror", (fault) => faults.push(String(fault.error())));
  context.on("console", (line) => {
    if (line.type() === "error" && !expectedErrors.test(line.text())) faults.push(line.text());
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(faults, []);
  });
  return context;
}

async function visit(context, query = "", host = "localhost") {
  const page = await context.newPage();
  await page.goto(`http://${host}:${node.port}/${query}`);
  await shows(page, "server", "Connected");
  return page;
}

async function twoTabs(t, query) {
  const context = await profile(t);
  const a = await visit(context, query);
  const [b] = await Promise.all([context.waitForEvent("page"), a.click("#second")]);
  for (const page of [a, b]) await shows(page, "count", "2");
  return [a, b];
}

async function enter(page, id, text) {
  await page.fill(`#${id}`, text);
  await page.press(`#${id}`, "Enter");
}

const shows = (page, id, hasText) => page.locator(`#${id}`, { hasText }).waitFor({ state: "attached" });
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
const number = async (page, id) => Number((await page.textContent(`#${id}`)).replaceAll(/\D/g, ""));
const reaches = (page, id, count) =>
  page.waitForFunction(
    ([id, count]) => document.getElementById(id).textContent.replaceAll(/\D/g, "") >= count,
    [id, count],
  );

test("the direct path is broken and restored, and nothing is lost", async (t) => {
  const [a, b] = await twoTabs(t);
  assert.ok(await b.isVisible("#members .path"));
  assert.ok(await b.isHidden("#members .steps"));
  await b.getByText("Routing steps").click();
  assert.ok(await b.isVisible("#members .steps"));
  assert.ok(await b.isHidden("#plot canvas"));
  await b.fill("#rate", "80");
  await b.click("#flow");
  const carries = async (path) => {
    await shows(b, "members .badge", path);
    await shows(b, "members .path", path === "direct" ? "straight to this member" : "through the server");
    await shows(b, "members .steps", new RegExp(`Steps 1–2.*Use the ${path}`));
    await reaches(b, "confirmed", (await number(b, "sent")) + 30);
  };
  await carries("direct");
  await b.locator("#plot canvas").waitFor();
  await press(b, "Break the direct path");
  await carries("relay");
  await enter(b, "text", "still here");
  await shows(a, "messages", /still here\s*relay/);
  await shows(b, "messages", /still here\s*to everyone/);
  await press(b, "Restore the direct path");
  await carries("direct");
  await b.click("#flow");

  const sent = await number(b, "sent");
  for (const page of [a, b]) await shows(page, "verdict", `Nothing lost: ${sent.toLocaleString("en")} messages`);
  await shows(b, "verdict", "path change");
  await shows(b, "events", /to the direct path.*allowed again.*to the relay.*Connected to the server/);
});

test("three members: names, chat, private messages, cursors and leaving", async (t) => {
  const context = await profile(t);
  const [a, b] = [await visit(context), await visit(context)];
  const c = await visit(await profile(t));
  assert.notEqual(c.url(), a.url(), "another browser starts in a room of its own");
  await enter(c, "room", await a.inputValue("#room"));
  for (const page of [a, b, c]) await shows(page, "count", "3");

  await enter(a, "name", "<i>first</i>");
  await shows(c, "members", "<i>first</i>");
  await enter(a, "to", await b.textContent("#address"));
  await enter(a, "text", "a secret");
  await shows(b, "messages", /a secret.*private/);
  await press(a, "Everyone");
  await enter(a, "text", "<b>hello</b>");
  for (const page of [b, c]) await shows(page, "messages", "<b>hello</b>");
  assert.doesNotMatch(await c.textContent("#messages"), /secret/);

  await c.setViewportSize({ width: 390, height: 844 });
  await a.hover("#people");
  await c.waitForFunction(() => Math.abs(parseFloat(document.querySelector("#people .cursor")?.style.left) - 50) < 1);
  await shows(c, "people .cursor", "<i>first</i>");
  await a.close();
  await shows(c, "messages", "<i>first</i> left");
  await shows(c, "count", "2");
  assert.equal(await c.locator("#people .cursor").count(), 0);
});

test("a page that is unloaded leaves at once, after its last message", async (t) => {
  const room = await (await node.join(t)).join("unload");
  const events = collect(2);
  room.on("message", ({ value, latest }) => latest || events.add(value.text));
  room.on("leave", () => events.add("leave"));
  const page = await visit(await profile(t), "?room=unload");
  await shows(page, "count", "2");
  await enter(page, "text", "bye");
  // The connection stays open, so the grace period cannot be the cause.
  await page.evaluate(() => dispatchEvent(new PageTransitionEvent("pagehide")));
  assert.deepEqual(await events, ["bye", "leave"]);
});

test("files are accepted, declined and withdrawn", async (t) => {
  const [a, b] = await twoTabs(t);
  const file = { name: "photo.raw", mimeType: "image/x-raw", buffer: randomBytes(1_500_000) };
  await a.setInputFiles("#files", file);
  await shows(b, "messages", "photo.raw (1.5 MB)");
  await press(b, "Accept");
  const [download] = await Promise.all([b.waitForEvent("download"), b.getByRole("link", { name: "Save" }).click()]);
  assert.equal(download.suggestedFilename(), file.name);
  assert.ok(readFileSync(await download.path()).equals(file.buffer));
  await shows(a, "messages", "received");
  await press(b, "Delete");
  await shows(b, "messages", "deleted");

  const dataTransfer = await a.evaluateHandle(() => {
    const data = new DataTransfer();
    data.items.add(new File(["text"], "dropped.txt"));
    return data;
  });
  await a.dispatchEvent("#talk", "dragover", { dataTransfer });
  assert.ok(await a.isVisible("#drop"));
  await a.dispatchEvent("#talk", "drop", { dataTransfer });
  assert.ok(await a.isHidden("#drop"));
  await press(b, "Decline");
  await shows(a, "messages", "declined");

  await a.setInputFiles("#files", file);
  await shows(b, "messages", "offers a file");
  await press(a, "Cancel");
  await shows(b, "messages", "cancelled at the other end");
  await b.reload();
  await shows(b, "count", "2");
  await press(a, "Send again");
  await press(b, "Accept");
  await shows(b, "messages", "received");
  await shows(b, "events", "may be missing");
  assert.doesNotMatch(await b.textContent("#events"), /restarted/, "the other page has not");
});

test("a message without a receipt is not shown as delivered", async (t) => {
  const page = await visit(await profile(t), "?to=global://nobody");
  await enter(page, "text", "hello");
  await shows(page, "messages", "unconfirmed");
});

test("?to= talks to a program outside the room, and says when it is gone", async (t) => {
  const program = await node.join(t);
  const texts = collect(2);
  program.on("message", (message) => (message.wantsReply ? message.reply(null) : texts.add(message.value)));
  const page = await visit(await profile(t), `?to=${program.address}`);
  await enter(page, "text", "hello");
  await shows(page, "messages", "delivered in");

  await press(page, "Everyone");
  await program.send(await page.textContent("#address"), new Map([["n", 1n]]));
  await shows(page, "messages", '[["n","1"]]');
  await enter(page, "text", "an answer");
  assert.deepEqual(await texts, ["hello", "an answer"]);
  await shows(page, "members .badge", "relay");
  await program.close();
  await shows(page, "path", "The peer is offline");

  await enter(page, "to", "hyperty:/nonsense");
  await enter(page, "text", "hello?");
  await shows(page, "messages", "invalid address");
});

test("?node= picks the node, and the page says what works while that restarts", async (t) => {
  let own = await startNode(await freePort());
  t.after(() => own.stop());
  const [a, b] = await twoTabs(t, `?node=${own.url}`);
  await shows(b, "path", "straight to everyone");
  await own.stop();
  await shows(b, "path", "though the server is unreachable");
  await enter(b, "text", "without a server");
  await shows(a, "messages", /without a server\s*direct/);
  await shows(b, "messages", /without a server\s*to everyone/);
  await shows(b, "members .badge", "direct");
  own = await startNode(own.port);
  for (const page of [a, b]) await shows(page, "path", "straight to everyone. If that fails");
  await enter(b, "text", "after the restart");
  await shows(a, "messages", /after the restart\s*direct/);
  assert.doesNotMatch(await b.textContent("#events"), /to the relay|missing/);

  await own.stop();
  await b.focus("#break");
  await b.keyboard.press("Enter");
  await shows(b, "path", "private ones and files fail after 30 seconds");
  await enter(b, "text", "held up");
  await shows(b, "members .badge", "no route");
  assert.equal(await b.textContent("#members .rtt"), "");
  assert.match(await b.textContent("#messages"), /held up\s*sending…/);
  own = await startNode(own.port);
  await shows(b, "messages", /held up\s*to everyone/);
  await shows(a, "messages", /held up\s*relay/);
  await press(b, "Restore the direct path");
  await shows(b, "members .badge", "direct");
});

test("a message to the room is not shown as delivered to a member that never got it", async (t) => {
  const router = await startRouter(t, node.port);
  const member = await open(t, `ws://${router.address}/ws`);
  const room = await member.join("lost", { state: { name: "absent" } });
  const page = await visit(await profile(t), "?room=lost");
  await shows(page, "count", "2");
  router.up = false;
  router.cut();
  await enter(page, "text", "hello");
  await (await (await node.join(t)).join("lost")).remove(room.self.id);
  await shows(page, "messages", /hello\s*unconfirmed\s*may not have reached absent/);
});

test("a page without https says so, and raises no alarm", async (t) => {
  const page = await visit(await profile(t), "", "plain.test");
  await shows(page, "count", "1");
  assert.ok(await page.isVisible("#plain"));
  assert.ok(await page.isHidden("#trouble"));
});

test("the conversation is on the first screen at any size, with contrast and labels", async (t) => {
  const page = await visit(await profile(t), "?room=layout");
  await shows(page, "count", "1");
  const room = await (await node.join(t)).join("layout", { state: { name: "W".repeat(200) } });
  await room.broadcast({ section: "people", x: 7, y: {} }, { latest: "cursor" });
  await room.broadcast("long".repeat(200));
  await shows(page, "messages", "longlong");
  await enter(page, "text", "short");
  for (const size of ["320x568", "390x844", "820x1100", "1280x720"]) {
    const [width, height] = size.split("x").map(Number);
    await page.setViewportSize({ width, height });
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), size);
    assert.ok(await page.$eval("#write", (form) => form.getBoundingClientRect().bottom + scrollY <= innerHeight), size);
    assert.ok((await page.locator("#server").boundingBox()).width > 50, `the status has words at ${size}`);
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      assert.deepEqual(await page.evaluate(faint), [], `${size} ${colorScheme}`);
    }
  }
  assert.deepEqual(await page.evaluate(unlabelled), []);
});

/** Fields and buttons without a name. */
function unlabelled() {
  return [...document.querySelectorAll("input, button, a")]
    .filter((e) => !(e.labels?.length || e.getAttribute("aria-label") || e.textContent.trim()))
    .map((e) => e.outerHTML);
}

/** Texts that stand out less than WCAG AA asks for. */
function faint() {
  const channel = (v) => (v / 255 <= 0.04045 ? v / 255 / 12.92 : ((v / 255 + 0.055) / 1.055) ** 2.4);
  const rgba = (text) => text.match(/[\d.]+/g).map(Number);
  const light = ([r, g, b]) => 0.2126 * channel(r) + 0.7152 * channel(g) + 0.0722 * channel(b);
  const behind = (e) => {
    for (; e; e = e.parentElement) {
      const color = rgba(getComputedStyle(e).backgroundColor);
      if (color.length < 4 || color[3] > 0.99) return color;
    }
    return [255, 255, 255];
  };
  return [...document.querySelectorAll("body *")]
    .filter(
      (e) =>
        [...e.childNodes].some((n) => n.nodeType === 3 && n.textContent.trim()) &&
        e.checkVisibility() &&
        !e.closest("button:disabled, noscript"),
    )
    .map((e) => {
      const [x, y] = [light(rgba(getComputedStyle(e).color)), light(behind(e))];
      return [e.id || e.textContent.trim().slice(0, 30), (Math.max(x, y) + 0.05) / (Math.min(x, y) + 0.05)];
    })
    .filter(([, ratio]) => ratio < 4.5);
}

test("a node with logins: only an admitted visitor is invited to write", async (t) => {
  const page = await (await profile(t)).newPage();
  for (const anonymous of [false, true]) {
    const own = await startNode(await freePort(), "localhost", ["--config", loginConfig(t, { anonymous })]);
    t.after(() => own.stop());
    await page.goto(`http://localhost:${own.port}/`);
    await shows(page, "trouble", anonymous ? "You can still write" : "This demo cannot log in");
    assert.equal(await page.isEnabled("#send"), anonymous);
  }
});
