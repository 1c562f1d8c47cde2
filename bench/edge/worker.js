// Two objects that store each message in a row: one on a bare hibernating WebSocket, and one on hyroute.
import { DurableObject } from "cloudflare:workers";
import { request as ask, HyrouteObject, routeNodeRequest } from "hyroute/cloudflare";

let constructed = 0;

/** @type {WeakRef<WebAssembly.Memory>[]} The inspector does not count these. */
const memories = [];
WebAssembly.Instance = class extends WebAssembly.Instance {
  /** @param {WebAssembly.Module} module @param {WebAssembly.Imports} imports */
  constructor(module, imports) {
    super(module, imports);
    memories.push(new WeakRef(this.exports.memory));
  }
};

/** @param {DurableObjectState} ctx @returns {(value: string) => void} */
function openTable({ storage: { sql } }) {
  constructed++;
  sql.exec("CREATE TABLE IF NOT EXISTS messages (value TEXT)");
  return (value) => void sql.exec("INSERT INTO messages VALUES (?)", value);
}

export class Bare extends DurableObject {
  #store = openTable(this.ctx);

  fetch() {
    const { 0: theirs, 1: ours } = new WebSocketPair();
    this.ctx.acceptWebSocket(ours);
    return new Response(null, { status: 101, webSocket: theirs });
  }

  webSocketMessage(socket, value) {
    this.#store(value);
    socket.send("ok");
  }

  webSocketClose() {}
}

export class Routed extends HyrouteObject {
  options = { encryption: "off" };
  #store = openTable(this.ctx);

  onMessage({ value }) {
    this.#store(value);
  }
}

function status() {
  globalThis.gc();
  globalThis.gc();
  const wasm = memories.flatMap((memory) => memory.deref()?.buffer.byteLength ?? []);
  return Response.json({ constructed, wasm });
}

/** @param {Request} request */
async function handle(request, env) {
  if (request.headers.has("Upgrade")) return env.BARE.getByName(request.url).fetch(request);
  if (request.url.endsWith("/nothing")) return new Response();
  if (!request.url.endsWith("/call")) return status();
  const limits = { deadline: 120_000, timeout: 120_000 };
  return new Response((await ask(env.HYROUTE_URL, "hyperty://localhost/backend", "x", limits)).value);
}

export default { fetch: (request, env) => routeNodeRequest(request, env, env.ROUTED) ?? handle(request, env) };
