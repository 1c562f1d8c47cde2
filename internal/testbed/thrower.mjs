// Callbacks of an application that throw now and then, for the model tests.
import { createHash } from "node:crypto";

// Anything can be thrown, also a value that has no text.
const values = [new Error("scripted failure"), "scripted failure", Object.create(null), null];
const documentEvents = [
  ...["beforeAllTransactions", "beforeTransaction", "beforeObserverCalls", "afterTransaction"],
  ...["afterTransactionCleanup", "update", "updateV2", "afterAllTransactions", "sync", "load", "destroy"],
];
const providerEvents = ["status", "sync", "synced", "readOnly", "unsyncedChanges", "saved", "error"];
const roomEvents = ["message", "join", "leave", "state", "gap", "change", "close"];

/** Of this process: how many exceptions were thrown, and how many the client has logged. */
export const exceptions = { thrown: 0, logged: 0 };

/** @param {unknown} value */
export const isScripted = (value) => values.includes(value);

const logError = console.error;
console.error = (...parts) => {
  if (parts.some(isScripted)) exceptions.logged++;
  else logError(...parts);
};

/** Runs an edit, to whose caller Yjs passes the exceptions of observers. @param {() => unknown} edit */
export function ignoreScripted(edit) {
  try {
    edit();
  } catch (error) {
    if (!isScripted(error)) throw error;
  }
}

/** Add its handlers first, so that the exceptions can keep others from running. */
export class Thrower {
  #seed;
  #percent;
  #calls = 0;

  /** @param {number | string} seed @param {number} percent Of the calls that throw. */
  constructor(seed, percent) {
    this.#seed = seed;
    this.#percent = percent;
  }

  callback = () => {
    const hash = createHash("sha1")
      .update(`${this.#seed} ${this.#calls++}`)
      .digest();
    if (hash.readUInt32BE() % 100 >= this.#percent) return;
    exceptions.thrown++;
    throw values[hash[4] % values.length];
  };

  /** @param {import("yjs").Doc} doc @param {import("yjs").AbstractType<any>[]} types */
  watchDocument(doc, types) {
    if (this.#percent === 0) return;
    this.#listen(doc, documentEvents);
    for (const type of types) {
      type.observe(this.callback);
      type.observeDeep(this.callback);
    }
  }

  /** @param {import("hyroute/yjs").HyrouteProvider} provider */
  watchProvider(provider) {
    this.#listen(provider, providerEvents);
    this.#listen(provider.awareness, ["change", "update", "destroy"]);
  }

  /** @param {import("hyroute").Room} room */
  watchRoom(room) {
    this.#listen(room, roomEvents);
    if (this.#percent > 0) room.on("message", async () => this.callback());
  }

  /** @param {{ on(event: any, handler: () => void): unknown }} source @param {string[]} events */
  #listen(source, events) {
    if (this.#percent > 0) for (const event of events) source.on(event, this.callback);
  }
}
