import { domainOf } from "../base/address.ts";
import { after } from "../base/clock.ts";
import type { Source } from "../base/held.ts";

// After a reconnect, a direct connection stays open for this many ms without the node's confirmation.
const confirmTime = 4000;

/** What permits need of their owner. */
export interface PermitsOptions {
  /** The runtime's own domain. */
  domain: string;
  /** Whether the runtime uses the node of this domain. */
  hasNode(domain: string): boolean;
  /** Sends a request to a domain's node. False if there is no connection. */
  send(domain: string, type: "subscribe" | "unsubscribe", body: Record<string, unknown>): boolean;
  /** Closes the direct connections to a peer. */
  revoke(peer: string): void;
}

/** The permission of one peer. */
interface Permit {
  stub: number;
  peer: string;
  connection: { source: Source };
  /** Of the node that confirms it. */
  domain: string;
  /** The node's last answer. */
  text?: string;
  cancelTimer?: () => void;
}

/**
 * Has a node confirm that the peer of each direct connection may still send: when the connection opens, after each
 * reconnect, and when the peer's token would expire (docs/internals/protocol.md, Direct peers).
 */
export class Permits {
  readonly #options: PermitsOptions;
  readonly #byPeer = new Map<string, Permit>();

  constructor(options: PermitsOptions) {
    this.#options = options;
  }

  /** Takes a direct connection that is live. The peer's signals have just passed a node, so no deadline applies. */
  opened(stub: number, peer: string, connection: Permit["connection"]): void {
    this.#byPeer.get(peer)?.cancelTimer?.();
    const permit: Permit = { stub, peer, connection, domain: this.#options.domain };
    if (!connection.source.user && this.#options.hasNode(domainOf(peer))) {
      permit.domain = domainOf(peer); // the own node may never have seen this peer
    }
    this.#byPeer.set(peer, permit);
    this.#ask(permit);
  }

  /** Takes a direct connection that has ended. */
  closed(stub: number, peer: string): void {
    const permit = this.#byPeer.get(peer);
    if (permit?.stub !== stub) return;
    permit.cancelTimer?.();
    this.#byPeer.delete(peer);
    this.#options.send(permit.domain, "unsubscribe", { peer });
  }

  /** Asks a node again about all its peers when it is back. While it is away, the direct connections carry on. */
  nodeChanged(domain: string, connected: boolean): void {
    for (const permit of this.#byPeer.values()) {
      if (permit.domain !== domain) continue;
      permit.cancelTimer?.();
      if (!connected) continue;
      const asked = this.#ask(permit);
      if (asked) permit.cancelTimer = after(confirmTime, () => this.#options.revoke(permit.peer), true);
    }
  }

  /** Takes the body of a node's confirmation. */
  confirmed(domain: string, { permitted, permit: text, info, expires }: Record<string, unknown>): void {
    const permit = this.#byPeer.get(permitted as string);
    if (permit?.domain !== domain) return;
    permit.text = String(text);
    if (domain === this.#options.domain) permit.connection.source = { ...permit.connection.source, info };
    permit.cancelTimer?.();
    if (typeof expires === "number") permit.cancelTimer = after(expires, () => this.#ask(permit), true);
  }

  /** Returns whether the node will answer. */
  #ask({ domain, peer, connection, text }: Permit): boolean {
    const own = domain === this.#options.domain; // only the own node tells a runtime of users
    return this.#options.send(domain, "subscribe", {
      peer,
      user: own ? (connection.source.user ?? "") : undefined,
      permit: text,
    });
  }
}
