import { EarlyCopies, type SavedCopies } from "./early-copies.ts";
import type { Recipient } from "./log.ts";
import type { Opener, SavedOpener, Secret } from "./secret.ts";

/** What this member has exchanged with the one with this `id`, under whatever numbers the node has listed that. */
export interface History extends Recipient {
  /** The highest batch received from it. */
  last: number;
  /** It was told, or can tell, which broadcast is its first. */
  started: boolean;
  readonly opener: Opener | undefined;
  early?: EarlyCopies | undefined;
}

export interface SavedHistory extends Omit<History, "opener" | "early"> {
  readonly opener: SavedOpener | undefined;
  readonly early: SavedCopies | undefined;
}

export function saveHistory(history: History): SavedHistory {
  return { ...history, opener: history.opener?.save(), early: history.early?.save() };
}

export function restoreHistory(saved: SavedHistory, secret: Secret | undefined): History {
  const opener = secret?.opener(saved.id);
  opener?.restore(saved.opener!);
  return { ...saved, opener, early: saved.early && new EarlyCopies(saved.early) };
}
