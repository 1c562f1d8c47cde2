// stubs/features.go has the same list.
import type { Json } from "../base/json.ts";

/** The protocol of this build. A node with a lower one is refused. internal/protocol has the same number. */
export const protocol = 2;

/** What a node says of itself in its handshake. */
export interface NodeFeatures {
  /** It measures the socket. A supervised one gets no marks, whose echoes would wake a hibernating object. */
  readonly marks?: boolean;
  /** Identifies its process. */
  readonly run?: unknown;
  /** The address of its own service for non-durable subscriptions, in a cluster. */
  readonly topics?: string | undefined;
  readonly topicsPrekey?: unknown;
}

export function readFeatures({ body }: Json, supervised: boolean | undefined): NodeFeatures {
  const { run, topics, topicsPrekey } = body ?? {};
  return { marks: !supervised, run, topics: typeof topics === "string" ? topics : undefined, topicsPrekey };
}
