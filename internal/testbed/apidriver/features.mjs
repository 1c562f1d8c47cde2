// The part of driver.mjs for logins, rooms, streams and Yjs.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { exceptions, ignoreScripted, isScripted, Thrower } from "../thrower.mjs";

/** @typedef {Record<string, any>} Line A command, call or event. */
/** @typedef {import("hyroute").Runtime} Runtime */

const dist = process.argv[2];
const yjsFiles = [`${dist}/yjs.js`, `${dist}/../node_modules/yjs/dist/yjs.mjs`].filter(existsSync);
const yjs = Object.assign({}, ...(await Promise.all(yjsFiles.map((file) => import(pathToFileURL(file))))));
const tokenFaults = { planned: false, struck: false };
let exceptionsPlanned = false;

/** @param {any} error */
export function failure(error) {
  if (isScripted(error)) return { outcome: "rejected", error: "scripted failure" };
  return { outcome: "rejected", code: String(error.code), maybe: error.maybe, error: String(error) };
}

/** Throws if token functions or other callbacks were to fail, and none did. */
export function checkFaults() {
  if (exceptionsPlanned && exceptions.logged === 0) throw new Error("no exception of a callback was logged");
  if (tokenFaults.planned && !tokenFaults.struck) throw new Error("no token function that was to fail was called");
}

/** @param {import("hyroute").Room} room */
const othersOf = (room) => room.others.map(({ id }) => id);

/** Whether the source and the destination of a stream may throw. @param {string} name */
const isFragile = (name) => name.startsWith("fragile-");

/** The features of one runtime. */
export class Features {
  /** Options for `connect`. */
  login = {};
  thrower;
  #options;
  #emit;
  #failedTokens;
  #room;
  #doc;
  #provider;

  /** @param {Line} options @param {(kind: string, event: Line) => void} emit */
  constructor(options, emit) {
    this.#options = { directLimit: 0, ...options };
    this.#emit = emit;
    this.#failedTokens = options.failedTokens ?? 0;
    tokenFaults.planned ||= this.#failedTokens > 0;
    this.thrower = new Thrower(options.throwSeed ?? 0, options.throwSeed ? 20 : 0);
    exceptionsPlanned ||= !!options.throwSeed;
    if (!options.token) return;
    this.login.token = async () => {
      if (this.#failedTokens <= 0) return options.token;
      this.#failedTokens--;
      tokenFaults.struck = true;
      throw new Error("scripted failure");
    };
  }

  /** @param {Runtime} me @param {Line} command @returns {Promise<Line | void>} */
  async execute(me, { op, name, count = 0 }) {
    switch (op) {
      case "fail-tokens":
        this.#failedTokens = count;
        return;
      case "join":
        return this.#join(me, name);
      case "leave":
        return this.#room.leave();
      case "accept":
        return void me.on("stream", (stream) => this.#onStream(stream));
      case "edit":
        return ignoreScripted(() => (this.#doc ?? this.#createDocument()).getMap().set(name, "x".repeat(count)));
      case "provide":
        return this.#provide(me, name, count > 0);
      case "disconnect": {
        const provider = this.#provider;
        await provider.disconnect();
        return { unsynced: provider.hasUnsyncedChanges };
      }
      default:
        throw new Error(`unknown command ${op}`);
    }
  }

  /** @param {Runtime} me @param {Line} call */
  async call(me, { id, kind, to, body, repeat = 0 }) {
    const [room, text] = [this.#room, body.repeat(repeat)];
    this.#emit("posted", { id, members: kind === "room" ? othersOf(room) : undefined });
    try {
      if (kind === "stream") await this.#sendStream(me, to, id, Buffer.from(text));
      else await (to ? room.send(to, text) : room.broadcast(text));
      this.#emit("settled", { id });
    } catch (error) {
      this.#emit("settled", { id, ...failure(error) });
    }
  }

  /** Follows the closing of the runtime. */
  async end() {
    await this.#provider?.destroy();
    this.#doc?.destroy();
    return { unsynced: this.#provider?.hasUnsyncedChanges };
  }

  /** @param {Runtime} me @param {string} name */
  async #join(me, name) {
    const room = await me.join(name, { directLimit: this.#options.directLimit });
    const to = room.self.id;
    const list = () => room.status !== "closed" && this.#emit("members", { to, members: othersOf(room) });
    this.#room = room;
    this.thrower.watchRoom(room);
    list();
    room.on("change", list);
    room.on("join", ({ id }) => this.#emit("joined", { to, from: id }));
    room.on("leave", ({ id, reason }) => this.#emit("left", { to, from: id, code: reason }));
    room.on("gap", ({ member }) => this.#emit("room-gap", { to, from: member?.id }));
    room.on("close", ({ error }) => this.#emit("room-closed", { to, ...(error && failure(error)) }));
    room.on("message", ({ member, value }) =>
      this.#emit("room-message", { id: value.split(".", 1)[0], to, from: member.id, count: value.length }),
    );
    return { to };
  }

  /** @param {Runtime} me @param {string} to @param {string} name @param {Buffer} bytes */
  #sendStream(me, to, name, bytes) {
    const { callback } = this.thrower;
    async function* read() {
      yield bytes;
      callback();
    }
    return me.sendStream(to, isFragile(name) ? read() : bytes, { name, progress: callback });
  }

  /** @param {import("hyroute").IncomingStream} stream */
  async #onStream(stream) {
    const [id, hash] = [stream.name, createHash("sha256")];
    this.#emit("accepted", { id });
    try {
      const { callback } = this.thrower;
      const options = { progress: callback };
      const write = (chunk) => callback(hash.update(chunk));
      if (isFragile(id)) await stream.pipeTo(new WritableStream({ write, close: callback }), options);
      else for await (const chunk of stream.accept(options)) hash.update(chunk);
      this.#emit("stream-ended", { id, body: hash.digest("hex") });
    } catch (error) {
      this.#emit("stream-ended", { id, ...failure(error) });
    }
  }

  #createDocument() {
    this.#doc = new yjs.Doc();
    this.#doc.getMap().observe(({ keysChanged, target }) => {
      for (const id of keysChanged) this.#emit("edited", { id, count: target.get(id).length });
    });
    return this.#doc;
  }

  /**
   * Connects the provider, or a new one for the same document.
   * @param {Runtime} me @param {string} name @param {boolean} anew
   */
  #provide(me, name, anew) {
    if (this.#provider && !anew) return this.#provider.connect();
    const doc = this.#doc ?? this.#createDocument();
    // Without a provider, Yjs itself does not survive a handler that throws.
    if (!this.#provider) this.thrower.watchDocument(doc, [doc.getMap()]);
    void this.#provider?.destroy();
    const provider = new yjs.HyrouteProvider(me, name, doc, { directLimit: this.#options.directLimit });
    const report = () => {
      if (provider !== this.#provider) return;
      const { status, synced, hasUnsyncedChanges: unsynced, awareness } = provider;
      const members = [...awareness.getStates().values()].map((state) => state.name ?? "");
      this.#emit("provider", { outcome: status, synced, unsynced, members });
    };
    this.#provider = provider;
    this.thrower.watchProvider(provider);
    provider.awareness.on("change", report);
    provider.awareness.setLocalState({ name: this.#options.key });
    for (const event of ["status", "synced"]) provider.on(event, report);
    if ("unsyncedChanges" in provider) provider.on("unsyncedChanges", report);
    provider.on("error", ({ code, reason, message, cause }) => {
      if (!isScripted(cause)) this.#emit("warning", { code: reason ?? code, type: "provider", body: message });
    });
  }
}
