// Applies what a node tells a client unasked: in an `update`, or in the answer to an `open`.
import type { Bytes } from "../base/bytes.ts";
import { type Json, readUser } from "../base/json.ts";
import type { Event } from "../base/lines.ts";
import { readAllowance } from "./node-messages.ts";
import type { Relay } from "./relay.ts";

export interface UpdateHooks {
  /** This is the runtime's own node, the only one trusted to name a sender's user. */
  home?: boolean;
  /** A peer's login ended or changed. */
  revoked?(peer: string): void;
  /** The node confirms that a direct peer may send. */
  permitted?(body: Record<string, unknown>): void;
  /** Passes an event to the core, once there is one. */
  push(make: (stub: number) => Event, payload?: Bytes): void;
  /** The node names ICE servers: when it accepts an open, and before their credentials expire. */
  opened(iceServers: unknown[]): void;
}

export function applyIceServers(json: Json, owner: UpdateHooks): void {
  const list = json.body?.iceServers;
  if (Array.isArray(list)) owner.opened(list);
}

export function applyAllowance(json: Json, owner: UpdateHooks): void {
  const rate = readAllowance(json);
  if (rate !== undefined) owner.push((stub) => ({ verb: "relay-granted", stub, rate }));
}

/** Applies news of a peer's login or permission. */
export function applyPeerUpdate({ body = {} }: Json, owner: UpdateHooks, relay: Relay | undefined): void {
  const { handle, peer, user, info, inNode, revoked, permitted } = body;
  if (permitted) owner.permitted?.(body);
  if (typeof peer !== "string") return;
  if (revoked) owner.revoked?.(peer);
  else relay?.identify(handle as number, { peer, ...(owner.home && { user: readUser(user), info }), inNode: !!inNode });
}
