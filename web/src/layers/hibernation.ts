// How consumers, memberships and logs outlast an instance of a Durable Object (docs/internals/worker-protocol.md).
// cloudflare/resources.ts has the other side.
import type { Outgoing, Port } from "./port.ts";

export type ResourceKind = "consumer" | "temporary queue" | "room" | "log" | "log follower";

/** Something that a layer holds at the node. */
export interface Resource<State> {
  /** An address below the runtime's URL that nothing else uses. */
  readonly address: string;
  ended(): boolean;
  /** It has work that is only in memory. */
  busy?(): boolean;
  /** JSON for the next instance. It is stored with each commit; `idle` marks the last one before hibernation. */
  save?(idle: boolean): State;
  /** The message from `address` that ends it at the node, if the next instance does not continue it. */
  ending?(): Pick<Outgoing, "to" | "value">;
}

/** The place of one resource in the stored state. */
export interface Slot<State> {
  /** What the same call has left in the previous instance. */
  readonly saved: State | undefined;
  /** When that instance may first have been without the node, as of `Date.now`. Undefined if its socket is still open. */
  readonly lostAt: number | undefined;
  /** Ends that instance's resource at the node, because it cannot be continued. */
  discard(): void;
  fill(resource: Resource<State>): void;
}

export interface Hibernation {
  /** Replaces `Self.run` towards the services, for which the instances are one run. */
  readonly run: string;
  /** Runs a call that creates a resource. `name` identifies it among those of its kind. */
  setUp<State, T>(kind: ResourceKind, name: string, create: (slot: Slot<State>) => Promise<T>): Promise<T>;
  /** Keeps a message whose listener `onStart` may yet add. False if it can be delivered now. */
  hold(address: string, deliver: () => void): boolean;
  /** JSON for the stored state. */
  save(): unknown;
}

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
