// Subscribers of several builds are offline for a while, and then get all messages in order.
// Usage: node compat/outage.mjs URL SECONDS ROOT...
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "../web/node_modules/ws/wrapper.mjs";

const [url, seconds, ...roots] = process.argv.slice(2);
const numbers = [...Array(Number(seconds) + 1).keys()];
const got = new Map(roots.map((root) => [root, []]));
setTimeout(() => assert.fail(`timed out with ${JSON.stringify([...got])}`), (Number(seconds) + 120) * 1000);

const sockets = [];
let offline = false;
const proxy = createServer((socket) => {
  if (offline) {
    socket.destroy();
    return;
  }
  const { port, hostname } = new URL(url);
  sockets.push(socket);
  pipeline(socket, createConnection(port, hostname), socket, () => socket.destroy());
});
await once(proxy.listen(0, "127.0.0.1"), "listening");

async function open(root, address) {
  const { connect } = await import(`${root}/web/dist/hyroute.js`);
  const module = await WebAssembly.compile(readFileSync(`${root}/web/dist/hyroute.wasm`));
  return connect(address, { module, WebSocket, direct: false });
}

const complete = [];
for (const [root, values] of got) {
  const me = await open(root, `ws://127.0.0.1:${proxy.address().port}/ws`);
  const events = new EventTarget();
  complete.push(once(events, "last"));
  me.on("warning", ({ code }) => assert.notEqual(code, "missed", root));
  await me.topic("news").subscribe(({ value, redelivered }) => {
    if (!redelivered || !values.includes(value)) values.push(value);
    if (value === numbers.at(-1)) events.dispatchEvent(new Event("last"));
  });
}

const news = (await open(roots.at(-1), url)).topic("news");
offline = true;
for (const socket of sockets) socket.destroy();
// A timer ends the outage, so that slow publishing does not make it longer than the promised time.
setTimeout(() => {
  offline = false;
}, numbers.length * 1000);
for (const number of numbers) await Promise.all([news.publish(number), sleep(1000)]);
await Promise.all(complete);
for (const [root, values] of got) assert.deepEqual(values, numbers, root);
process.exit(0);
