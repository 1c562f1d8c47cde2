import type { NodeFeatures } from "./node-features.ts";
import type { Questions } from "./node-questions.ts";
import type { Opening } from "./opening.ts";
import type { RelaySocket } from "./relay.ts";

/** One socket of a node stub. */
export interface Link extends RelaySocket {
  features: NodeFeatures;
  /** When the attempt is given up. */
  deadline: number;
  opening: Opening | undefined;
  nonce: string;
  state: "connecting" | "logging-in" | "live";
  nextId: number;
  questions: Questions;
  token?: string | undefined;
  refreshId?: number;
  reopenedAt?: number | undefined;
  untried: number; // URLs left in this attempt
  openingTimer?: ReturnType<typeof setInterval>;
  silentTicks: number;
  socketError?: string | undefined;
}

/** Whether frames and questions may be sent. They follow an `open` without waiting for its answer. */
export function takesFrames(link: Link | undefined): link is Link {
  return link?.state === "live" || link?.state === "logging-in";
}
