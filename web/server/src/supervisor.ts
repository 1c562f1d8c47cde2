// The caller's side of supervisor-main.ts.
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import type { Report, Request } from "./protocol.ts";

/** Reports whether the parent process is a test runner. Its workers can outlive it if it is killed. */
function isTestWorker(): boolean {
  const { NODE_TEST_CONTEXT, VITEST_WORKER_ID, JEST_WORKER_ID, TEST_WORKER_INDEX } = process.env;
  if (NODE_TEST_CONTEXT) return true;
  // Without a channel, the tests run in the runner itself.
  return Boolean(process.connected && (VITEST_WORKER_ID ?? JEST_WORKER_ID ?? TEST_WORKER_INDEX));
}

// Read early, because an orphan gets another parent.
const runnerArguments = isTestWorker() ? [String(process.ppid)] : [];

export class Supervisor {
  readonly #child: ChildProcess;
  /** Resolves with the reason, or with nothing after a clean exit. */
  readonly #ended: Promise<string | undefined>;
  #onAnswer?: (answer: Report) => void;

  constructor(log?: (line: string) => void) {
    this.#child = fork(join(__dirname, "supervisor-main.js"), runnerArguments, {
      // In a process group of its own, it outlives a SIGKILL of the caller's group.
      detached: true,
      // The caller's loaders and debugger are not meant for it, and reading certificates would slow its start.
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: "", NODE_EXTRA_CA_CERTS: undefined },
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.#ended = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("exit", (code, signal) => {
        if (code === 0) return resolve(undefined);
        this.#killGroup();
        resolve(signal ?? `exit code ${code}`);
      });
    });
    this.#child.on("message", (report: Report) => {
      if (report.type === "line") log?.(report.text);
      else if (report.type === "crashed") process.emitWarning(report.text);
      else this.#onAnswer?.(report);
    });
  }

  /** Returns the text of the answer. The supervisor keeps the caller's process alive only during a request. */
  async request(request: Request): Promise<string> {
    const answered = new Promise<Report>((resolve) => {
      this.#onAnswer = resolve;
    });
    const ended = this.#ended.then((reason): Report => {
      if (request.type === "stop" && !reason) return { type: "done", text: "" };
      return { type: "failed", text: `the hyroute node's supervisor has ended (${reason ?? "it got a signal"})` };
    });
    this.#child.ref();
    // Sending fails only if the supervisor has ended.
    this.#child.send(request, () => {});
    const answer = await Promise.race([answered, ended]);
    this.#child.unref();
    this.#child.channel?.unref?.(); // Bun lacks the method
    if (answer.type === "failed") throw new Error(answer.text);
    return answer.text;
  }

  /** Ends the node of a supervisor that was killed. */
  #killGroup(): void {
    try {
      process.kill(-this.#child.pid!, "SIGKILL");
    } catch {
      // No node was running, or this is Windows, where Node.js ends a child with its parent.
    }
  }
}
