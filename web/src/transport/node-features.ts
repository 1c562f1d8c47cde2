// stubs/features.go has the same list.
import type { Json } from "../base/json.ts";

/** What a node can do, as its handshake says. */
export interface NodeFeatures {
  /** It stores prekeys. */
  readonly prekeys?: boolean;
  /** It tells when a direct peer loses its permission. */
  readonly permits?: boolean;
  /** It echoes marks, reports backlogs, and answers while a long upload arrives. compat(0.5.0) */
  readonly marks?: boolean;
  /** Identifies its process. With that, a re-open counts as an open if its session is gone. compat(0.5.0) */
  readonly run?: unknown;
  /** It offers notices of lost state. compat(0.6.0) */
  readonly recheck?: boolean;
  /** The address of its own service for plain subscriptions, in a cluster. compat(0.8.0) */
  readonly topics?: string | undefined;
  readonly topicsPrekey?: unknown;
}

/** A supervised socket gets no marks, whose echoes would wake a hibernating object. */
export function readFeatures({ body }: Json, supervised: boolean | undefined): NodeFeatures {
  const { prekeys, permits, marks, run, recheck, topics, topicsPrekey } = body ?? {};
  return {
    prekeys: prekeys === true,
    permits: permits === true,
    marks: marks === true && !supervised,
    run,
    recheck: recheck === true,
    topics: typeof topics === "string" ? topics : undefined,
    topicsPrekey,
  };
}
