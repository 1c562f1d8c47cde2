// examples/chat with its own routes and node.yaml, under React's StrictMode. SCREENSHOTS=FOLDER saves pictures.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { freeAddress, Node } from "../../../internal/testbed/launcher.mjs";
import { root } from "../corpus.mjs";
import { browser } from "./chromium.mjs";
import { firefox } from "./firefox.mjs";
import { poll } from "./poll.mjs";
import { files } from "./stage.mjs";

const example = (path) => join(root, "examples/chat", path);
const [secret, address, data] = [randomUUID(), await freeAddress(), mkdtempSync(join(tmpdir(), "hyroute-chat-"))];
const flags = ["--no-web", "--api", "--listen", address, "--data", data, "--config", example("node.yaml")];
const node = new Node(flags, { env: { ...process.env, JWT_SECRET: secret } });
const [chromium, server] = await Promise.all([browser(), serveExample(), node.start()]);
const origin = `http://localhost:${server.address().port}`;
after(async () => {
  await Promise.all([chromium.close(), node.kill()]);
  server.close().closeAllConnections();
  rmSync(data, { recursive: true });
});

async function bundle(entry, options) {
  const { outputFiles } = await build({
    entryPoints: [example(entry)],
    alias: { hyroute: join(root, "web/dist/hyroute.js"), "hyroute/react": join(root, "web/dist/react.js") },
    nodePaths: [join(root, "web/node_modules")],
    bundle: true,
    format: "esm",
    write: false,
    ...options,
  });
  return outputFiles[0].text;
}

