import { button, byId, make, setText } from "./elements.ts";
import type { Peer, Peers } from "./peers.ts";
import { drawAvatar } from "./profile.ts";
import { routingSteps } from "./routing-steps.ts";
import { milliseconds, pathName } from "./words.ts";

/** Lists each peer with its path. Rows are updated in place, so that focus and open details stay. */
export function showMembers(peers: Peers): void {
  const rows = new Map<Peer, Row>();
  peers.addEventListener("change", () => {
    const all = new Set(peers.all);
    for (const [peer, row] of rows) {
      if (all.has(peer)) continue;
      row.element.remove();
      rows.delete(peer);
    }
    for (const peer of all) {
      if (!rows.has(peer)) {
        const row = new Row(rows.size === 0, () => {
          peers.choose(peer.address);
          byId("text").focus();
        });
        rows.set(peer, row);
        byId("members").append(row.element);
      }
      rows.get(peer)!.show(peer, peers.connected);
    }
    setText(byId("count"), peers.room ? String(1 + peers.all.filter(({ inRoom }) => inRoom).length) : "");
  });
}

class Row {
  readonly element = make("li");
  readonly #avatar = make("span", "avatar");
  readonly #name = make("b");
  readonly #roundTrip = make("span", "rtt");
  readonly #badge = make("span");
  readonly #path = make("p", "path");
  readonly #routing = make("details", "routing");
  readonly #steps = make("dl", "steps");

  constructor(open: boolean, choose: () => void) {
    const details = make("details");
    const summary = make("summary", "person");
    this.#avatar.ariaHidden = "true";
    this.#roundTrip.title = "Round trip";
    summary.append(this.#avatar, this.#name, this.#roundTrip, this.#badge);
    details.open = open;
    this.#routing.append(make("summary", "", "Routing steps"), this.#steps);
    details.append(summary, this.#path, this.#routing, button("Write privately", choose, "small"));
    this.element.append(details);
  }

  show(peer: Peer, connected: boolean): void {
    const { clock, offline } = peer;
    // Without the server, the runtime still names the relay, for which the messages wait.
    const cutOff = !connected && !(clock && peer.route?.path === "direct");
    const route = cutOff ? undefined : peer.route;
    const path = clock || cutOff ? route?.path : "relay";
    drawAvatar(this.#avatar, peer);
    setText(this.#name, peer.name);
    setText(this.#roundTrip, offline || cutOff || clock?.trip === undefined ? "" : milliseconds(clock.trip));
    setText(this.#badge, offline ? "offline" : pathName(path) || "no route");
    this.#badge.className = `badge ${offline || cutOff ? "bad" : (path ?? "")}`;

    const facts = [
      cutOff ? "Unreachable until the server is back." : describePath(peer),
      !peer.inRoom && "Not in this room.",
      peer.user && `Logged in as ${peer.user}.`,
    ];
    setText(this.#path, facts.filter(Boolean).join(" "));

    const rows = route ? routingSteps(route) : [];
    this.#routing.hidden = rows.length === 0;
    if (this.#steps.textContent === rows.flat().join("")) return;
    this.#steps.replaceChildren(...rows.flatMap(([label, text]) => [make("dt", "", label), make("dd", "", text)]));
  }
}

function describePath({ route, clock, offline }: Peer): string {
  if (offline) return "Offline. Your messages wait for a while.";
  if (!clock) return "In a room this large, the server passes your messages on.";
  if (route?.path === "direct") return "Your messages go straight to this member, without the server.";
  if (route?.path === "relay") return "Your messages go through the server, which relays them.";
  return route?.path === "local" ? "Your messages stay in this page." : "There is no path to this address yet.";
}
