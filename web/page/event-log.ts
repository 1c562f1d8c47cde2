import type { Path, Runtime } from "../src/index.ts";
import { byId, make } from "./elements.ts";
import type { Peer, Peers } from "./peers.ts";

const maxEvents = 200;

export function log(text: string): void {
  const list = byId("events");
  const item = make("li");
  item.append(make("time", "", new Date().toTimeString().slice(0, 8)), make("span", "", text));
  list.prepend(item);
  while (list.childElementCount > maxEvents) list.lastElementChild!.remove();
}

/** Logs what happens to the connections. */
export function logConnections(me: Runtime, peers: Peers): void {
  let connected = false;
  me.on("status", ({ kind, status }) => {
    if (kind !== "node" || connected === (status === "live")) return;
    connected = !connected;
    log(connected ? "Connected to the server." : "Lost the connection to the server. Reconnecting.");
  });

  const paths = new WeakMap<Peer, Path>();
  peers.addEventListener("change", () => {
    for (const peer of peers.all) {
      const path = peer.route?.path;
      if (!path || path === "local" || path === (paths.get(peer) ?? "relay")) continue;
      paths.set(peer, path);
      log(`${peer.name}: switched to the ${path === "direct" ? "direct path" : "relay"}.`);
    }
  });

  const nameOf = (runtime: string): string | undefined => peers.all.find((peer) => peer.runtime === runtime)?.name;
  // Neither event says which side has restarted.
  me.on("gap", ({ peer }) => {
    if (nameOf(peer)) log(`Messages from ${nameOf(peer)} may be missing, as after a reload of either page.`);
  });
  me.on("reset", ({ peer, doubt }) => {
    if (nameOf(peer) && doubt > 0) log(`${doubt} of your messages to ${nameOf(peer)} may not have arrived.`);
  });
}