async function serveExample() {
  const define = { "import.meta.env.VITE_NODE": JSON.stringify(address) };
  // The example's own node_modules may have another copy of React.
  const react = {
    name: "react",
    setup: (build) =>
      build.onResolve({ filter: /^react/ }, ({ path }) => ({ path: fileURLToPath(import.meta.resolve(path)) })),
  };
  const [page, backend] = await Promise.all([
    bundle("src/main.tsx", { define, plugins: [react], drop: ["console"] }),
    bundle("routes.js"),
  ]);
  const { createRoutes } = await import(`data:text/javascript;base64,${Buffer.from(backend).toString("base64")}`);
  const routes = createRoutes(secret, `http://${address}`);
  const served = files({
    "/": { type: "text/html", body: readFileSync(example("index.html"), "utf8").replace("/src/main.tsx", "/main.js") },
    "/main.js": { type: "text/javascript", body: page },
    "/src/style.css": { type: "text/css", body: readFileSync(example("src/style.css")) },
  });
  const server = createServer((request, response) => {
    const { pathname } = new URL(request.url, "http://localhost");
    if (routes[pathname]) return routes[pathname](request, response);
    const { type = "text/plain", body } = served[pathname] ?? {};
    response.writeHead(body ? 200 : 404, { "content-type": type }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

/** A tab of either browser. Firefox's driver can only evaluate. */
class Tab {
  constructor(page, url) {
    Object.assign(this, { page, url });
  }

  static async logIn(open, name, channel) {
    const url = `${origin}/?channel=${channel}`;
    const tab = new Tab(await open(url), url);
    await tab.submit("[name=user]", name);
    await tab.shows("[role=status]", ["Connected"]);
    return tab;
  }

  texts(selector) {
    return this.page.evaluate(
      (selector) => [...document.querySelectorAll(selector)].map((e) => e.textContent.trim()),
      selector,
    );
  }

  async shows(selector, expected) {
    const matches = async ([selector, expected]) =>
      JSON.stringify([...document.querySelectorAll(selector)].map((e) => e.textContent.trim())) ===
      JSON.stringify(expected);
    await poll(this.page, matches, [selector, expected]).catch(async (error) => {
      assert.deepEqual(await this.texts(selector), expected, await this.texts("#app"));
      throw error;
    });
  }

  showsLines(...lines) {
    return this.shows("ol p:not(.author), .pending", lines);
  }

  submit(selector, text) {
    const submit = async ([selector, text]) => {
      const input = document.querySelector(selector);
      if (!input || input.form.querySelector("button").disabled) return false;
      Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, "value").set.call(input, text);
      input.dispatchEvent(new Event("input", { bubbles: true }));
      await null; // React renders
      input.form.querySelector("button").click();
      return true;
    };
    return poll(this.page, submit, [selector, text]);
  }

  say(text) {
    return this.submit(".composer input", text);
  }

  /** Presses a button, of the line with a text if one is given. Resolves with the questions that the page asks. */
  press(name, { line, answer = true } = {}) {
    const press = async ([name, line, answer]) => {
      const asked = [];
      globalThis.confirm = (question) => asked.push(question) && answer;
      const within = line
        ? [...document.querySelectorAll(".text")].find((e) => e.textContent === line)?.closest("li")
        : document;
      const button = [...(within?.querySelectorAll("button") ?? [])].find((e) => e.textContent.includes(name));
      button?.click();
      return button && asked;
    };
    return poll(this.page, press, [name, line ?? null, answer]);
  }

  reload() {
    return this.page.reload?.() ?? this.page.goto(this.url);
  }
}

/** Returns a function that opens a tab in one new profile. */
async function inChromium(t, options) {
  const context = await chromium.newContext({ viewport: { width: 900, height: 560 }, ...options });
  const faults = [];
  context.on("weberror", (error) => faults.push(String(error.error())));
  t.after(() => context.close().then(() => assert.deepEqual(faults, [])));
  return async (url) => {
    const page = await context.newPage();
    await page.goto(url);
    return page;
  };
}

function inFirefox(t) {
  const fox = firefox();
  t.after(() => fox.close());
  return fox.open;
}

for (const [name, launch] of Object.entries({ Chromium: inChromium, Firefox: inFirefox })) {
  test(`pending lines in ${name}`, async (t) => {
    const open = await launch(t);
    let alice = await Tab.logIn(open, "Alice", name);
    const unsent = ["hello (editing an earlier line…)", "one (sending…)"];

    await t.test("are marked, and logging out asks first", async () => {
      for (const text of ["helo", "doomed"]) await alice.say(text);
      await alice.showsLines("helo", "doomed");
      await node.kill();
      await alice.press("Edit", { line: "helo" });
      await alice.submit("[name=text]", "hello");
      await alice.press("Delete", { line: "doomed" });
      await alice.say("one");
      await alice.showsLines("hello (editing…)", "doomed (deleting…)", "one (sending…)");
      assert.match((await alice.press("Log out", { answer: false }))[0], /not been sent/);
    });

    await t.test("outlast offline reloads, after which the user can write more", async () => {
      await alice.reload();
      await alice.showsLines(...unsent, "(deleting an earlier line…)");
      await alice.say("two");
      await alice.reload();
      await alice.showsLines(...unsent, "two (sending…)", "(deleting an earlier line…)");
    });

    await t.test("wait for their user", async () => {
      await alice.page.close();
      await node.start();
      const zoe = await Tab.logIn(open, "Zoe", name);
      await zoe.say("mine");
      await zoe.showsLines("helo", "doomed", "mine");
      alice = await Tab.logIn(open, "Alice", name);
      for (const tab of [alice, zoe]) await tab.showsLines("hello (edited)", "mine", "one", "two");
      await zoe.shows(".author button", ["Alice", "Zoe", "Alice"]);
      assert.deepEqual(await zoe.press("Log out"), []);
      await zoe.page.close();
    });

    await t.test("are stored once if the node dies with them, and the page loads twice", async () => {
      node.child.kill("SIGSTOP");
      await alice.say("three");
      await alice.page.goto(`${origin}/src/style.css`);
      await node.kill();
      await node.start();
      await alice.page.goto(alice.url);
      await alice.say("four");
      await alice.reload();
      await alice.showsLines("hello (edited)", "mine", "one", "two", "three", "four");
      await alice.shows("[role=alert]", []);
    });

    await t.test("stay in order if the node dies with one, and an offline page adds another", async () => {
      node.child.kill("SIGSTOP");
      await alice.say("five");
      await alice.page.goto(`${origin}/src/style.css`);
      await node.kill();
      await alice.page.goto(alice.url);
      await alice.say("six");
      await alice.page.goto(`${origin}/src/style.css`);
      await node.start();
      await alice.page.goto(alice.url);
      await alice.showsLines("hello (edited)", "mine", "one", "two", "three", "four", "five", "six");
    });
  });
}

test("sending scrolls to the new line", async (t) => {
  const ann = await Tab.logIn(await inChromium(t), "Ann", "long");
  const lines = Array.from({ length: 25 }, (_, i) => `line ${i}`);
  for (const line of lines) await ann.say(line);
  await ann.showsLines(...lines);
  await ann.page.getByRole("log").evaluate(async (box) => {
    box.scrollTo(0, 0);
    await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
  });
  const below = () => ann.page.getByRole("log").evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight);
  assert.ok((await below()) > 100);
  await ann.say("last");
  await ann.showsLines(...lines, "last");
  assert.ok((await below()) < 2);
});

test("people", async (t) => {
  const phone = { viewport: { width: 390, height: 700 }, isMobile: true, hasTouch: true };
  const [desk, mobile] = await Promise.all([inChromium(t), inChromium(t, phone)]);
  const [mod, bo] = await Promise.all([Tab.logIn(desk, "Mod", "people"), Tab.logIn(mobile, "Bo.B", "people")]);
  async function screenshots(name) {
    for (const [size, { page }] of Object.entries(process.env.SCREENSHOTS ? { desktop: mod, phone: bo } : {}))
      await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}-${size}.png`) });
  }

  await t.test("have verified names and roles", async () => {
    await mod.say("Welcome. Please keep the build logs out of this channel.");
    await bo.shows(".author .badge", ["moderator"]);
    await bo.shows("[aria-label=Online] :is(.name, .badge)", ["Bo.B", "Mod", "moderator"]);
  });

  await t.test("send direct messages, also to a user who is away", async () => {
    await bo.say("Will do.");
    await bo.press("Mod");
    await bo.say("May I ask something?");
    await mod.shows("[aria-label='Direct messages'] :is(.name, .unread)", ["Bo.B", "new"]);
    await screenshots("channel");
    await bo.page.goto(`${origin}/src/style.css`);
    await mod.press("Bo.B");
    await mod.say("Go ahead.");
    await mod.showsLines("May I ask something?", "Go ahead.");
    await bo.page.goto(bo.url);
    await bo.shows(".unread", ["new"]);
    await bo.press("Mod");
    await bo.showsLines("May I ask something?", "Go ahead.");
  });

  await t.test("send a direct message that was written before an offline reload", async () => {
    await node.kill();
    await bo.say("Is it released?");
    await bo.reload();
    await bo.shows("[role=status]", ["Connecting…"]);
    await node.start();
    await mod.showsLines("May I ask something?", "Go ahead.", "Is it released?");
    await bo.shows("[role=status]", ["Connected"]);
  });

  await t.test("are muted and unmuted on the same connection", async () => {
    let sockets = 0;
    bo.page.on("websocket", () => sockets++);
    await mod.press("Mute");
    await bo.shows(".note", ["A moderator has muted you."]);
    assert.ok(await bo.page.getByRole("button", { name: "Send" }).isDisabled());
    await mod.shows("nav button", ["Back to # people", "Unmute"]);
    await screenshots("muted");
    await mod.press("Unmute");
    await bo.say("Thanks.");
    await mod.press("Back");
    await mod.shows("li:last-child .text", ["Thanks."]);
    assert.equal(sockets, 0);
    const token = await (await fetch(`${origin}/token?name=Bo`)).text();
    const headers = { authorization: `Bearer ${token}` };
    assert.equal((await fetch(`${origin}/mute?user=mod&muted=true`, { method: "POST", headers })).status, 403);
  });
});
