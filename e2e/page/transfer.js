// The pages of the case `transfer`: a stream that the runner releases step by step, with chat beside it.
import { connect } from "/hyroute.js";

const blockSize = 1 << 20;
const chatInterval = 50;

/** WebCrypto cannot hash incrementally, so this is the SHA-256 of the SHA-256s of all blocks. */
class BlockHash {
  #block = new Uint8Array(blockSize);
  #filled = 0;
  /** @type {ArrayBuffer[]} */
  #digests = [];

  /** @param {Uint8Array} bytes */
  async write(bytes) {
    const part = bytes.subarray(0, blockSize - this.#filled);
    this.#block.set(part, this.#filled);
    this.#filled += part.length;
    if (this.#filled === blockSize) await this.#flush();
    if (part.length < bytes.length) await this.write(bytes.subarray(part.length));
  }

  async sum() {
    if (this.#filled > 0) await this.#flush();
    const digest = await crypto.subtle.digest("SHA-256", await new Blob(this.#digests).arrayBuffer());
    return btoa(String.fromCharCode(...new Uint8Array(digest)));
  }

  async #flush() {
    this.#digests.push(await crypto.subtle.digest("SHA-256", this.#block.subarray(0, this.#filled)));
    this.#filled = 0;
  }
}

/** @type {RTCPeerConnection[]} */
const connections = [];
globalThis.RTCPeerConnection = class extends RTCPeerConnection {
  constructor(configuration) {
    super(configuration);
    connections.push(this);
    this.addEventListener("connectionstatechange", () => update({}));
  }

  // Only the first connection's description announces a limit.
  setRemoteDescription(description) {
    this.isExtra ??= !description.sdp.includes("a=hyroute-connections");
    return super.setRemoteDescription(description);
  }

  // Closing fires no event.
  close() {
    super.close();
    update({});
  }
};
const extras = () => connections.filter((c) => c.connectionState === "connected" && c.isExtra);

const hash = new BlockHash();
const state = { bytes: 0, allowed: 0, path: "", ending: false, done: false, error: undefined };
/** @type {Promise<{ sent: number, acknowledged: number }>[]} */
const chat = [];
let change = Promise.withResolvers();
let me;
let chatTimer;

/** @param {Partial<typeof state>} fields */
function update(fields) {
  Object.assign(state, fields);
  change.resolve();
  change = Promise.withResolvers();
  return true;
}

const fail = (error) => update({ error });
const finish = () => update({ done: true });

/** @param {() => boolean} condition */
async function until(condition) {
  while (!state.error && !condition()) await change.promise;
  if (state.error) throw state.error;
  return true;
}

/** @param {number} size */
async function* randomBlocks(size = Infinity) {
  const block = new Uint8Array(blockSize);
  for (let sent = 0; sent < size && !state.ending; sent += blockSize) {
    await until(() => sent < state.allowed);
    for (let at = 0; at < blockSize; at += 65_536) crypto.getRandomValues(block.subarray(at, at + 65_536));
    await hash.write(block);
    yield block;
  }
}

/** @param {string} to */
async function say(to) {
  const sent = Date.now();
  await me.send(to, "hello").then(({ path }) => update({ path }), fail);
  return { sent, acknowledged: Date.now() };
}

globalThis.transfer = {
  async open(url) {
    me = await connect(url);
    me.on("message", () => {});
    me.on("stream", (stream) => stream.pipeTo(new WritableStream(hash)).then(finish, fail));
    await me.ready;
    return me.address;
  },
  start(to, size) {
    chatTimer = setInterval(() => chat.push(say(to)), chatInterval);
    const progress = ({ bytes }) => update({ bytes });
    me.sendStream(to, randomBlocks(size), { name: "random.bin", size, progress }).then(finish, fail);
    return true;
  },
  allow: (allowed) => update({ allowed }),
  /** Ends a stream that was started without a size. */
  end: () => update({ ending: true }),
  reached: (bytes, path) => until(() => state.bytes >= bytes && state.path === path),
  hash: () => until(() => state.done).then(() => hash.sum()),
  /** Closes an extra connection behind the client's back, once there are several. */
  async killExtra() {
    await until(() => extras().length > 1);
    extras()[0].close();
    return true;
  },
  extrasClosed: () => until(() => extras().length === 0),
  async chat() {
    clearInterval(chatTimer);
    const all = await Promise.all(chat);
    if (state.error) throw state.error;
    return all;
  },
};
