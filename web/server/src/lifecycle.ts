// Starts, kills and stops one node, in the order of the calls.
import type { Launch } from "./protocol.ts";
import { Supervisor } from "./supervisor.ts";

export class Lifecycle {
  #supervisor?: Supervisor;
  #dataDeleted = false;
  #lastStep: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly launch: Launch,
    private readonly log?: (line: string) => void,
  ) {}

  /** Returns the node's URL. */
  start(): Promise<string> {
    return this.#enqueue(async () => {
      if (this.#dataDeleted) {
        throw new Error("restart: stop() has deleted the temporary data folder; for an outage, use kill()");
      }
      this.#supervisor ??= new Supervisor(this.log);
      return this.#supervisor.request({ type: "start", launch: this.launch });
    });
  }

  kill(): Promise<void> {
    return this.#enqueue(async () => {
      await this.#supervisor?.request({ type: "kill" });
    });
  }

  stop(): Promise<void> {
    return this.#enqueue(async () => {
      const supervisor = this.#supervisor;
      this.#supervisor = undefined;
      this.#dataDeleted = this.launch.data === true;
      await supervisor?.request({ type: "stop" });
    });
  }

  #enqueue<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#lastStep.then(step, step);
    this.#lastStep = result;
    return result;
  }
}
