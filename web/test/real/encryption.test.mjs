// End-to-end encryption through a real node: in Node.js, with the Go command, and in three browsers.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { needsLinux } from "../../../internal/testbed/tier.mjs";
import { connect, fingerprint } from "../../dist/hyroute.js";
import { fileStore } from "../../dist/node-node.js";
import { root } from "../corpus.mjs";
import { browser } from "./chromium.mjs";
import { collect, module, sharedNode } from "./clients.mjs";
import { firefox } from "./firefox.mjs";
import { serve } from "./serve.mjs";
import { files } from "./stage.mjs";
import { webkit } from "./webkit.mjs";

const node = sharedNode(["--allow-unsigned", "--origins", "localhost:*,plain.test:*"]);
const marker = "marked plaintext";
const echo = (me) => me.on("message", (m) => m.wantsReply && m.reply([m.value, m.encrypted, m.fingerprint ?? null]));

/** A socket class that records what it sends, and passes what it receives through `change`. */
function recording(change = (text) => text) {
  return class Recording extends WebSocket {
    static sent = [];
    send(data) {
      Recording.sent.push(Buffer.from(data));
      super.send(data);
    }
    emit(name, data, binary) {
      return super.emit(name, name === "message" && !binary ? Buffer.from(change(String(data))) : data, binary);
    }
  };
}

const leaked = (...sockets) => sockets.some(({ sent }) => sent.some((data) => data.includes(marker)));
const lookups = ({ sent }) => sent.filter((data) => data.includes('"body":{"peer":')).length;

test("close tells the node even if a key is never made", async (t) => {
  const Socket = recording();
  // The pages' script, because only WebCrypto can stall.
  const me = await connect(node.url, { module, WebSocket: Socket });
  t.after(() => me.close());
  const other = await node.join(t);
  await Promise.all([me.ready, other.ready]);
  const stalled = new Promise((resolve) => {
    t.mock.method(crypto.subtle, "deriveBits", () => new Promise(() => resolve()));
  });
  const refused = assert.rejects(me.send(other.address, marker), { code: "closed" });
  await stalled;
  await me.close();
  await refused;
  assert.ok(Socket.sent.some((data) => data.includes('"type":"close"')));
});

test("each pair of modes encrypts, falls back or refuses", async (t) => {
  const modes = [undefined, "prefer", "require", "off"];
  for (const [ours, theirs] of modes.flatMap((mode) => modes.map((other) => [mode, other]))) {
    const sockets = [recording(), recording()];
    const sender = await node.join(t, { encryption: ours, WebSocket: sockets[0] });
    const receiver = await node.join(t, { encryption: theirs, WebSocket: sockets[1] });
    echo(receiver);
    const answer = sender.request(receiver.address, marker);
    const encrypted = ours !== "off" && theirs !== "off";
    if (!encrypted && [ours, theirs].some((mode) => !mode || mode === "require")) {
      await assert.rejects(answer, { code: "not-encrypted" });
      assert.ok(ours === "off" || !leaked(...sockets));
      continue;
    }
    const response = await answer;
    assert.deepEqual(response.value, [marker, encrypted, sender.fingerprint]);
    assert.deepEqual([response.encrypted, response.fingerprint], [encrypted, fingerprint(receiver.url)]);
    assert.equal(leaked(...sockets), !encrypted);
  }
});

test("a name needs no lookup of its prekey, and a bare ID one", async (t) => {
  for (const name of ["named", undefined]) {
    const sockets = [recording(), recording()];
    const receiver = await node.join(t, { name, WebSocket: sockets[1] });
    echo(receiver);
    const sender = await node.join(t, { WebSocket: sockets[0] });
    await sender.request(receiver.address, new Uint8Array(300_000));
    assert.deepEqual(sockets.map(lookups), [name ? 0 : 1, 0]);
  }
});

