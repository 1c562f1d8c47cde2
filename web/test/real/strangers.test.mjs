// Who learns a runtime's IP addresses.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { WebSocket } from "ws";
import { collect, sharedNode } from "./clients.mjs";

const node = sharedNode();

/** Makes offers and answers, and never connects. */
class RTCPeerConnection extends EventTarget {
  createDataChannel() {
    return Object.assign(new EventTarget(), { readyState: "connecting", bufferedAmount: 0, close() {} });
  }
  async setLocalDescription() {
    this.localDescription = { type: "offer", sdp: "v=0\r\n" };
  }
  async setRemoteDescription() {}
  async getStats() {
    return new Map();
  }
  close() {}
}

/** Resolves with the kind of Ann's first signal, after Bob has approached her. */
async function firstSignal(t, approach) {
  const signals = collect();
  class Recording extends WebSocket {
    send(data) {
      if (typeof data === "string" && data.includes('"method":"signal"')) signals.add(JSON.parse(data).body.kind);
      super.send(data);
    }
  }
  const ann = await node.join(t, { RTCPeerConnection, WebSocket: Recording });
  const bob = await node.join(t, { RTCPeerConnection });
  approach(ann, bob).catch(() => {});
  return (await signals)[0];
}

function offerStream(ann, bob, handler) {
  if (handler) ann.on("stream", handler);
  return bob.sendStream(ann.address, new Blob(["x"]));
}

const strangers = {
  "no listener": (ann, bob) => bob.send(ann.address, 1, { deadline: 3000 }),
  "no stream handler": (ann, bob) => offerStream(ann, bob),
  "a declined stream": (ann, bob) => offerStream(ann, bob, (stream) => stream.decline()),
  "an unanswered stream": (ann, bob) => offerStream(ann, bob, () => {}),
  "a room of which it is no member": async (ann, bob) => bob.request((await ann.join("private")).self.id, 1),
};
const contacts = {
  "a message that a listener takes": (ann, bob) => {
    ann.on("message", () => {});
    return bob.send(ann.address, 1);
  },
  "an accepted stream": (ann, bob) => offerStream(ann, bob, (stream) => stream.blob()),
  "a shared room": (ann, bob) => Promise.all([ann.join("shared"), bob.join("shared")]),
};

describe("a peer's offer", { concurrency: true }, () => {
  for (const [name, approach] of Object.entries(strangers))
    test(`is refused after ${name}`, async (t) => assert.equal(await firstSignal(t, approach), "refuse"));
  for (const [name, approach] of Object.entries(contacts))
    test(`is taken up after ${name}`, async (t) => assert.match(await firstSignal(t, approach), /^(offer|answer)$/));
});
