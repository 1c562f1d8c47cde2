// One editor of the Yjs benchmark, in a tab or in Node.js. editors.mjs bundles this file.
import { HocuspocusProvider, HocuspocusProviderWebsocket } from "@hocuspocus/provider";
import { connect } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import { Doc, encodeStateAsUpdate } from "yjs";

/** @typedef {{ provider: any, synced: Promise<unknown>, saved(): Promise<unknown>, close(): unknown }} Session */
/** @typedef {{ open(name: string, doc: Doc): Session, direct?(): Promise<boolean>, close(): unknown }} Connection */

const now = () => performance.timeOrigin + performance.now();
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const event = (source, name, wanted = () => true) =>
  new Promise((resolve) => source.on(name, (value) => wanted(value) && resolve()));

/** @type {(url: string, options?: object) => Promise<Connection>} */
async function hyroute(url, options) {
  const me = await connect(url);
  await me.ready;
  let provider;
  return {
    open(name, doc) {
      provider = new HyrouteProvider(me, name, doc, { store: true, ...options });
      const saved = () => provider.whenSaved;
      return { provider, synced: provider.whenSynced, saved, close: () => provider.destroy() };
    },
    async direct() {
      const routes = await Promise.all(provider.room.others.map(({ address }) => me.explain(address)));
      return routes.every(({ path }) => path === "direct");
    },
    close: () => me.close(),
  };
}

/** @type {(url: string) => Promise<Connection>} */
async function hocuspocus(url) {
  const socket = new HocuspocusProviderWebsocket({ url });
  await event(socket, "open");
  return {
    open(name, document) {
      const provider = new HocuspocusProvider({ websocketProvider: socket, name, document });
      provider.attach();
      const saved = () => provider.hasUnsyncedChanges && event(provider, "unsyncedChanges", ({ number }) => !number);
      return { provider, synced: event(provider, "synced"), saved, close: () => provider.destroy() };
    },
    close: () => socket.destroy(),
  };
}

export const clients = { hocuspocus, hyroute };

const editsPerSave = 50;

export class Editor {
  /** @type {Connection} */
  #connection;
  /** @type {Session} */
  #session;
  #doc = new Doc();
  #seed = 1;
  #cursor = 0;
  /** @type {number[]} */
  #sent = [];
  /** @type {[client: number, clock: number, time: number][]} */
  #received = [];

  /** Returns how long connecting and loading took, and the text's length at that moment. */
  async open({ client, url, name, timed, user }) {
    const began = now();
    this.#connection = await clients[client](url);
    const connected = now();
    if (timed) this.#doc.on("update", this.#noteTimes);
    this.#session = this.#connection.open(name, this.#doc);
    if (user) this.#session.provider.awareness.setLocalState({ user });
    await this.#session.synced;
    return { total: now() - began, loading: now() - connected, length: this.#doc.getText().length };
  }

  /** Makes single edits as a writer would: mostly at the cursor, and one in four a backspace. */
  async write(count) {
    const text = this.#doc.getText();
    for (let i = 0; i < count; i++) {
      if (this.#random() < 0.02) this.#cursor = Math.floor(this.#random() * text.length);
      if (this.#random() < 0.25 && this.#cursor > 0) text.delete(--this.#cursor, 1);
      else text.insert(this.#cursor++, "etaoin shrdlu"[Math.floor(this.#random() * 13)]);
      if (i % editsPerSave === 0) await this.#session.saved();
    }
    await this.#session.saved();
    return { length: text.length, stateBytes: encodeStateAsUpdate(this.#doc).length };
  }

  /** @param {string} text */
  async paste(text) {
    this.#doc.getText().insert(0, text);
    await this.#session.saved();
  }

  /** Waits until it has the awareness states of this many users. @param {number} count */
  async meet(count) {
    const { awareness } = this.#session.provider;
    const hasAll = () => [...awareness.getStates().values()].filter(({ user }) => user).length >= count;
    if (!hasAll()) await event(awareness, "change", hasAll);
  }

  direct() {
    return this.#connection.direct();
  }

  /** Types `count` letters, `pause` milliseconds apart on average. The Yjs clock of each is its number. */
  async type({ count, pause }) {
    const text = this.#doc.getText();
    const began = now();
    for (let i = 0; i < count; i++) {
      await sleep(began + (i + Math.random()) * pause - now());
      this.#sent.push(now());
      text.insert(Math.floor(Math.random() * text.length), "x");
    }
  }

  /** Waits until the text has this length and is saved. */
  async settle(length) {
    const text = this.#doc.getText();
    if (text.length < length) await event(this.#doc, "update", () => text.length >= length);
    await this.#session.saved();
  }

  /** Returns when each letter was sent and received. */
  times() {
    return { client: this.#doc.clientID, sent: this.#sent, received: this.#received };
  }

  async close() {
    await this.#session.close();
    await this.#connection.close();
    this.#doc.destroy();
  }

  #random() {
    this.#seed = (this.#seed * 48271) % 2147483647;
    return this.#seed / 2147483647;
  }

  #noteTimes = (_update, _origin, _doc, { beforeState, afterState, local }) => {
    const time = now();
    if (local) return;
    for (const [client, end] of afterState) {
      for (let clock = beforeState.get(client) ?? 0; clock < end; clock++) this.#received.push([client, clock, time]);
    }
  };
}