test("a node that withholds prekeys downgrades prefer, but not the default, require or a pin", async (t) => {
  const receiver = await node.join(t, { name: "withheld", encryption: "off" });
  echo(receiver);
  const pins = { withheld: receiver.fingerprint };
  const WebSocket = recording();
  for (const options of [{}, { encryption: "require" }, { encryption: "prefer", pins }]) {
    const me = await node.join(t, { ...options, WebSocket });
    await assert.rejects(me.send(receiver.address, marker), { code: "not-encrypted", maybe: false });
  }
  assert.ok(!leaked(WebSocket));
  const lenient = await node.join(t, { encryption: "prefer", WebSocket });
  assert.equal((await lenient.request(receiver.address, marker)).encrypted, false);
});

test("a node that says that a key's runtime has no sessions gets no plain JSON", async (t) => {
  const receiver = await node.join(t);
  const entry = { code: 200, value: { runtime: receiver.url, status: "live", sessions: 0 } };
  // It denies that the runtime is there, so that the registry is asked.
  const lie = (text) => {
    const json = JSON.parse(text);
    if (json.body?.peer === receiver.url) json.body = { code: 404, peer: receiver.url };
    else if (json.body?.value?.runtime === receiver.url) json.body = entry;
    return JSON.stringify(json);
  };
  const WebSocket = recording(lie);
  const me = await node.join(t, { WebSocket });
  await assert.rejects(me.send(receiver.address, marker, { deadline: 1000 }));
  await assert.rejects(me.send(receiver.address, marker, { deadline: 1000 }), { code: "not-encrypted" });
  assert.ok(!leaked(WebSocket));
});

test("by default, a client without a key still gets plain JSON at its runtime's URL", async (t) => {
  const url = "runtime://localhost/keyless";
  const [opened, got] = [collect(), collect(2)];
  const socket = new WebSocket(node.url);
  t.after(() => socket.close());
  socket.on("open", () => socket.send(JSON.stringify({ id: 1, type: "open", from: url, to: "mn:/session" })));
  socket.on("message", (data) => {
    const { type, body } = JSON.parse(data);
    if (type === "response") opened.add(body.code);
    else if (type === "event") got.add(body.value);
  });
  assert.deepEqual(await opened, [200]);
  assert.equal((await (await node.join(t)).send(url, "from JavaScript")).outcome, "taken");
  await promisify(execFile)(`${root}bin/hyroute`, ["send", url, "from Go", "--node", node.url]);
  assert.deepEqual(await got, ["from JavaScript", "from Go"]);
});

test("a pinned name is neither written to nor heard from when another runtime has it", async (t) => {
  const [owner, other] = [await node.join(t, { name: "pinned" }), await node.join(t)];
  echo(owner);
  const trusting = await node.join(t, { pins: { pinned: owner.fingerprint } });
  assert.equal((await trusting.request(owner.address, 1)).encrypted, true);
  const wary = await node.join(t, { pins: { pinned: other.url } });
  wary.on("message", () => assert.fail("delivered"));
  await assert.rejects(wary.send(owner.address, marker), { code: "pin-mismatch", maybe: false });
  await assert.rejects(owner.send(wary.address, 1), { code: "not-bound" });
});

test("require sends and accepts no plain JSON", async (t) => {
  const [warned, WebSocket] = [collect(), recording()];
  const me = await node.join(t, { encryption: "require", WebSocket, warning: ({ code }) => warned.add(code) });
  const other = await node.join(t);
  const changes = "comm://localhost/board/changes";
  await assert.rejects(me.send(changes, marker), { code: "not-encrypted" });
  assert.ok(!leaked(WebSocket));
  await me.register(changes, () => assert.fail("delivered")).ready;
  await other.send(changes, 1);
  assert.deepEqual(await warned, ["encryption"]);
});

