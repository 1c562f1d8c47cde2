import { inCurrentZone } from "../base/frameworks.ts";
import type { CoreEvents, RuntimeStatus } from "../core/events.ts";
import { report } from "../base/report.ts";
import type { IncomingStream } from "../layers/streams/types.ts";
import type { Message } from "../base/message.ts";

/** What a runtime tells by `on`. */
export interface RuntimeEvents<Received = Message> extends CoreEvents {
  /** A message to the runtime's own address. */
  message: Received;
  /** A stream is offered to one of this runtime's addresses. */
  stream: IncomingStream;
}

type Handler<T> = (event: T) => unknown;

// Lost data and a hanging program must not go unseen.
const printedCodes = ["missed", "undelivered", "session-not-kept", "slow-handler", "name-taken"];

/** Calls whoever wants to hear of something. */
export class Emitter {
  readonly listeners = new Set<readonly [name: string, handler: Handler<never>]>();
  readonly #nodes = new Map<string, RuntimeStatus>();

  on<Name extends keyof RuntimeEvents>(name: Name, handler: Handler<RuntimeEvents[Name]>): () => void {
    const listener = [name, inCurrentZone(handler)] as const;
    this.listeners.add(listener);
    if (name === "status") for (const status of this.#nodes.values()) (handler as Handler<RuntimeStatus>)(status);
    return () => this.listeners.delete(listener);
  }

  /** Forgets the node states that new `status` handlers are told. */
  forgetNodes(): void {
    this.#nodes.clear();
  }

  /** Emits a warning. One that reports a loss or a wait is printed if it has no handler. */
  readonly warn = (warning: RuntimeEvents["warning"]): void => {
    if (printedCodes.includes(warning.code)) this.warnVisibly(warning);
    else this.emit("warning", warning);
  };

  /** Emits a warning, and prints it if it has no handler. */
  warnVisibly(warning: RuntimeEvents["warning"]): void {
    const handled = [...this.listeners].some(([name]) => name === "warning");
    if (handled) this.emit("warning", warning);
    else console.warn(`hyroute: ${warning.text}`);
  }

  emit<Name extends keyof RuntimeEvents>(name: Name, event: RuntimeEvents[Name]): void {
    const { domain } = event as { domain?: string };
    if (domain) this.#nodes.set(domain, event as RuntimeStatus);
    // The core may start before `connect` returns.
    else if ((event as RuntimeStatus).kind === "module" && (event as RuntimeStatus).status === "live") this.#nodes.set("", event as RuntimeStatus);
    for (const [wanted, handler] of [...this.listeners]) {
      if (wanted !== name) continue;
      try {
        (handler as Handler<RuntimeEvents[Name]>)(event);
      } catch (cause) {
        report(cause);
      }
    }
  }
}

