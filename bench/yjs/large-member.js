// The text and the members of the part `large`. editors.mjs bundles this file.
import { applyUpdate, Doc, encodeStateAsUpdate } from "yjs";
import { clients } from "./editor.js";

const textLength = 1_000_000;
const letters = "etaoin shrdlu";

/** @param {number} seed @returns {(limit: number) => number} a source of whole numbers below a limit */
function randomFrom(seed) {
  let state = seed;
  return (limit) => {
    state = (state * 48271) % 2147483647;
    return state % limit;
  };
}

/** Returns the state of a text that has grown by about 5,000 insertions and 3,000 deletions. */
export function largeState() {
  const doc = new Doc();
  const text = doc.getText();
  const random = randomFrom(1);
  while (text.length < textLength) {
    const passage = Array.from({ length: 20 + random(400) }, () => letters[random(letters.length)]);
    text.insert(random(text.length + 1), passage.join(""));
    if (text.length > 1000 && random(5) < 3) text.delete(random(text.length - 60), 1 + random(60));
  }
  return encodeStateAsUpdate(doc);
}

export class Member {
  /** The time from each timed key until it was saved, in milliseconds. It may be emptied. @type {number[]} */
  waits = [];
  #doc = new Doc();
  #text = this.#doc.getText();
  /** @type {import("./editor.js").Connection} */
  #connection;
  /** @type {import("./editor.js").Session} */
  #session;
  #random;
  #cursor = 0;
  /** When each unsaved key was typed, or undefined if it is not timed. @type {(number | undefined)[]} */
  #unsaved = [];

  /** @param {number} seed */
  constructor(seed) {
    this.#random = randomFrom(seed);
  }

  get text() {
    return this.#text.toString();
  }

  get state() {
    return encodeStateAsUpdate(this.#doc);
  }

  get isSaved() {
    return !this.#session.provider.hasUnsyncedChanges;
  }

  /** @param {{ client: string, url: string, name: string, copy?: Uint8Array, options?: object }} visit */
  async open({ client, url, name, copy, options }) {
    if (copy) applyUpdate(this.#doc, copy);
    this.#connection = await clients[client](url, options);
    this.#session = this.#connection.open(name, this.#doc);
    this.#session.provider.on("unsyncedChanges", ({ number }) => this.#noteSaved(number));
    await this.#session.synced;
    await this.save();
    this.#cursor = this.#random(this.#text.length);
  }

  /** Types a key: mostly at the cursor, and one in four a backspace. @param {boolean} timed */
  press(timed = false) {
    const text = this.#text;
    this.#cursor = this.#random(50) === 0 ? this.#random(text.length) : Math.min(this.#cursor, text.length);
    const isBackspace = this.#random(4) === 0 && this.#cursor > 0;
    this.#unsaved.push(timed ? performance.now() : undefined);
    if (isBackspace) text.delete(this.#cursor - 1, 1);
    else text.insert(this.#cursor, letters[this.#random(letters.length)]);
    this.#cursor += isBackspace ? -1 : 1;
  }

  save() {
    return this.#session.saved();
  }

  async close() {
    await this.#session.close();
    await this.#connection.close();
    this.#doc.destroy();
  }

  /** Both providers count each key as a change, and save them in order. @param {number} left */
  #noteSaved(left) {
    const saved = this.#unsaved.splice(0, this.#unsaved.length - left);
    for (const time of saved) if (time !== undefined) this.waits.push(performance.now() - time);
  }
}
