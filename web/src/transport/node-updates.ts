// Applies what a node tells a client unasked: in an `update`, or in the answer to an `open`.
import { type Json, readUser } from "../base/json.ts";
import { readAllowance } from "./node-messages.ts";
import type { NodeStubOptions } from "./node-stub.ts";
import type { Relay } from "./relay.ts";

export function applyIceServers(json: Json, owner: NodeStubOptions): void {
  const list = json.body?.iceServers;
  if (Array.isArray(list)) owner.opened(list);
}

export function applyAllowance(json: Json, owner: NodeStubOptions): void {
  const rate = readAllowance(json);
  if (rate !== undefined) owner.push((stub) => ({ verb: "relay-granted", stub, rate }));
}

/** Applies news of a peer's login or permission. */
export function applyPeerUpdate({ body = {} }: Json, owner: NodeStubOptions, relay: Relay | undefined): void {
  const { handle, peer, user, revoked, permitted } = body;
  if (permitted) owner.permitted?.(body);
  if (typeof peer !== "string") return;
  if (revoked) owner.revoked?.(peer);
  else if (owner.home) relay?.identify(handle as number, peer, readUser(user));
}
