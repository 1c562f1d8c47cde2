// Several node URLs, and the watchdog for a node of a cluster, against scripted WebSocket servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { NodeStub } from "../../src/transport/node-stub.ts";
import { nodeUrls } from "../../src/transport/url.ts";

const domain = "a.example";

/** Starts a server and returns its URL. */
async function serve(t, onSocket) {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 }).on("connection", onSocket);
  await once(server, "listening");
  t.after(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });
  return `ws://127.0.0.1:${server.address().port}/ws`;
}

test("URL lists are arrays or joined by commas", () => {
  assert.equal(nodeUrls(["a:1", new URL("https://b")]).join(" "), "ws://a:1/ws wss://b/ws");
  assert.equal(nodeUrls("ws://a/ws?x=1%2C2, http://b").join(" "), "ws://a/ws?x=1%2C2 ws://b/ws");
  assert.equal(nodeUrls("a.org, c:3/,:4").join(" "), "wss://a.org/ws ws://c:3/ws ws://localhost:4/ws");
  for (const one of ["ws://a/x,y/ws", "ws://a/ws?x=1,2", "ws://user:p,q@a/ws"]) {
    assert.equal(nodeUrls([one]).join(" "), one);
    assert.throws(() => nodeUrls(one), { code: "bad-option" });
  }
  for (const bad of [[], ["a:1", undefined], "a:1,", "ws://a,b:2"]) {
    assert.throws(() => nodeUrls(bad), { code: "bad-option" });
  }
});

test("one attempt passes a broken and a paused node, and a node that falls silent is given up", async (t) => {
  const intervals = t.mock.method(globalThis, "setInterval", () => ({}));
  const pass = (ms) => {
    const [tick, period] = intervals.mock.calls.at(-1).arguments;
    for (let i = 0; i < ms / period; i++) tick();
  };
  const opens = [];
  const urls = [
    await serve(t, (socket) => socket.terminate()),
    await serve(t, () => opens.length || pass(1000)),
    await serve(t, (socket) => {
      const body = { nonce: "n".repeat(22), domain, protocol: 2, silence: 2500 };
      socket.send(JSON.stringify({ id: 0, type: "handshake", from: "mn:/session", to: "mn:/client", body }));
      socket.once("message", (text) => {
        const { type, body } = JSON.parse(text);
        if (type === "open") opens.push(body.heartbeat); // a spare socket only asks about the first
      });
    }),
  ];
  const identity = { key: "key", signOpen: async () => "signature" };
  const privacy = { mode: "off" };
  let stub;
  const error = await new Promise((accepted) => {
    const opening = Promise.resolve({ domain, runtime: `runtime://${domain}/a`, identity, privacy });
    stub = new NodeStub({ url: urls.join(" "), WebSocket, opening, accepted, push: () => {}, warn: assert.fail });
    stub.connect();
  });
  await stub.close();
  assert.deepEqual(opens, [true]);
  assert.ok(error.message.startsWith(`the connection to ${urls[2]} failed (the node sent nothing for`), error.message);
});

test("a node without the protocol number is refused until it is upgraded, with the upgrade step", async (t) => {
  const url = await serve(t, (socket) => {
    const body = { nonce: "n".repeat(22), domain, recheck: true };
    socket.send(JSON.stringify({ id: 0, type: "handshake", from: "mn:/session", to: "mn:/client", body }));
    socket.on("message", () => assert.fail("the client has logged in"));
  });
  const events = [];
  const error = await new Promise((accepted) => {
    const push = (make) => events.push(make(1));
    new NodeStub({ url, WebSocket, opening: new Promise(() => {}), accepted, push, warn: () => {} }).connect();
  });
  assert.equal(error.code, "no-message-node");
  assert.match(error.message, /is older than this client.*upgrade the node first/);
  assert.equal(events.at(-1).status, "disconnected");
});
