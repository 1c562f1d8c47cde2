// Direct connections from Node.js, with werift as the RTCPeerConnection.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { RTCPeerConnection } from "werift";
import { hyroute, Node } from "../../internal/testbed/launcher.mjs";
import { until } from "../../internal/testbed/until.mjs";
import { open } from "../../web/test/real/clients.mjs";

let node;
let options;
before(async () => {
  node = await new Node(["--no-web", "--listen", "127.0.0.1:0", "--stun=127.0.0.1:0"]).start();
  // Without a STUN server, werift would ask a public one.
  options = {
    RTCPeerConnection,
    iceServers: [{ urls: `stun:${node.address("STUN").replace("localhost", "127.0.0.1")}` }],
  };
});
after(() => node.stop());

/** Sends small and large values on the direct path to an address that echoes them. */
async function echoDirectly(t, to) {
  const me = await open(t, node.url, options);
  const direct = new Promise((resolve) => me.on("path", ({ path }) => path === "direct" && resolve()));
  await me.request(to, "hello");
  await direct;
  const values = [1, 1000, 200_000, 3, 70_000].map((size) => Uint8Array.from({ length: size }, (_, i) => i * size));
  for (const [i, { value }] of (await Promise.all(values.map((value) => me.request(to, value)))).entries()) {
    assert.deepEqual(value, values[i]);
  }
  assert.equal((await me.stats()).peers[0].turn, false);
}

test("werift connects to werift", { timeout: 60_000 }, async (t) => {
  const echo = await open(t, node.url, options);
  echo.on("message", (message) => message.reply(message.value));
  await echo.ready;
  await echoDirectly(t, echo.address);
});

test("werift connects to Go", { timeout: 60_000 }, async (t) => {
  const echo = spawn(hyroute, ["listen", "--echo", "--json", "--node", node.url]);
  t.after(() => echo.kill());
  const [line] = await once(echo.stdout.resume(), "data");
  await echoDirectly(t, JSON.parse(line).address);
});

test("both ends send unordered values on an unordered channel", { timeout: 60_000 }, async (t) => {
  const channels = [];
  class Watched extends RTCPeerConnection {
    createDataChannel(label, init) {
      const channel = super.createDataChannel(label, init);
      if (label === "hyroute-datagrams") channels.push(channel);
      return channel;
    }
  }
  const join = async () => (await open(t, node.url, { ...options, RTCPeerConnection: Watched })).join("match");
  const [sender, receiver] = [await join(), await join()];
  const moves = setInterval(() => sender.broadcast(1, { latest: true, unordered: true }).catch(() => undefined), 30);
  // The receiver opens its channel to confirm a datagram.
  const isUsed = ({ ordered, messagesSent }) => !ordered && messagesSent > 0;
  await until(receiver, "message", () => channels.filter(isUsed).length === 2).finally(() => clearInterval(moves));
});
