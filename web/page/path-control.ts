import type { Runtime } from "../src/index.ts";
import type { DirectSwitch } from "./direct-switch.ts";
import { byId, setText } from "./elements.ts";
import { log } from "./event-log.ts";
import type { Peers } from "./peers.ts";

/** The sentence that sums up the paths, and the button that breaks the direct ones. */
export function showPathControl(me: Runtime, peers: Peers, direct: DirectSwitch): void {
  const button = byId<HTMLButtonElement>("break");
  const show = (): void => {
    setText(byId("path"), summary(peers, direct));
    setText(button, direct.broken ? "Restore the direct path" : "Break the direct path");
    button.dataset.broken = String(direct.broken);
    button.disabled = !direct.RTCPeerConnection || (!direct.broken && peers.all.length === 0);
  };
  button.onclick = () => {
    log(direct.broken ? "The direct path is allowed again." : "You broke the direct path.");
    if (direct.broken) {
      direct.restore();
      me.networkChanged();
    } else {
      direct.break();
    }
    show();
  };
  peers.addEventListener("change", show);
}

function summary({ all, chosen, room, connected }: Peers, direct: DirectSwitch): string {
  if (all.length === 0) return connected ? "Nobody else is here yet. Open a second tab." : "Waiting for the server.";
  if (chosen?.offline) return "The peer is offline. Your messages fail unless it is back within 30 seconds.";
  const count = all.filter(({ route }) => route?.path === "direct").length;
  const share = count === all.length ? "everyone" : `${count} of ${all.length} peers`;
  if (!connected) {
    return count > 0
      ? `Messages go straight to ${share}, though the server is unreachable.`
      : "The server is unreachable. Messages to everyone wait for it; private ones and files fail after 30 seconds.";
  }
  if (!direct.RTCPeerConnection) return "This browser has no WebRTC, so all messages use the relay.";
  if (direct.broken) return "You broke the direct path: messages use the relay until you restore it.";
  if (!chosen && room?.fanout === "node") return "In a room this large, the server distributes your messages.";
  return count > 0
    ? `Messages go straight to ${share}. If that fails, the relay takes over.`
    : "Messages use the relay until a direct connection is ready.";
}
