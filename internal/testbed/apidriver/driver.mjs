// Exposes the public JavaScript API to tests as JSON lines; internal/testbed/control defines them.
// Usage: node --expose-gc driver.mjs web/dist
import { createHash } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { isScripted } from "../thrower.mjs";
import { withFailingDownloads } from "./failing-downloads.mjs";
import { checkFaults, Features, failure } from "./features.mjs";

/** @typedef {Record<string, any>} Line A command, call, script or event. */

const dist = process.argv[2];
const { connect } = await import(pathToFileURL(`${dist}/hyroute.js`));
const wasm = readFileSync(`${dist}/hyroute.wasm`);
const compiled = await WebAssembly.compile(wasm);
/** @type {WeakRef<object>[]} */
const runtimes = [];

// The client logs what listeners throw. Only the errors that no test asked for are worth seeing.
const logError = console.error;
console.error = (...args) => (!args.some(isScripted) && args.join().includes("scripted failure")) || logError(...args);

/** @param {Line} call */
function toValue({ form, body, repeat = 1 }) {
  const text = body.repeat(repeat);
  if (form === "bytes") return new TextEncoder().encode(text);
  return form === "json" ? JSON.parse(text) : text;
}

/** @param {unknown} value */
function fromValue(value) {
  if (value instanceof Uint8Array) return { form: "bytes", body: Buffer.from(value).toString() };
  return typeof value === "string" ? { form: "text", body: value } : { form: "json", body: JSON.stringify(value) };
}

/** @param {any} value Reused by the application right after it was sent. */
function overwrite(value) {
  if (value instanceof Uint8Array) value.fill(0);
  else if (value && typeof value === "object") value.overwritten = true;
}

/** @param {string} body @returns {Line} */
function scriptOf(body) {
  return body.startsWith('{"id":') ? JSON.parse(body) : {};
}

/** Waits for closed runtimes, their timers and their sockets to go, and reports those that stay. */
async function leaks() {
  for (let tries = 30; ; tries--) {
    await sleep(100);
    await new Promise(setImmediate);
    globalThis.gc();
    const held = runtimes.filter((runtime) => runtime.deref()).length;
    const active = process.getActiveResourcesInfo().filter((kind) => /Timeout|TCP|MessagePort/.test(kind));
    if (held === 0 && active.length === 0) return;
    if (tries === 0) throw new Error(`${held} runtimes are not freed; still active: [${active}]`);
  }
}

/** One run of a runtime. */
class Client {
  #handle;
  #runtime;
  #features;
  #closed = false;
  #endpoints = new Map();
  #gates = new Map();

  /** @param {string} handle */
  constructor(handle) {
    this.#handle = handle;
  }

  /** @param {string} kind @param {Line} event */
  emit(kind, event) {
    process.stdout.write(`${JSON.stringify({ event: { runtime: this.#handle, kind, ...event } })}\n`);
  }

