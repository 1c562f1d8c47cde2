// A client that meets the long-lived one once, with a new key, user and name.
import { connect } from "hyroute";
import { HyrouteProvider } from "hyroute/yjs";
import { Doc } from "yjs";
import { until } from "../../../../../internal/testbed/until.mjs";

/** @typedef {{ url: string, resident: string, name: string, token: string, vanishes: boolean }} Visit */

/** @param {Visit} plan @param {WebAssembly.Module} module @param {typeof WebSocket} Socket */
export async function visit({ url, resident, name, token, vanishes }, module, Socket) {
  let vanished = false;
  // The node sees the socket end without a farewell.
  class WebSocket extends Socket {
    send(data) {
      if (vanished) this.close();
      else super.send(data);
    }
  }
  const seed = crypto.getRandomValues(new Uint8Array(32));
  const me = await connect(url, { name, token, seed, module, WebSocket, readyTimeout: 60_000 });
  const direct = new Promise((resolve) => me.on("path", ({ path }) => path === "direct" && resolve()));
  me.on("message", (message) => void message.reply(message.value));
  me.on("stream", (stream) => stream.blob());
  me.on("warning", () => undefined);

  const lobby = await me.join("open.lobby", { state: name });
  const greeted = new Promise((resolve) => lobby.on("message", resolve));
  const board = new HyrouteProvider(me, "open.board", new Doc());
  board.awareness.setLocalState({ name });
  await board.whenSynced;
  await until(board.awareness, "change", () => board.awareness.getStates().size > 1);
  if (globalThis.RTCPeerConnection) await direct;
  await lobby.broadcast(name, { latest: name, unordered: true });
  await (await lobby.openLog({ live: true })).append(name);
  await me.sendStream(resident, new Uint8Array(20_000), { name });
  await me.request(resident, name, { lane: name, timeout: 60_000 }).catch((error) => {
    throw new Error(`the round of ${name} failed: ${error.cause?.value ?? error}`);
  });
  await greeted;

  vanished = vanishes;
  const closed = Promise.all([board.destroy(), me.close()]);
  if (!vanishes) await closed;
}
