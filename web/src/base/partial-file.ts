// What the stream layer needs from a place that stores incoming files (docs/internals/stored-formats.md).
import type { Bytes } from "./bytes.ts";

/** A partial file that was not written to for this long is deleted. */
export const partialFileLifetime = 7 * 24 * 3_600_000;

export interface PartialFiles<Result> {
  /** The same for all objects that stand for one place. */
  readonly place: string;
  /**
   * Opens or creates a file, and locks it. Resolves with undefined if it is locked already.
   * A `temporary` file cannot be resumed. `owner` stands for the receiving user, for a place that users share.
   */
  open(name: string, temporary: boolean, owner?: string): Promise<PartialFile<Result> | undefined>;
}

/** The first bytes of a file. Calls do not overlap, and `truncate` comes once, before the first `append`. */
export interface PartialFile<Result> {
  /** The length when it was opened. */
  readonly size: number;
  read(start: number, end: number): Promise<Bytes>;
  /** False only if so many more bytes certainly do not fit. */
  hasRoomFor(bytes: number): Promise<boolean>;
  truncate(size: number): Promise<void>;
  append(bytes: Bytes): Promise<void>;
  /**
   * Turns it into the finished file, once `verify` has read it back: locks do not keep other programs out. If that
   * fails, `close` follows.
   */
  finish(verify: (read: PartialFile<Result>["read"]) => Promise<void>): Promise<Result>;
  /** Stores what it still can, or deletes the file, and unlocks it. */
  close(keep: boolean): Promise<void>;
}