  /** @param {Line} command @returns {Promise<Line | void>} */
  async execute(command) {
    const { op, name, options } = command;
    const me = this.#runtime;
    switch (op) {
      case "connect":
        return this.#connect(options);
      case "ready":
        return void (await me.ready);
      case "listen":
        return void me.on("message", (message) => this.#onMessage(message));
      case "register": {
        const endpoint = me.register(name, (message) => this.#onMessage(message));
        this.#endpoints.set(endpoint.address, endpoint);
        await endpoint.ready;
        return { to: endpoint.address };
      }
      case "unregister":
        return void this.#endpoints.get(name).close();
      case "consume": {
        const handler = (message) => this.#onDelivery(message);
        await (name.startsWith("topic:") ? me.topic(name).subscribe(handler) : me.queue(name).consume(handler));
        return;
      }
      case "unblock":
        return this.#gates.get(name)();
      case "close":
        await me?.close();
        this.#closed = true;
        for (const open of this.#gates.values()) open();
        return this.#features?.end();
      case "leaks":
        checkFaults();
        return leaks();
      default:
        return this.#features.execute(me, command);
    }
  }

  /** @param {Line} options */
  async #connect(options) {
    const { url, name, key, trace: file, failedDownloads } = options;
    this.#features = new Features(options, (kind, event) => this.emit(kind, event));
    const warning = ({ code, text }) => {
      this.emit("warning", { code, body: text });
      this.#features.thrower.callback();
    };
    const trace = file && ((line) => appendFileSync(file, `${line}\n`));
    const seed = key && new Uint8Array(createHash("sha256").update(key).digest());
    const { login } = this.#features;
    const start = (module) => connect(url, { name, seed, module, trace, direct: false, warning, ...login });
    const me = await (failedDownloads ? withFailingDownloads(wasm, failedDownloads, start) : start(compiled));
    this.#runtime = me;
    runtimes.push(new WeakRef(me));
    for (const kind of ["reset", "gap"]) me.on(kind, ({ peer }) => this.emit(kind, { peer }));
    return { to: me.address, peer: me.url };
  }

  /** @param {Line} call */
  async call(call) {
    const { id, kind } = call;
    if (kind === "room" || kind === "stream") return this.#features.call(this.#runtime, call);
    const value = toValue(call);
    this.emit("posted", { id });
    const stopWatching = this.#watchDeadline(call);
    try {
      const pending = this.#start(call, value);
      overwrite(value);
      const result = await pending;
      const details = kind === "request" ? { ...fromValue(result.value), status: result.code } : { path: result?.path };
      this.emit("settled", { id, outcome: result?.outcome ?? "delivered", ...details });
    } catch (error) {
      this.emit("settled", { id, ...failure(error) });
    }
    stopWatching();
  }

  /** @param {Line} call @param {unknown} value */
  #start({ kind, from, to, deadline, lane, type, ttl, headers }, value) {
    const sender = this.#endpoints.get(from) ?? this.#runtime;
    if (kind === "send") return sender.send(to, value, { deadline, lane, type });
    if (kind === "request") return sender.request(to, value, { deadline, timeout: deadline, lane, type });
    if (to.startsWith("topic:")) return this.#runtime.topic(to).publish(value, { ttl, headers });
    return this.#runtime.queue(to).send(value, { ttl, headers });
  }

  /**
   * Reports a call that outlives its deadline. The grace period is a chain of short timers, so it stretches when the
   * process is starved of CPU.
   * @param {Line} call
   */
  #watchDeadline({ id, kind, deadline }) {
    let timer;
    const tick = (left) => {
      if (left === 0) this.emit("late", { id });
      else timer = setTimeout(tick, 10, left - 1);
    };
    if (deadline > 0) timer = setTimeout(tick, kind === "request" ? 2 * deadline : deadline, 50);
    return () => clearTimeout(timer);
  }

  /** @param {import("hyroute").Message} message */
  async #onMessage(message) {
    const { from, to, path, type, value } = message;
    const content = fromValue(value);
    const script = scriptOf(content.body);
    this.emit("received", { id: script.id, from, to, path, type, ...content });
    if (script.gate && !this.#closed) await new Promise((open) => this.#gates.set(script.gate, open));
    if (script.sleep) await sleep(script.sleep);
    if (script.nested) await this.call(script.nested);
    if (message.wantsReply && !script.silent) {
      const reply = message.reply(value, { code: script.status });
      overwrite(value);
      await reply.catch(() => undefined); // the requester reports the outcome
    }
    this.emit("handled", { id: script.id });
    if (script.throw) throw new Error("scripted failure");
  }

  /** @param {import("hyroute").Delivered} message */
  #onDelivery({ from, value, contentType, headers, redelivered }) {
    const { body } = fromValue(value);
    const script = scriptOf(body);
    this.emit("received", { id: script.id, to: from, form: contentType, body, headers, redelivered });
    if (script.throw && !redelivered) throw new Error("scripted failure");
  }
}

/** @type {Map<string, Client>} */
const clients = new Map();
createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const [command] = JSON.parse(line).arguments;
    const client = clients.get(command.runtime) ?? new Client(command.runtime);
    if (command.op === "close") clients.delete(command.runtime);
    else clients.set(command.runtime, client);
    if (command.op === "call") await client.call(command.call);
    else client.emit("done", { id: command.id, ...(await client.execute(command).catch(failure)) });
  });
