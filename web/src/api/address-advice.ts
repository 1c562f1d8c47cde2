import { domainOf, isPublishAddress, nameOf } from "../base/address.ts";
import { inMicrotask } from "../base/async.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import type { Home } from "../core/home.ts";
import type { Posted } from "../core/outbox.ts";

// Ever new addresses must fill neither memory nor the console.
const maxWarned = 256;
// A full name is meant as it is, and the node's own topics hold IDs, in which a slash is common.
const mqttSpelling = /^(?![\w-]+:\/\/|\$\w+\.).*(?:\/|(?:^|\.)\+(?:\.|$))/;

/** Reports the uses of an address that cannot do what the application means. */
export class AddressAdvice {
  readonly #home: Home;
  readonly #warn: (warning: Warning) => void;
  readonly #mayUse: (domain: string) => boolean;
  readonly #warned = new Set<string>();
  #warnedOfSpelling = false;

  /** `mayUse` tells the other domains that the options or the policy's rules may allow. */
  constructor(home: Home, warn: (warning: Warning) => void, mayUse: (domain: string) => boolean) {
    this.#mayUse = mayUse;
    this.#home = home;
    this.#warn = warn;
  }

  /** Examines a message that is about to leave as plain JSON. Returns the error for a request that nobody can answer. */
  checkPublication({ to, id, path, call }: Posted): HyrouteError | undefined {
    if (!call || id === undefined || path === "local" || !isPublishAddress(to)) return undefined;
    if (call.type && call.type !== "event") return undefined;
    return new HyrouteError("unsupported-address", `${to} is a publish address, so its listeners cannot respond`);
  }

  /** The core has one code for all refusals. `byNode` says that the node has just turned a frame away. */
  explainRefusal({ to, path }: Posted, byNode: boolean, maybe: boolean): HyrouteError {
    const error = (reason: string, text: string): HyrouteError =>
      new HyrouteError("refused", `message to ${to}: ${text}`, { reason, maybe });
    if (byNode) return error("messaging-rules", "the node's rules (auth.messaging) keep these users apart");
    const [domain, own] = [domainOf(to), this.#home.domain];
    if (domain !== own && !to.startsWith("global:") && !this.#mayUse(domain))
      return error("other-domain", `it is not in ${own} or a domain of the nodes option; a name alone means ${own}`);
    return error("policy", `refused by ${path ? "the receiver's" : "this runtime's"} policy`);
  }

  /** Examines a topic's short name. It warns only once, because a program may have a topic for each device. */
  checkTopic(name: string): void {
    if (this.#warnedOfSpelling || typeof name !== "string" || !mqttSpelling.test(name)) return;
    this.#warnedOfSpelling = true;
    const text =
      `/ and + are ordinary characters by default, so ${name} is not the MQTT topic of that name; ` +
      "write . for /, and * for +";
    this.#warn({ code: "mqtt-spelling", text });
  }

  /** Examines the sender of a message that the policy has refused. */
  checkBlocked(from: string): void {
    if (nameOf(from) !== `hyperty://${this.#home.domain}/destinations`) return;
    if (this.#warned.has(from) || this.#warned.size >= maxWarned) return;
    this.#warned.add(from);
    const advice = "queues, topics and rooms need a rule that allows this source";
    const text = `${from} is blocked by this runtime's policy; ${advice}`;
    // The core may be in the middle of a step, during which no application code may run.
    inMicrotask(() => this.#warn({ code: "refused", text }));
  }
}
