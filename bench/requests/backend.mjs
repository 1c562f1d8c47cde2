// The Node.js backends, which answer each request with its own content. They take the same calls as the Go backend in
// roles.go, by the protocol of internal/testbed/remote.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Session } from "node:inspector/promises";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

/** @type {Record<string, (address: string, queue: boolean) => Promise<void>>} Each loads only its own library. */
const backends = {
  async socketio(address) {
    const { Server } = await import("socket.io");
    const http = createServer();
    new Server(http).on("connection", (socket) => socket.on("ask", (value, answer) => answer(value)));
    const [host, port] = address.split(":");
    await once(http.listen(Number(port), host), "listening");
  },

  async nats(address, queue) {
    globalThis.WebSocket ??= (await import("ws")).WebSocket;
    const { wsconnect } = await import("@nats-io/nats-core");
    const connection = await wsconnect({ servers: `ws://${address}` });
    connection.subscribe("backend", {
      queue: queue ? "backend" : undefined,
      callback: (_, message) => message.respond(message.string()),
    });
    await connection.flush();
  },

  async hyroute(address, queue) {
    const entry = createRequire(new URL("../../web/package.json", import.meta.url)).resolve("hyroute");
    const { connect } = await import(pathToFileURL(entry).href);
    const me = await connect(`ws://${address}/ws`, { domain: "localhost", name: "backend" });
    // As the server in docs/socket-io.md.
    me.on("message", async (message) => message.reply(message.value), { concurrency: 64 });
    if (queue) await me.queue("backend").consume((message) => message.reply(message.value), { concurrency: 64 });
    await me.ready;
  },
};

const inspector = new Session();
let profilePath = "";

const calls = {
  /** @param {{ protocol: string, address: string, queue: boolean }} target */
  serve: ({ protocol, address, queue }) => backends[protocol](address, queue),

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
