// Node.js behind proxies and captive portals.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect as connectTcp, createServer as createTcpServer } from "node:net";
import { test } from "node:test";
import { connect } from "../../dist/hyroute-node.js";
import { freePort, startNode } from "./message-node.mjs";

/** @returns {Promise<import("node:http").Server & { host: string }>} */
async function listen(t, handler) {
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return Object.assign(server, { host: `127.0.0.1:${server.address().port}` });
}

/** Replaces the proxy variables for the rest of the test. */
function setProxyVariables(t, values) {
  const before = { ...process.env };
  for (const name of Object.keys(before)) if (/^(https?|no)_proxy$/i.test(name)) delete process.env[name];
  Object.assign(process.env, values);
  t.after(() => {
    for (const name of Object.keys(values)) delete process.env[name];
    Object.assign(process.env, before);
  });
}

/** @returns {Promise<string>} the message of the error that `ready` rejects with */
async function failure(url) {
  const me = await connect(url, { readyTimeout: 1 });
  const error = await me.ready.then(assert.fail, (error) => error);
  await me.close();
  assert.equal(error.code, "no-message-node");
  return error.message;
}

test("an answer that is no upgrade is explained as in Go", async (t) => {
  setProxyVariables(t, {});
  const table = new URL("../../../stubs/testdata/upgrade-hints.json", import.meta.url);
  for (const { status, type = "", location = "", says } of JSON.parse(readFileSync(table, "utf8"))) {
    const server = await listen(t, (_, response) => {
      response.writeHead(status, { "Content-Type": type, Location: location }).end("<p>Welcome");
    });
    const message = await failure(`ws://${server.host}/ws`);
    assert.ok(message.includes(says) && !message.includes("secret"), message);
  }
});

test("messages go through the tunnel of HTTP_PROXY, with its login", async (t) => {
  const node = await startNode(await freePort(), "node.test", ["--anonymous"]);
  t.after(node.stop);
  const proxy = await listen(t);
  proxy.on("connect", ({ url, headers }, client) => {
    if (headers["proxy-authorization"] !== `Basic ${btoa("al:p@ss")}`) return client.end("HTTP/1.1 407 No\r\n\r\n");
    assert.equal(url, "node.test:80");
    const server = connectTcp(node.port, "127.0.0.1", () => client.write("HTTP/1.1 200 OK\r\n\r\n"));
    client.pipe(server).pipe(client);
    for (const socket of [client, server]) socket.on("error", () => socket.destroy());
  });

  setProxyVariables(t, { HTTP_PROXY: `http://al:wrong@${proxy.host}` });
  const message = await failure("ws://node.test/ws");
  assert.match(message, /407.*proxy wants a login.*through the proxy 127\.0\.0\.1/);
  assert.doesNotMatch(message, /wrong/);

  process.env.HTTP_PROXY = `http://al:p%40ss@${proxy.host}`;
  const [alice, bob] = await Promise.all([connect("ws://node.test/ws"), connect(node.url, { domain: "node.test" })]);
  bob.on("message", (request) => request.reply(request.value + 1));
  await bob.ready;
  assert.equal((await alice.request(bob.address, 1)).value, 2);
  await Promise.all([alice.close(), bob.close()]);
});

/** A SOCKS5 proxy for the login al:p@ss, which connects to `port` whatever it is asked for. */
async function socksProxy(t, port) {
  const asked = [];
  const server = createTcpServer(async (client) => {
    client.on("error", () => {});
    const exchange = (...answer) => {
      client.write(Buffer.from(answer));
      return once(client, "data");
    };
    await once(client, "data");
    const [login] = await exchange(5, 2);
    if (`${login}` !== "\x01\x02al\x04p@ss") return client.end(Buffer.of(1, 1));
    const [request] = await exchange(1, 0);
    asked.push(`${request.subarray(5, -2)}:${request.readUInt16BE(request.length - 2)}`);
    client.write(Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0));
    const upstream = connectTcp(port, "127.0.0.1").on("error", () => client.destroy());
    client.pipe(upstream).pipe(client);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return { host: `127.0.0.1:${server.address().port}`, asked };
}

test("messages go through a SOCKS proxy, which resolves the name", async (t) => {
  const node = await startNode(await freePort(), "node.test", ["--anonymous"]);
  t.after(node.stop);
  const proxy = await socksProxy(t, node.port);
  setProxyVariables(t, { HTTP_PROXY: `socks5://al:wrong@${proxy.host}` });
  const message = await failure("ws://node.test/ws");
  assert.match(message, /Authentication failed.*through the proxy 127\.0\.0\.1/);
  assert.doesNotMatch(message, /wrong/);

  for (const scheme of ["socks5", "socks5h"]) {
    process.env.HTTP_PROXY = `${scheme}://al:p%40ss@${proxy.host}`;
    const [alice, bob] = await Promise.all([connect("ws://node.test/ws"), connect(node.url, { domain: "node.test" })]);
    bob.on("message", (request) => request.reply(request.value + 1));
    await bob.ready;
    assert.equal((await alice.request(bob.address, 1)).value, 2);
    await Promise.all([alice.close(), bob.close()]);
  }
  assert.deepEqual(new Set(proxy.asked), new Set(["node.test:80"]));
});

test("wss: speaks TLS with the node's name through a SOCKS proxy", async (t) => {
  const hellos = [];
  const server = createTcpServer((socket) => {
    socket.once("data", (hello) => {
      hellos.push(hello);
      socket.destroy();
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const proxy = await socksProxy(t, server.address().port);
  setProxyVariables(t, { HTTPS_PROXY: `socks5://al:p%40ss@${proxy.host}` });
  assert.match(await failure("wss://node.test/ws"), /through the proxy/);
  const tlsHandshake = 22;
  assert.deepEqual(
    [proxy.asked[0], hellos[0][0], hellos[0].includes("node.test")],
    ["node.test:443", tlsHandshake, true],
  );
});

test("closing a runtime drops its connection to a silent SOCKS proxy", async (t) => {
  const server = createTcpServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  setProxyVariables(t, { HTTPS_PROXY: `socks5://127.0.0.1:${server.address().port}` });
  const cancel = new AbortController();
  const connecting = connect("wss://node.test/ws", { signal: cancel.signal });
  const [socket] = await once(server, "connection");
  const closed = new Promise((resolve) =>
    socket
      .resume()
      .on("error", () => {})
      .on("close", resolve),
  );
  cancel.abort();
  await connecting.then(
    (me) => me.close(),
    (error) => assert.equal(error.code, "aborted"),
  );
  await closed;
});

test("closing a runtime drops its connection to a silent proxy", async (t) => {
  const proxy = await listen(t);
  setProxyVariables(t, { HTTPS_PROXY: proxy.host });
  const cancel = new AbortController();
  const connecting = connect("wss://node.test/ws", { signal: cancel.signal });
  const [, socket] = await once(proxy, "connect");
  cancel.abort();
  await connecting.then(
    (me) => me.close(),
    (error) => assert.equal(error.code, "aborted"),
  );
  await once(socket.resume(), "end");
  socket.destroy();
});
