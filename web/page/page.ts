// The demo page: a room with chat, live cursors and file transfer.
import { type ConnectOptions, connect, HyrouteError, type Message, type Room, type Runtime } from "../src/index.ts";
import { Chat } from "./chat.ts";
import { now } from "./clock.ts";
import { Conversation } from "./conversation.ts";
import { cursorKey, shareCursors } from "./cursors.ts";
import { DeliveryPanel } from "./delivery-panel.ts";
import { DirectSwitch } from "./direct-switch.ts";
import { byId, complain, copy } from "./elements.ts";
import { logConnections } from "./event-log.ts";
import { showMembers } from "./member-list.ts";
import { connectToOwnNode } from "./own-node.ts";
import { showPathControl } from "./path-control.ts";
import { Peers } from "./peers.ts";
import { defaultName, drawAvatar, type Profile, personOf } from "./profile.ts";
import { linkTo, parameters, roomName, savedName, saveName } from "./settings.ts";
import { isNumbered } from "./stream.ts";
import { shareFiles } from "./transfers.ts";
import { failure, serverState } from "./words.ts";

const server = byId("server");

function connectTo(node: string | null, options: ConnectOptions): Promise<Runtime> {
  return node === null ? connectToOwnNode(location.href, options) : connect(node, options);
}

async function start(): Promise<void> {
  showRoomName();
  const direct = new DirectSwitch();
  const me = await connectTo(parameters.get("node"), {
    ...(direct.RTCPeerConnection && { RTCPeerConnection: direct.RTCPeerConnection }),
    warning: ({ code, text }) => {
      if (code === "insecure-origin") byId("plain").hidden = false;
      else if (code === "other-domain" || code === "open-refused" || code === "replaced") complain(text);
      else console.warn(`hyroute: ${code}: ${text}`);
    },
  });
  me.on("status", (status) => {
    if (status.kind === "node") [server.dataset.state, server.textContent] = serverState(status);
    else if (status.kind === "module" && status.status === "failed") complain(status.reason);
    showAddress(me); // it changes if the node was down at first and turns out to have another domain
  });
  showAddress(me);
  converse(me, direct);
}

function converse(me: Runtime, direct: DirectSwitch): void {
  const peers = new Peers(me);
  const conversation = new Conversation();
  const joined = join(me).then(
    (room) => {
      peers.enter(room);
      announce(room, conversation);
      shareCursors(room);
      room.on("message", (message) => message.latest !== cursorKey && chat.receive(message, !message.broadcast));
    },
    (error: HyrouteError) => void showJoinFailure(me, error),
  );
  const chat: Chat = new Chat(me, peers, conversation, joined);
  const delivery = new DeliveryPanel(me, peers);
  showMembers(peers);
  showPathControl(me, peers, direct);
  logConnections(me, peers);
  shareFiles(me, peers, conversation);
  peers.choose(parameters.get("to") ?? "");

  me.on("message", (message) => {
    if (message.wantsReply) return answer(message);
    // With nobody else to talk to, answers go to whoever wrote.
    if (peers.all.length === 0) peers.choose(message.from);
    if (isNumbered(message.value)) delivery.receive(message);
    else chat.receive(message, true);
  });
}

/** Joins the room under the user's name, and keeps that name up to date. */
function join(me: Runtime): Promise<Room> {
  const input = byId<HTMLInputElement>("name");
  const profile = (): Profile => {
    const name = savedName() || defaultName(me.address);
    input.value = name;
    drawAvatar(byId("own-avatar"), { name, address: me.address });
    return { name };
  };
  const joining = me.join<unknown>(roomName, { state: profile(), deadline: Infinity });
  input.onchange = () => {
    saveName(input.value.trim());
    const state = profile();
    joining.then((room) => room.setState(state)).catch((error: HyrouteError) => complain(error.message));
  };
  return joining;
}

/** Offers single addresses in place of the room, but only to a visitor whom the node has admitted. */
async function showJoinFailure(me: Runtime, error: HyrouteError): Promise<void> {
  try {
    await me.ready;
  } catch (cause) {
    const { code, message } = cause as HyrouteError;
    complain(code === "unauthorized" ? `${message}. This demo cannot log in; use a node without logins.` : message);
    if (code === "unauthorized" || code === "refused") disableWriting();
    return;
  }
  complain(`${error.message}. You can still write to a single address, if the node's rules allow it.`);
  showInvitation(`${linkTo(roomName)}&to=${encodeURIComponent(me.address)}`);
}

function disableWriting(): void {
  for (const id of ["to", "text", "send", "attach"]) byId<HTMLInputElement>(id).disabled = true;
  byId("messages").classList.add("refused");
}

function announce(room: Room, conversation: Conversation): void {
  room.on("join", (member) => conversation.notice(`${personOf(member).name} joined`));
  room.on("leave", (member) => {
    // A reloaded page is back before its previous membership ends.
    if (room.members.some(({ address }) => address === member.address)) return;
    conversation.notice(`${personOf(member).name} left`);
  });
  room.on("gap", () => conversation.notice("Some messages may be missing here"));
  room.on("close", ({ error }) => error && complain(error.message));
}

function answer(request: Message): void {
  if (typeof request.value?.clock === "number") void request.reply({ clock: now() });
  else void request.reply("this page does not handle requests", { code: 400 });
}

function showRoomName(): void {
  const input = byId<HTMLInputElement>("room");
  input.value = roomName;
  document.title = `${roomName} · hyroute`;
  if (!parameters.has("to")) history.replaceState(history.state, "", linkTo(roomName));
  byId("switch").onsubmit = (event) => {
    event.preventDefault();
    location.assign(linkTo(input.value.trim().replaceAll(/\s+/g, "-")));
  };
  showInvitation(linkTo(roomName));
}

function showInvitation(link: string): void {
  const second = byId<HTMLAnchorElement>("second");
  second.href = link;
  second.removeAttribute("aria-disabled");
  offerCopy("copy-link", link);
}

function showAddress(me: Runtime): void {
  byId("address").textContent = me.address;
  offerCopy("copy", me.address);
}

function offerCopy(id: string, text: string): void {
  const button = byId<HTMLButtonElement>(id);
  button.disabled = false;
  button.onclick = () => void copy(button, text);
}

start().catch((error: unknown) => {
  server.dataset.state = "bad";
  server.textContent = "Not connected";
  complain(
    error instanceof HyrouteError && error.code === "wasm-unsafe-eval" ? error.message : failure(error as HyrouteError),
  );
});
