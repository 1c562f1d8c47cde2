// What the layers and a hibernating runtime know of each other. This file has only types.

import type { Edit } from "./edits.ts";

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
  ending?(): { readonly to: string; readonly value: unknown };
}

/** The place of one resource in the stored state. */
export interface Slot<State> {
  /** What the same call has left in the previous instance. */
  readonly saved: State | undefined;
  /** When that instance may first have been without the node, as of `wall`. Undefined if its socket is still open. */
  readonly lostAt: number | undefined;
  /** That instance ended without closing its runtime and lost its socket, so it may have crashed. */
  readonly interrupted: boolean;
  /** Whether the node has had no reason so far to forget the resource, so that it need not be asked. */
  intact(): boolean;
  /** Ends that instance's resource at the node, because it cannot be continued. `notice` replaces its usual message. */
  discard(notice?: Uint8Array): void;
  /** Precedes the handler of a delivery, which must await a promise. Throws if it has reset the object too often. */
  begin?(delivery: number, running: ReadonlySet<number>): Promise<void> | undefined;
  fill(resource: Resource<State>): void;
}

export interface Hibernation {
  /** Replaces `Self.run` towards the services, for which the instances are one run. */
  readonly run: string;
  /** Present once the object is destroyed. Resolves when a new one of that name starts. */
  readonly destroyed: Promise<void> | undefined;
  /** The wall clock in milliseconds, which unlike `Port.now` is the same for all instances. */
  wall(): number;
  /** Runs a call that creates a resource. `name` identifies it among those of its kind. */
  setUp<State, T>(kind: ResourceKind, name: string, create: (slot: Slot<State>) => Promise<T>): Promise<T>;
  /** Keeps a message whose listener `onStart` may yet add. False if it can be delivered now. */
  hold(address: string, deliver: () => void): boolean;
  /** The message that is being delivered has no effect outside the runtime, so its commit may wait for others. */
  ignored(): void;
  /** JSON for a whole stored state. */
  save(): unknown;
  /** Replaces `save` for a commit of changes: what is different from the last result of either. */
  saveEdits(): Edit[];
}
