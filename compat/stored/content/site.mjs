// A running node or cluster, as the parts of its content see it.
import { createHmac } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { collect } from "../pair.mjs";

const jwtSecret = "a secret that only these tests use";
const all = { send: true, consume: true, browse: true, createAddress: true, manage: true };
const rights = ["#", "$users.*", "$SYS.events.#"].map((pattern) => ({ pattern, ...all }));
const unixTime = () => Math.floor(Date.now() / 1000);

export const listenerFlags = ["stomp", "mqtt", "metrics"].flatMap((name) => [`--${name}`, "127.0.0.1:0"]);
export const littleMemory = { limits: { memory: "4MiB" } };

/** The configuration under which a release's content is written and read. @param {import("../build.mjs").Version} version */
export function configOf(version) {
  return {
    auth: { jwt: { secret: jwtSecret } },
    addressSettings: [
      { match: "small", maxMessages: 2, ...(version.isAtLeast("0.9.0") && { whenFull: "drop" }) },
      { match: "fragile", maxDeliveryAttempts: 1, deadLetter: "queue:///failed" },
      ...(version.isAtLeast("0.5.0") ? [{ match: "$SYS.events.room.#", maxMessages: 2 }] : []),
    ],
    ...(version.isAtLeast("0.3.0") && { api: true, roomLogs: [{ match: "small", maxBytes: "64KiB" }] }),
    ...(version.isAtLeast("0.4.0") && { events: { publish: ["rooms", "logs"] } }),
  };
}

/** Signs a token with all permissions. @param {string} user @param {number} [iat] */
export function tokenOf(user, iat = unixTime()) {
  const claims = { sub: user, iat, exp: unixTime() + 3600, rights };
  const text = [{ alg: "HS256" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${text}.${createHmac("sha256", jwtSecret).update(text).digest("base64url")}`;
}

/**
 * Calls the HTTP API.
 * @param {import("../../../internal/testbed/launcher.mjs").Node} node
 * @param {string} route such as "GET logs"
 * @param {{ token?: string, headers?: object, body?: string }} options
 */
export async function callAPI(node, route, { token, headers, body } = {}) {
  const [method, path] = route.split(" ");
  const url = new URL(`/api/v1/${path}`, node.url.replace(/^ws/, "http"));
  const login = token && { authorization: `Bearer ${token}` };
  const usual = { connection: "close", "content-type": "application/json" };
  const response = await fetch(url, { method, body, headers: { ...usual, ...login, ...headers } });
  const text = await response.text();
  return { status: response.status, body: text.startsWith("{") ? JSON.parse(text) : text };
}

/** Waits for a state that no event announces. @param {() => unknown} condition */
export async function poll(condition) {
  const signal = AbortSignal.timeout(100_000);
  while (!(await condition())) await sleep(50, undefined, { signal });
}

/** Takes all that a queue has. A last message shows that there is no more. @param {import("hyroute").Queue} queue */
export async function drain(queue) {
  await queue.send("end");
  const messages = [];
  await collect(1, (done) => queue.consume((m) => void (m.value === "end" ? done() : messages.push(m))));
  return messages;
}

export class Site {
  /** @type {import("hyroute").Runtime[]} */
  #runtimes = [];

  /**
   * @param {import("../build.mjs").Build} build Its clients are used.
   * @param {import("../../../internal/testbed/launcher.mjs").Node} node
   * @param {import("../fixture.mjs").Fixture} fixture
   */
  constructor(build, node, { version, facts }) {
    Object.assign(this, { build, node, version, facts });
  }

  /** Connects a runtime whose key follows from the user's name. @param {string} user */
  async connect(user, build = this.build) {
    const seed = createHmac("sha256", "seed").update(user).digest();
    const me = await build.connect(this.node.url, { token: tokenOf(user), seed: new Uint8Array(seed) });
    this.#runtimes.push(me);
    return me;
  }

  /** @param {string} route @param {Parameters<typeof callAPI>[2]} [options] */
  api(route, options) {
    return callAPI(this.node, route, { token: tokenOf("admin"), ...options });
  }

  async closeClients() {
    await Promise.all(this.#runtimes.splice(0).map((me) => me.close()));
  }
}
