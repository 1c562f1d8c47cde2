// The Node.js backends, which answer each request with its own content. They take the same calls as the Go backend in
// roles.go, by the protocol of internal/testbed/remote.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Session } from "node:inspector/promises";
import { createRequire } from "node:module";
import { resolve as resolvePath } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

/**
 * @typedef {object} Target as in roles.go
 * @property {string} protocol
 * @property {string} address
 * @property {boolean} queue
 * @property {string} checkout
 * @property {string} store
 * @property {number} pending
 * @property {boolean} unawaited
 */

const absentPeers = 100;

/** @type {Record<string, (target: Target) => Promise<void>>} Each loads only its own library. */
const backends = {
  async socketio({ address }) {
    const { Server } = await import("socket.io");
    const http = createServer();
    new Server(http).on("connection", (socket) => socket.on("ask", (value, answer) => answer(value)));
    const [host, port] = address.split(":");
    await once(http.listen(Number(port), host), "listening");
  },

  async nats({ address, queue }) {
    globalThis.WebSocket ??= (await import("ws")).WebSocket;
    const { wsconnect } = await import("@nats-io/nats-core");
    const connection = await wsconnect({ servers: `ws://${address}` });
    connection.subscribe("backend", {
      queue: queue ? "backend" : undefined,
      callback: (_, message) => message.respond(message.string()),
    });
    await connection.flush();
  },

  async hyroute({ address, queue, checkout, store, pending, unawaited }) {
    const { resolve } = createRequire(resolvePath(checkout, "web/package.json"));
    const load = (entry) => import(pathToFileURL(resolve(entry)).href);
    const { connect } = await load("hyroute");
    const options = { domain: "localhost", name: "backend" };
    if (store) options.store = (await load("hyroute/node")).fileStore(store);
    const me = await connect(`ws://${address}/ws`, options);
    // The second is as the server in docs/socket-io.md.
    if (unawaited) me.on("message", (message) => void message.reply(message.value));
    else me.on("message", async (message) => message.reply(message.value), { concurrency: 64 });
    if (queue) await me.queue("backend").consume((message) => message.reply(message.value), { concurrency: 64 });
    await me.ready;
    for (let i = 0; i < pending; i++) {
      // A rejection ends the process, because the message would no longer be pending.
      void me.send(`hyperty://localhost/absent-${i % absentPeers}`, "x".repeat(200), { deadline: 3_600_000 });
    }
  },
};

const inspector = new Session();
let profilePath = "";

const calls = {
  /** @param {Target} target */
  serve: (target) => backends[target.protocol](target),

  /** @param {string} path */
  async startProfile(path) {
    profilePath = `${path}.cpuprofile`;
    inspector.connect();
    await inspector.post("Profiler.enable");
    await inspector.post("Profiler.start");
  },

  async endProfile() {
    const { profile } = await inspector.post("Profiler.stop");
    writeFileSync(profilePath, JSON.stringify(profile));
  },
};

for await (const line of createInterface(process.stdin)) {
  const { id, call, arguments: given } = JSON.parse(line);
  try {
    await calls[call](...(given ?? []));
    console.log(JSON.stringify({ id, result: null }));
  } catch (error) {
    console.log(JSON.stringify({ id, error: String(error) }));
  }
}
process.exit();
