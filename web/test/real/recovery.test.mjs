// Passing and lasting errors, closing, and the page lifecycle, against a real node and in Chromium.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser } from "./chromium.mjs";
import { collect, open, sharedNode } from "./clients.mjs";
import { freePort, startNode } from "./message-node.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";

const node = sharedNode();
let chromium;
before(async () => {
  chromium = await browser([], ["--disable-back-forward-cache"]);
});
after(() => chromium.close());

/** A page whose server has these files. */
async function pageWith(t, served = files()) {
  const server = await serve(served);
  const context = await chromium.newContext();
  t.after(() => context.close().finally(server.close));
  const page = await context.newPage();
  await page.goto(server.url);
  return page;
}

/** The next `count` events of a room, as text. */
function next(room, count) {
  const events = collect(count);
  const names = ["join", "leave", "message", "gap"];
  const stops = names.map((name) => room.on(name, (event) => events.add(event.value ?? event.reason ?? name)));
  return events.finally(() => stops.map((stop) => stop()));
}

for (const keep of [false, true]) {
  test(`a member leaves when its page is cached, and returns with it${keep ? ", with keep" : ""}`, async (t) => {
    const room = await (await node.join(t)).join(t.name);
    const page = await pageWith(t);
    const joined = next(room, 2);
    await page.evaluate(
      async ([url, name, keep]) => {
        const me = await (await import("/hyroute.js")).connect(url, { keep, direct: false });
        globalThis.room = await me.join(name, { state: "page", directLimit: 16 });
        globalThis.gap = new Promise((resolve) => room.on("gap", () => resolve(true)));
        await room.broadcast("before");
        await room.settled();
      },
      [node.url, t.name, keep],
    );
    assert.deepEqual(await joined, ["join", "before"]);
    const [{ id }] = room.others;
    for (const round of ["first", "second"]) {
      const left = next(room, 1);
      await page.goto("about:blank");
      assert.deepEqual(await left, ["left"]);
      const returned = next(room, 2);
      await page.goBack({ waitUntil: "commit" });
      assert.equal(await page.evaluate(() => globalThis.gap), true, "the page lived on, and heard of the gap");
      await page.evaluate((text) => room.broadcast(text).then(() => room.settled()), round);
      assert.deepEqual(await returned, ["join", round]);
      assert.deepEqual([room.others[0].id, room.others[0].state], [id, "page"]);
    }
  });
}

test("connect survives a failed download, and nothing is downloaded after it", async (t) => {
  const page = await pageWith(t);
  const requests = [];
  await page.route("**/*", (route) => {
    const count = requests.push(route.request().url().split("/").pop());
    if (count === 2) return route.abort();
    return count === 3 ? route.fulfill({ status: 503 }) : route.continue();
  });
  await page.evaluate(async (url) => {
    globalThis.me = await (await import("/hyroute.js")).connect(url, { keep: true, trace: () => {} });
  }, node.url);
  assert.deepEqual(requests.splice(0), ["hyroute.js", "hyroute.wasm", "hyroute.wasm", "hyroute.wasm"]);
  const result = await page.evaluate(async () => {
    const room = await me.join("downloads", { secret: "a secret of sixteen bytes" });
    await (await room.openLog()).append(1n);
    const received = Promise.withResolvers();
    await me.queue("downloads").send(new Set([1]));
    await me.queue("downloads").consume(({ value }) => received.resolve([...value]));
    me.on("stream", (stream) => stream.accept().pipeTo(new WritableStream()));
    await me.sendStream(me.address, new Blob(["file"]));
    await me.setPolicy();
    await me.stats();
    return [room.status, await received.promise, (await me.explain(me.address)).by];
  });
  assert.deepEqual([result, requests], [["joined", [1], "local"], []]);
});

test("a later connect uses the module of the first, unless it names its own", async (t) => {
  const page = await pageWith(t);
  const requests = [];
  await page.route("**/*.wasm*", (route) => {
    requests.push(route.request().url().split("/").pop());
    return route.continue();
  });
  const answer = await page.evaluate(async (url) => {
    const { connect } = await import("/hyroute.js");
    const first = await connect(url, { direct: false });
    await first.close();
    const second = await connect(url, { direct: false });
    const third = await connect(url, { direct: false, module: "/hyroute.wasm?own" });
    second.on("message", (message) => message.reply(message.value + 1));
    return (await third.request(second.address, 1)).value;
  }, node.url);
  assert.deepEqual([answer, requests], [2, ["hyroute.wasm", "hyroute.wasm?own"]]);
});

