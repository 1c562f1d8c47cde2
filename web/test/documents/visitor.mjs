// A user who opens a stored document again and again, behind a link that counts its bytes.
import { EventEmitter } from "node:events";
import * as Y from "yjs";
import { until } from "../../../internal/testbed/until.mjs";
import { unstalledNow } from "./stalls.mjs";
import { current } from "./versions.mjs";

/** As on a phone: 1.6 and 0.75 Mbit/s, and a round trip of 150 ms. */
export const mobile = { downlink: { rate: 200_000, delay: 75 }, uplink: { rate: 94_000, delay: 75 } };

let pages = 0;

/** The provider of a newly loaded page, which remembers nothing of earlier ones. */
export async function newPageModule() {
  return import(`${import.meta.resolve("hyroute/yjs")}?page=${++pages}`);
}

/** Keeps a document as y-indexeddb does. */
export class Cache {
  /** @type {Uint8Array | undefined} */
  copy;
  values = new Map();

  /** Returns the option `cache`. It applies the copy later. @param {Y.Doc} doc */
  attach(doc) {
    const { copy, values } = this;
    const whenSynced = new Promise(setImmediate).then(() => copy && Y.applyUpdate(doc, copy, this));
    return { whenSynced, get: async (key) => values.get(key), set: async (key, value) => values.set(key, value) };
  }
}

export class Visitor {
  cache = new Cache();
  /** @type {import("hyroute/yjs").HyrouteProvider | undefined} */
  provider;
  /** The provider's log. @type {import("hyroute").RoomLog | undefined} */
  log;
  /** In milliseconds, of the edits since the last `reset`. */
  longestSave = 0;
  /** @type {string[]} */
  errors = [];
  /** Called when the provider begins to upload a snapshot. @type {(size: number, done: Promise<unknown>) => void} */
  compacts = () => undefined;
  /** Called when it begins to upload an entry. @type {(size: number) => void} */
  appends = () => undefined;
  /** When each unsaved edit was made. @type {number[]} */
  #editTimes = [];
  /** The index of the last item that the provider has read. */
  #readIndex = 0;
  #reads = new EventEmitter();

  /**
   * @param {import("./site.mjs").Site} site @param {string} name
   * @param {{ link?: object, version?: import("./versions.mjs").Version, secret?: string, user?: string }} options
   */
  constructor(site, name, { link = {}, version = current, secret, user = "owner" } = {}) {
    Object.assign(this, { site, name, link, version, secret, user });
  }

  get up() {
    return this.router.uplink.bytes;
  }

  get down() {
    return this.router.downlink.bytes;
  }

  get doc() {
    return this.provider.doc;
  }

  /** Loads the page, without waiting for the document. @param {{ doc?: Y.Doc, cached?: boolean, module?: object }} page */
  async open({ doc = new Y.Doc(), cached = true, module } = {}) {
    const { site, version, secret } = this;
    this.router = await site.route(this.link);
    this.runtime = await site.connect(this.user, { router: this.router, version, encrypted: true });
    const Provider = version === current ? (module ?? (await newPageModule())).HyrouteProvider : version.Provider;
    const options = { store: true, secret };
    if (version === current && cached) options.cache = this.cache.attach(doc);
    const join = async (...values) => this.#watch(await this.runtime.join(...values));
    this.provider = new Provider({ join }, this.name, doc, options);
    this.provider.on("error", (error) => this.errors.push(error.reason ?? error.code));
    this.provider.on("unsyncedChanges", ({ number }) => this.#noteSaved(number));
    return this.provider;
  }

  async close() {
    const { provider } = this;
    if (!provider) return;
    this.provider = undefined;
    await provider.destroy();
    this.cache.copy = Y.encodeStateAsUpdate(provider.doc);
    await this.site.disconnect(this.runtime, this.router);
  }

  /** Makes an edit, and times its saving. @param {(doc: Y.Doc) => void} change */
  edit(change) {
    this.#editTimes.push(unstalledNow());
    this.doc.transact(() => change(this.doc));
  }

  /** Waits until the provider has read the log up to a position. @param {string} position */
  async readThrough(position) {
    await until(this.#reads, "item", () => this.#readIndex >= indexOf(position));
    this.#reads.removeAllListeners();
  }

  /** Starts the counts anew. */
  reset() {
    this.router.uplink.bytes = 0;
    this.router.downlink.bytes = 0;
    this.longestSave = 0;
    this.#editTimes = [];
  }

  /** @param {number} unsaved */
  #noteSaved(unsaved) {
    const [first] = this.#editTimes.splice(0, this.#editTimes.length - unsaved);
    if (first !== undefined) this.longestSave = Math.max(this.longestSave, unstalledNow() - first);
  }

  /** @param {import("hyroute").Room} room */
  #watch(room) {
    const openLog = room.openLog.bind(room);
    room.openLog = async (options) => {
      const log = await openLog(options);
      const snapshotWith = log.snapshotWith.bind(log);
      log.snapshotWith = (position, value, terms) => {
        const done = snapshotWith(position, value, terms);
        this.compacts(value.length, done);
        return done;
      };
      const appendWith = log.appendWith.bind(log);
      log.appendWith = (value, terms) => {
        this.appends(value.length);
        return appendWith(value, terms);
      };
      const read = log.read.bind(log);
      log.read = (options) => this.#noteItems(read(options));
      this.log = log;
      return log;
    };
    return room;
  }

  /** @param {AsyncIterable<import("hyroute").RoomLogItem>} items */
  async *#noteItems(items) {
    for await (const item of items) {
      this.#readIndex = indexOf(item.position);
      this.#reads.emit("item");
      yield item;
    }
  }
}

/** @param {string} position */
function indexOf(position) {
  return Number(position.split(".")[1]);
}
