import type { Warning } from "../base/errors.ts";
import type { Path, Status } from "../base/lines.ts";
import type { DirectFailure } from "../transport/direct-failure.ts";

/** The events of a runtime that come from its core and its connections. */
export interface CoreEvents {
  /** Messages to and from a peer take another path now. */
  path: { readonly peer: string; readonly path: Path; readonly reason: string };
  /**
   * A peer that this runtime has a session with is gone (`disconnected`: its node does not know it, and it does not
   * answer on a direct connection), or is back (`live`: something came from it, or it registered again).
   */
  presence: { readonly peer: string; readonly status: "live" | "disconnected"; readonly reason: string };
  /** The session with a peer restarted. `doubt` is the number of sent messages that failed with `maybe`. */
  reset: { readonly peer: string; readonly doubt: number; readonly reason: string };
  /** A peer restarted its session, so messages from that peer may be missing. */
  gap: { readonly peer: string };
  /** A connection or the module changed its state. A new handler is told the states of the nodes at once. */
  status: RuntimeStatus;
  /** Something went wrong that no caller waits for. */
  warning: Warning;
}

/** The state of the connection to a domain's node, of a direct connection, or of the module. */
export type RuntimeStatus =
  | { readonly kind: "node"; readonly domain: string; readonly status: Status; readonly reason: string }
  | {
      readonly kind: "peer";
      readonly peer: string;
      readonly status: Status;
      readonly reason: string;
      /** Set with the status `failed` if the peer refused, or no path to it was found. */
      readonly failure?: DirectFailure;
    }
  | { readonly kind: "module"; readonly status: "live" | "failed"; readonly reason: string };
