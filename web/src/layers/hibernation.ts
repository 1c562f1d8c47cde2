// How consumers, memberships and logs outlast an instance of a Durable Object (docs/internals/worker-protocol.md).
// cloudflare/resources.ts has the other side.
import type { ResourceKind, Slot } from "../base/resource.ts";
import type { Port } from "./port.ts";

/** Calls `create`, with a slot if the runtime hibernates. */
export function setUp<State, T>(
  port: Port,
  kind: ResourceKind,
  name: string,
  create: (slot?: Slot<State>) => Promise<T>,
): Promise<T> {
  return port.hibernation?.setUp(kind, name, create) ?? create();
}

/** The run that the node's services know. */
export function runOf(port: Port): string {
  return (port.hibernation ?? port.self()).run;
}

/** Whether retries must wait for the change `up`, because they would keep an object awake for a whole outage. */
export function awaitsNode(port: Port): boolean {
  if (!port.hibernation) return false;
  const { error, up } = port.node();
  return !!error && !up;
}
