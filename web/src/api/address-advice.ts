import { isPublishAddress, nameOf } from "../base/address.ts";
import { inMicrotask } from "../base/async.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import { probeId } from "../core/call.ts";
import type { Home } from "../core/home.ts";
import type { Posted } from "../core/outbox.ts";

// Ever new addresses must fill neither memory nor the console.
const maxWarned = 256;
const publishRule = "a publish address, like every NAME/status, NAME/changes, NAME/registration and NAME/children/...";

/** Reports the uses of an address that most likely do not do what the application means. */
export class AddressAdvice {
  readonly #home: Home;
  readonly #listensAt: (address: string) => boolean;
  readonly #warn: (warning: Warning) => void;
  readonly #warned = new Set<string>();

  constructor(home: Home, listensAt: (address: string) => boolean, warn: (warning: Warning) => void) {
    this.#home = home;
    this.#listensAt = listensAt;
    this.#warn = warn;
  }

  /** Examines a message that is about to leave as plain JSON. Returns the error for a request that nobody can answer. */
  checkPublication({ to, id, path, call }: Posted): HyrouteError | undefined {
    if (!call || path === "local" || !isPublishAddress(to)) return undefined;
    if (id !== undefined && (!call.type || call.type === "event")) {
      const text = `${to} is ${publishRule}, so its listeners cannot respond; use another path`;
      return new HyrouteError("unsupported-address", text);
    }
    const hasType = call.type && call.id !== probeId;
    if (!hasType && !call.replyTo && !this.#ownsName(to)) this.#warnOfPublishAddress(to);
    return undefined;
  }

  /** Examines a new listener. `short` says that the application gave a name, and not a whole address. */
  checkSubscription(address: string, short: boolean): void {
    if (!isPublishAddress(address) || address === `${nameOf(address)}/registration`) return;
    if (short || address.endsWith("/*") || this.#ownsName(address)) this.#warnOfPublishAddress(address);
  }

  /** Examines the sender of a message that the policy has refused. */
  checkBlocked(from: string): void {
    if (nameOf(from) !== `hyperty://${this.#home.domain}/destinations`) return;
    const text = "blocked by this runtime's policy; queues, topics and rooms need a rule that allows this source";
    this.#warnOnce("refused", from, text);
  }

  #ownsName(address: string): boolean {
    const name = nameOf(address);
    return this.#listensAt(name) || this.#listensAt(`${name}/*`) || name === this.#home.url;
  }

  #warnOfPublishAddress(address: string): void {
    // Other schemes are those of reTHINK's data objects.
    if (!/^(?:hyperty|runtime):/.test(address)) return;
    const effect = "any client can listen there, and no wildcard matches it; for private messages use another path";
    this.#warnOnce("publish-address", address, `${publishRule}: ${effect}`);
  }

  #warnOnce(code: Warning["code"], address: string, text: string): void {
    if (this.#warned.has(address) || this.#warned.size >= maxWarned) return;
    this.#warned.add(address);
    // The core may be in the middle of a step, during which no application code may run.
    inMicrotask(() => this.#warn({ code, text: `${address} is ${text}` }));
  }
}
