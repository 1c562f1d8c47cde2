// The messages between startNode and its supervisor process.
import type { NodeOptions } from "./types.ts";

export type Environment = Record<string, string | undefined>;

/** All that is needed to start a node. */
export interface Launch extends Pick<NodeOptions, "config" | "data"> {
  binary: string;
  flags: string[];
  cwd: string;
  env: Environment;
}

/** One request runs at a time. `start` and `kill` are answered by `done` or `failed`, and `stop` by exiting. */
export type Request = { type: "start"; launch: Launch } | { type: "kill" } | { type: "stop" };

export interface Report {
  type: "done" | "failed" | "line" | "crashed";
  /** The node's URL after a start, a line of its output, or an error message. */
  text: string;
}
