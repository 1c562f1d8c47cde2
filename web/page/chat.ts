import type { HyrouteError, Path, Runtime } from "../src/index.ts";
import { now } from "./clock.ts";
import type { Conversation } from "./conversation.ts";
import { byId, make } from "./elements.ts";
import type { Peer, Peers } from "./peers.ts";
import { readable } from "./readable.ts";
import { failure, milliseconds, pathName } from "./words.ts";

const maxLength = 4000;

/** Text messages to the room, or to the one address in the "To" field. */
export class Chat {
  readonly #me: Runtime;
  readonly #peers: Peers;
  readonly #conversation: Conversation;

  /** `joined` settles when the attempt to join the room has ended. */
  constructor(me: Runtime, peers: Peers, conversation: Conversation, joined: Promise<unknown>) {
    this.#me = me;
    this.#peers = peers;
    this.#conversation = conversation;

    const to = byId<HTMLInputElement>("to");
    const text = byId<HTMLInputElement>("text");
    to.onchange = () => peers.choose(to.value.trim());
    byId("everyone").onclick = () => {
      peers.choose("");
      text.focus();
    };
    peers.addEventListener("choose", () => {
      to.value = peers.chosen?.address ?? "";
      text.placeholder = peers.chosen ? `Write to ${peers.chosen.name}` : "Type a message";
      byId("everyone").hidden = !peers.chosen;
    });
    byId<HTMLButtonElement>("send").disabled = false;
    byId("write").onsubmit = (event) => {
      event.preventDefault();
      if (text.value.trim() !== "") void this.#submit(text.value, joined);
      text.value = "";
    };
  }

  receive({ from, value, path }: { from: string; value: unknown; path: Path }, isPrivate: boolean): void {
    const text = describe(value);
    const shown = text.length > maxLength ? `${text.slice(0, maxLength)}…` : text;
    const status = this.#conversation.add(shown, this.#peers.person(from));
    const delay = isTimed(value) ? this.#peers.since(from, value.at) : undefined;
    status.append(badge(path));
    if (isPrivate) status.append(make("span", "badge", "private"));
    if (delay !== undefined) status.append(`arrived in ${milliseconds(delay)}`);
  }

  async #submit(text: string, joined: Promise<unknown>): Promise<void> {
    const { chosen } = this.#peers;
    const status = this.#conversation.add(text);
    status.append("sending…");
    try {
      if (chosen) status.replaceChildren(...(await this.#send(chosen, text)));
      else status.replaceChildren(...(await joined.then(() => this.#broadcast(text))));
    } catch (error) {
      status.replaceChildren(make("span", "badge bad", "not delivered"), failure(error as HyrouteError));
    }
  }

  async #send(to: Peer, text: string): Promise<(Node | string)[]> {
    const at = now();
    // Only another demo page answers the clock. Other programs get plain text.
    const { outcome, path } = await this.#me.send(to.address, to.clock?.ahead === undefined ? text : { text, at });
    // The node gives no receipt for plain JSON, and may have refused the message.
    if (outcome !== "delivered") return [make("span", "badge", "unconfirmed"), `to ${to.name}, which gives no receipt`];
    return [badge(path), `to ${to.name}, delivered in ${milliseconds(now() - at)}`];
  }

  async #broadcast(text: string): Promise<(Node | string)[]> {
    const { room, all } = this.#peers;
    if (!room) throw new Error("this page is in no room");
    // A room stops waiting for a member that is gone, so `settled` is a receipt only from those who stay.
    const gone = new Set<Peer>();
    const stop = room.on("change", () => {
      const present = new Set(this.#peers.all);
      for (const peer of all) if (!present.has(peer)) gone.add(peer);
    });
    await room
      .broadcast({ text, at: now() })
      .then(() => room.settled())
      .finally(stop);
    if (gone.size === 0) return [all.length === 0 ? "nobody else is here" : "to everyone"];
    return [
      make("span", "badge", "unconfirmed"),
      `may not have reached ${[...gone].map(({ name }) => name).join(", ")}`,
    ];
  }
}

/** A text from a demo page, with the time at which it was sent. */
function isTimed(value: unknown): value is { text: string; at: number } {
  const { text, at } = (value ?? {}) as Record<string, unknown>;
  return typeof text === "string" && typeof at === "number";
}

function badge(path: Path | undefined): HTMLElement {
  return make("span", `badge ${path ?? ""}`, pathName(path) || "delivered");
}

function describe(value: unknown): string {
  const plain = isTimed(value) ? value.text : readable("", value);
  return typeof plain === "string" ? plain : String(JSON.stringify(plain, readable));
}
