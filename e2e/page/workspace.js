// A client of the slow-link case: a chat, a Yjs document, a queue and files. The runner bundles this file.
import { connect } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import { Doc } from "yjs";

const doc = new Doc();
let me;
let chat;

const tell = (name, text, count) => globalThis.tell(JSON.stringify({ name, text, count }));
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Reports a message as sent, and returns it: its number and a space, filled up to its size. */
function newMessage(flow, number, size) {
  tell("sent", flow, number);
  return `${number} `.padEnd(size, "x");
}

const addressOf = (name) => me.address.replace(/[^/]+$/, name);
const received = (flow, message) => tell("received", flow, Number.parseInt(message, 10));

function watch(room) {
  room.on("leave", ({ address, reason }) => tell("problem", `${address} left ${room.name} as ${reason}`));
  room.on("gap", () => tell("problem", `a gap in ${room.name}`));
}

function openDocument({ group, partner, store }) {
  const provider = new HyrouteProvider(me, group, doc, { store });
  provider.on("error", ({ message }) => tell("problem", message));
  doc.getArray(partner).observe(({ delta }) => {
    for (const message of delta.flatMap(({ insert }) => insert ?? [])) received("document", message);
  });
  return new Promise((resolve) => {
    provider.on("status", ({ status }) => {
      if (status === "connected") resolve(provider.room);
    });
  });
}

const senders = {
  chat: (message) => chat.broadcast(message),
  document: (message, { name }) => doc.getArray(name).push([message]),
  queue: (message, { partner }) => me.queue(partner).send(message),
  file: (message, { partner }) => me.sendStream(addressOf(partner), new Blob([message])),
};

let module;
let setUp;

globalThis.end = {
  async load() {
    module = await WebAssembly.compileStreaming(fetch("/hyroute.wasm"));
  },

  async openWorkspace(options) {
    setUp = options;
    me = await connect(options.url, { name: options.name, module, direct: false });
    await me.ready;
    tell("node", "live");
    me.on("status", ({ kind, status }) => tell(kind, status));
    me.on("gap", ({ peer }) => tell("problem", `a gap from ${peer}`));
    me.on("stream", async (stream) => received("file", await (await stream.blob()).text()));
    const consuming = me.queue(options.name).consume((job) => received("queue", job.text()));
    chat = await me.join(options.group);
    chat.on("message", ({ value }) => received("chat", value));
    watch(chat);
    await consuming;
  },

  async openDocument() {
    watch(await openDocument(setUp));
  },

  async sendFlow({ flow, first, count, size, pauseMs }) {
    for (let number = first; number < first + count; number++) {
      await senders[flow](newMessage(flow, number, size), setUp);
      await pause(pauseMs);
    }
  },
};