test("the fallback ciphers come before connect resolves, or it rejects with `module`", async (t) => {
  const other = await node.join(t);
  other.on("message", (message) => message.reply(message.encrypted));
  const served = files();
  const script = served["/fallback-ciphers.js"];
  const start = async () => {
    const page = await pageWith(t, served);
    const result = await page.evaluate((url) => {
      const { generateKey } = SubtleCrypto.prototype;
      SubtleCrypto.prototype.generateKey = function (algorithm, ...rest) {
        return generateKey.call(this, (algorithm.name ?? algorithm) === "X25519" ? "unknown" : algorithm, ...rest);
      };
      return import("/hyroute.js")
        .then(async ({ connect }) => {
          globalThis.me = await connect(url);
        })
        .catch(String);
    }, node.url);
    return [page, result];
  };
  delete served["/fallback-ciphers.js"];
  assert.match((await start())[1], /cannot load fallback-ciphers\.js/);
  served["/fallback-ciphers.js"] = script;
  const [page] = await start();
  await page.route("**/*", (route) => route.abort());
  assert.equal(await page.evaluate(async (to) => (await me.request(to, 1)).value, other.address), true);
});

test("a state of any depth is taken or refused at once, and the member stays", async (t) => {
  const me = await node.join(t);
  const room = await me.join(t.name, { state: "flat" });
  for (const depth of [10, 100, 127, 128, 150, 990, 1500, 2040]) {
    const state = JSON.parse(`${"[".repeat(depth)}${"]".repeat(depth)}`);
    const before = room.self.state;
    const taken = await room.setState(state).then(
      () => true,
      (error) => assert.match(error.message, /deep|nest/, `depth ${depth}`),
    );
    assert.equal(room.status, "joined");
    const other = await me.join(t.name);
    for (const member of [room.self, other.others[0]])
      assert.equal(JSON.stringify(member.state), JSON.stringify(taken ? state : before));
    await other.leave();
    const joined = await me.join(t.name, { state }).then(
      (deep) => deep.leave().then(() => true),
      (error) => assert.match(error.message, /deep|nest/),
    );
    assert.equal(joined, taken);
  }
});

for (const ending of ["leave", "close"]) {
  test(`${ending} delivers the messages and the state that were not awaited`, async (t) => {
    const warnings = [];
    const stayer = await (await node.join(t)).join(t.name);
    const me = await node.join(t, { warning: (warning) => warnings.push(warning) });
    const room = await me.join(t.name);
    const sizes = [];
    stayer.on("message", ({ value }) => sizes.push(value.size ?? value.length));
    const left = new Promise((resolve) => stayer.on("leave", resolve));
    for (let i = 0; i < 6; i++) room.broadcast(new Uint8Array(1_000_000));
    room.broadcast(new Set([1]));
    for (const state of ["first", "last"]) room.setState(state);
    await (ending === "leave" ? room.leave() : me.close());
    const { state, reason } = await left;
    assert.deepEqual([sizes, state, reason, warnings], [[...Array(6).fill(1_000_000), 1], "last", "left", []]);
  });
}

test("close delivers the queue sends that are under way", async (t) => {
  const me = await node.join(t);
  const queue = me.queue("closing");
  await queue.send(0);
  const sends = [1, 2, 3].map((n) => queue.send(n));
  await queue.address();
  await Promise.all([...sends, me.close()]);
  const values = [];
  for await (const { value } of (await node.join(t)).queue("closing").browse()) values.push(value);
  assert.deepEqual(values, [0, 1, 2, 3]);
});

test("close without a node says what was not delivered", async (t) => {
  const own = await startNode(await freePort());
  t.after(() => own.stop());
  const warnings = [];
  const me = await open(t, own.url, { warning: ({ code, text }) => code === "undelivered" && warnings.push(text) });
  const [room] = [await me.join("r"), await (await open(t, own.url)).join("r")];
  await own.stop();
  for (const text of ["one", "two"]) await room.broadcast(text);
  const saved = assert.rejects(room.setState("new"), { code: "closed" });
  await Promise.all([me.close(), saved]);
  assert.deepEqual(warnings, ['room "r": left before its last 2 message(s) and its state reached all members']);
});

test("after a name is refused, messages to it reach its owner", async (t) => {
  const owner = await node.join(t, { name: "owned" });
  owner.on("message", (message) => message.reply("owner"));
  const other = await node.join(t);
  const endpoint = other.register("owned", (message) => message.reply("sender"));
  await assert.rejects(endpoint.ready, { code: "name-taken" });
  assert.equal((await other.request(owner.address, "who?")).value, "owner");
});