test("a stored runtime resumes under new keys and new options", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "hyroute-encryption-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const peer = await node.join(t, { name: "stays", encryption: "prefer" });
  echo(peer);
  for (const encryption of ["prefer", "prefer", "off", "require"]) {
    const me = await node.join(t, { store: fileStore(directory), encryption });
    echo(me);
    const answers = [await peer.request(me.address, 1), await me.request(peer.address, 1)];
    for (const { encrypted } of answers) assert.equal(encrypted, encryption !== "off", encryption);
    await me.close();
  }
  const me = await node.join(t, { store: fileStore(directory), pins: { stays: "a".repeat(32) } });
  await assert.rejects(me.send(peer.address, 1), { code: "pin-mismatch" });
  await me.close();
});

test("the Go command and the node's services talk to a runtime that requires encryption", async (t) => {
  const me = await node.join(t, { name: "typescript", encryption: "require" });
  const received = collect(2);
  me.on("message", ({ value, encrypted }) => received.add([value, encrypted]));
  const flags = ["--node", node.url, "--encryption", "require", "--pin", `typescript=${me.fingerprint}`];
  await promisify(execFile)(process.env.HYROUTE ?? `${root}bin/hyroute`, ["send", ...flags, me.address, "from Go"]);
  await me.queue("encrypted").send("queued");
  await me.queue("encrypted").consume(({ value }) => received.add(value));
  assert.deepEqual(await received, [["from Go", true], "queued"]);
});

/** Each returns a blank page, and the host that it should load. */
const browsers = {
  Chromium: (t) => chromiumPage(t, "localhost"),
  "Chromium on an insecure origin": (t) => chromiumPage(t, "plain.test"),
  async Firefox(t) {
    const driver = firefox();
    t.after(() => driver.close());
    return [await driver.open("about:blank"), "localhost"];
  },
  async WebKitGTK(t) {
    const page = await webkit();
    t.after(() => page.close());
    return [page, "localhost"];
  },
};

async function chromiumPage(t, host) {
  const chromium = await browser(["--host-resolver-rules=MAP plain.test 127.0.0.1"]);
  t.after(() => chromium.close());
  return [await chromium.newPage(), host];
}

for (const [name, start] of Object.entries(browsers)) {
  const options = name === "WebKitGTK" ? needsLinux() : {};
  test(`${name} encrypts, also what it sends while it is unloaded`, options, async (t) => {
    const server = await serve(files());
    t.after(() => server.close());
    const [page, host] = await start(t);
    const peer = await node.join(t, { encryption: "require" });
    const last = collect();
    peer.on("message", (message) => (message.wantsReply ? message.reply(message.value) : last.add(message.value)));
    const room = await peer.join(`unloading-${peer.address.slice(-8)}`);
    const events = collect(2);
    room.on("message", ({ value }) => events.add(value));
    room.on("leave", ({ reason }) => events.add(reason));
    const url = server.url.replace("localhost", host);
    await page.goto(url);
    const visit = async ([nodeUrl, to, roomName]) => {
      let me, room;
      addEventListener("pagehide", ({ persisted }) => {
        me.send(to, persisted ? "cached" : "gone").catch(() => {});
        room.broadcast("last broadcast").catch(() => {});
      });
      me = await (await import("/hyroute.js")).connect(nodeUrl, { encryption: "require", direct: false });
      room = await me.join(roomName);
      const sizes = [0, 200, 16_384, 1_000_000];
      const sent = sizes.map((size) => new Uint8Array(size).map((_, i) => i % 251));
      const answers = await Promise.all(sent.map((bytes) => me.request(to, bytes)));
      return answers.map(({ value, encrypted }, i) => encrypted && value.join() === sent[i].join());
    };
    assert.deepEqual(await page.evaluate(visit, [node.url, peer.address, room.name]), [true, true, true, true]);
    // Firefox closes sockets before a navigation, and may end a closing tab's script anywhere.
    const unload = async () => {
      dispatchEvent(new PageTransitionEvent("pagehide"));
      for (let i = 0; i < 100; i++) await undefined;
      WebSocket.prototype.send = () => {};
    };
    await (name === "Firefox" ? page.evaluate(unload) : page.goto(`${url}?next`));
    const [fate] = await last;
    assert.deepEqual(await events, ["last broadcast", { gone: "left", cached: "lost" }[fate]]);
  });
}
