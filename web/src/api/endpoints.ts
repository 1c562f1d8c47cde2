import { type Code, HyrouteError, type Warning } from "../base/errors.ts";
import type { Event } from "../base/lines.ts";
import { checkOptions } from "../base/option-names.ts";
import { concurrencyOf, type ListenOptions } from "../base/options.ts";
import { report } from "../base/report.ts";
import type { Sequencer } from "../base/sequencer.ts";
import type { Home } from "../core/home.ts";
import { Inbox, type InboxHooks, type Listener, listenOptions } from "./inbox.ts";
import type { Readiness } from "./readiness.ts";

const refusals: Readonly<Record<string, string>> = {
  "too-many": "a runtime can listen at 100,000 addresses at most",
  refused: "its domain is neither in the nodes option nor allowed by the policy",
  "unsupported-address": "it names a whole domain, a node service, a queue, a topic or another runtime",
};

export interface EndpointTableOptions extends Omit<InboxHooks, "failed"> {
  home: Home;
  readiness: Readiness;
  /** Sends that have not reached the core yet. */
  sends: Sequencer;
  push(event: Event): void;
  warn(warning: Warning): void;
}

/** The addresses that a runtime listens at. */
export class EndpointTable {
  readonly #options: EndpointTableOptions;
  readonly #hooks: InboxHooks;
  readonly #inboxes = new Map<string, Inbox>();
  readonly #endings = new WeakMap<Inbox, HyrouteError>();

  constructor(options: EndpointTableOptions) {
    this.#options = options;
    this.#hooks = {
      ...options,
      failed({ address, closed }, cause) {
        // Closing the runtime rejects the calls that listeners await. That is a normal shutdown.
        if (closed && cause instanceof HyrouteError && cause.code === "closed") return;
        options.warn({ code: "listener", text: `a listener of ${address} threw`, cause });
        report(cause);
      },
    };
  }

  get(address: string): Inbox | undefined {
    return this.#inboxes.get(address);
  }

  list(): Inbox[] {
    return [...this.#inboxes.values()];
  }

  /** Registers a name or an address. Throws `bad-address` or `bad-option`. */
  open(name: string, listener?: Listener, options?: ListenOptions): Inbox {
    checkOptions("register", options, listenOptions);
    const { home, push } = this.#options;
    const address = home.resolve(name);
    if (this.#inboxes.has(address))
      throw new HyrouteError("bad-address", `${address} is already registered in this runtime`);
    const inbox = new Inbox(address, this.#hooks);
    inbox.concurrency = concurrencyOf(options) ?? 1;
    if (listener) inbox.listen(listener);
    this.#inboxes.set(address, inbox);
    if (!home.undecided(address)) push({ verb: "endpoint-registered", address });
    return inbox;
  }

  ready(inbox: Inbox): Promise<void> {
    return this.#options.readiness.wait(() => this.ending(inbox) ?? inbox.address);
  }

  /** Why an inbox is closed, if it is. */
  ending(inbox: Inbox): HyrouteError | undefined {
    return this.#endings.get(inbox);
  }

  /** Closes an inbox and unregisters its address. */
  close(inbox: Inbox): void {
    if (inbox.closed) return;
    const { address } = inbox;
    this.end(inbox, new HyrouteError("closed", `endpoint ${address} is closed`));
    // The core rejects sends from an unregistered address, so the earlier ones go first.
    this.#options.sends.afterAll(() => {
      if (!this.#inboxes.has(address)) this.#options.push({ verb: "endpoint-unregistered", address });
    });
  }

  /** Closes an inbox without telling the core. Its `ready` rejects with `error`. */
  end(inbox: Inbox, error: HyrouteError): void {
    this.#inboxes.delete(inbox.address);
    this.#endings.set(inbox, error);
    inbox.close();
    this.#options.readiness.changed();
  }

  /** The core refused an address. Refusals by the node are retried, and reported by Readiness. */
  refused(address: string, reason: string): void {
    const inbox = this.#inboxes.get(address);
    if (!inbox || !refusals[reason]) return;
    const text = `cannot register ${address}: ${refusals[reason]}`;
    this.end(inbox, new HyrouteError(reason as Code, text));
    this.#options.warn({ code: reason as Warning["code"], text });
  }

  /** Registers every endpoint under the confirmed domain. The core ignores those that it already has. */
  registerAll(): void {
    for (const inbox of this.list()) {
      const address = this.#options.home.correct(inbox.address);
      if ((this.#inboxes.get(address) ?? inbox) !== inbox) {
        this.end(inbox, new HyrouteError("bad-address", `${address} is already registered in this runtime`));
        continue;
      }
      this.#inboxes.delete(inbox.address);
      inbox.address = address;
      this.#inboxes.set(address, inbox);
      this.#options.push({ verb: "endpoint-registered", address });
    }
  }
}
