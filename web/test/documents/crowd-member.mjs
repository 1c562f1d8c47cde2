import * as Y from "yjs";
import { ignoreScripted, isScripted } from "../../../internal/testbed/thrower.mjs";
import { deletes } from "./stored.mjs";
import { Tap } from "./tap.mjs";

const firstClient = 1e9;

/** A document of 100 editing sessions, each of which has deleted letters here and there. */
export const original = (() => {
  const doc = new Y.Doc();
  const text = doc.getText();
  for (let session = 0; session < 100; session++) {
    doc.clientID = firstClient + session;
    text.insert(0, "abcdefgh".repeat(4));
    for (let i = 0; i < 8; i++) text.delete(2 * i + 1, 1);
  }
  return Y.encodeStateAsUpdate(doc);
})();

/** A provider, and what its application has done and seen. */
export class Member {
  doc = new Y.Doc();
  /** @type {Uint8Array[]} */
  edits = [];
  /** @type {string[]} */
  errors = [];
  /** @type {Y.Snapshot | undefined} */
  #snapshot;

  /**
   * @param {number} number @param {import("./crowd.mjs").Client} client @param {string} name @param {object} options
   * @param {{ content?: Uint8Array, thrower?: import("../../../internal/testbed/thrower.mjs").Thrower }} application
   */
  constructor(number, { version, runtime, reads }, name, options, { content, thrower }) {
    Object.assign(this, { number, reads, stores: options.store, isCurrent: version.name === "current" });
    if (content) Y.applyUpdate(this.doc, content);
    thrower?.watchDocument(this.doc, [this.doc.getText()]);
    this.tap = new Tap(runtime);
    this.provider = new version.Provider(this.tap, name, this.doc, options);
    thrower?.watchProvider(this.provider);
    this.provider.on("error", (error) => isScripted(error.cause) || this.errors.push(error.reason ?? error.message));
    this.provider.awareness.setLocalState({ number });
    this.doc.on("update", (update, origin) => {
      this.#snapshot = undefined;
      if (origin !== this.provider) this.edits.push(update);
    });
  }

  get hasOriginal() {
    return this.doc.store.clients.has(firstClient);
  }

  get snapshot() {
    this.#snapshot ??= Y.snapshot(this.doc);
    return this.#snapshot;
  }

  moveCursor() {
    ignoreScripted(() => this.provider.awareness.setLocalStateField("time", performance.now()));
  }

  /** @param {Member} other */
  hasAllOf({ snapshot }) {
    if (Y.equalSnapshots(this.snapshot, snapshot)) return true;
    const hasInsertions = [...snapshot.sv].every(([client, clock]) => Y.getState(this.doc.store, client) >= clock);
    return hasInsertions && deletes(this.doc, snapshot.ds);
  }

  toString() {
    const { synced, unsyncedChanges, awareness } = this.provider;
    const [letters, cursors] = [this.doc.getText().length, awareness.getStates().size];
    return `    ${this.number}: ${JSON.stringify({ synced, unsyncedChanges, letters, cursors })}`;
  }
}
