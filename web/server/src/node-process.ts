// One run of `hyroute serve`.
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { describeSpawnError } from "./binary.ts";
import type { Launch, Report } from "./protocol.ts";

const readyLine = /^The Message Node of .* is at (\S+)$/;
const keptLines = 50;
const startLimitSeconds = 120;
const stopLimitSeconds = 60;

export class NodeProcess {
  /** Resolves with the node's URL, or rejects with its output. */
  readonly ready: Promise<string>;
  readonly #ended: Promise<void>;
  readonly #child: ChildProcess;
  readonly #lastLines: string[] = [];
  #state: "starting" | "running" | "ending" = "starting";

  constructor({ binary, flags, cwd, env }: Launch, report: (report: Report) => void) {
    const child = spawn(binary, ["serve", ...flags], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
      windowsHide: true,
    });
    this.#child = child;
    this.#ended = new Promise((resolve) => child.on("close", () => resolve()));
    this.ready = new Promise((resolve, reject) => {
      const giveUp = () => reject(new Error(this.#describe(`was not ready after ${startLimitSeconds} s`)));
      setTimeout(giveUp, startLimitSeconds * 1000).unref();
      const onLine = (line: string) => {
        this.#remember(line);
        report({ type: "line", text: line });
        const url = readyLine.exec(line)?.[1];
        if (!url || this.#state !== "starting") return;
        this.#state = "running";
        resolve(url);
      };
      for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", onLine);
      child.on("error", (error) => reject(new Error(describeSpawnError(error))));
      child.on("close", (code, signal) => {
        const text = this.#describe(`ended with ${signal ?? `exit code ${code}`}`);
        if (this.#state === "running") report({ type: "crashed", text });
        else reject(new Error(text));
      });
    });
  }

  /** Resolves once the process has ended. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#state = "ending";
    this.#child.kill(signal);
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), stopLimitSeconds * 1000);
    await this.#ended;
    clearTimeout(timer);
  }

  #remember(line: string): void {
    this.#lastLines.push(line);
    if (this.#lastLines.length > keptLines) this.#lastLines.shift();
  }

  #describe(event: string): string {
    return [`the hyroute node ${event}`, ...this.#lastLines].join("\n");
  }
}
