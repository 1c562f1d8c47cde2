// The limits on parallel connections. p2p has the same values.
import { badOption } from "../../base/options.ts";

/** The most connections that carry data to one peer, and the default of `connectionsPerPeer`. */
export const maxConnectionsPerPeer = 16;
/** Replaces that limit on a path through TURN, where each connection takes allocations. */
export const maxThroughTurn = 4;
const maxExtras = 32;
const maxConnections = 64; // the core's limit on first connections

/** The limits that the parallel connections to all peers of a runtime share. */
export class ParallelLimits {
  readonly perPeer: number;
  /** The number of extra connections that exist. */
  extras = 0;
  readonly #firsts: { readonly size: number };

  constructor(perPeer: number, firstConnections: { readonly size: number }) {
    this.perPeer = perPeer;
    this.#firsts = firstConnections;
  }

  /** How many more extra connections may open. It is negative once first connections need the place of some. */
  get room(): number {
    return Math.min(maxExtras, maxConnections - this.#firsts.size) - this.extras;
  }
}

/** Throws if the option `connectionsPerPeer` is invalid. */
export function checkConnectionsPerPeer(count: number = maxConnectionsPerPeer): void {
  if (Number.isInteger(count) && count >= 1 && count <= maxConnectionsPerPeer) return;
  throw badOption("connectionsPerPeer", `an integer from 1 to ${maxConnectionsPerPeer}`, count);
}
