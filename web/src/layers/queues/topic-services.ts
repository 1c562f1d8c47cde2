import type { Port } from "../port.ts";
import type { Requests } from "./requests.ts";

/** In a cluster, each node serves the non-durable subscriptions of its own clients. This follows the runtime's node. */
export class TopicServices {
  /** How often the runtime has turned to another node's service. */
  moves = 0;
  readonly #port: Port;
  readonly #owner: Requests;
  #current: Requests | undefined;

  constructor(port: Port, owner: Requests) {
    this.#port = port;
    this.#owner = owner;
    port.watch((change) => {
      if (change === "up" && this.#current) this.find();
    });
  }

  /** The service that may have consumers of this runtime. */
  get used(): Requests | undefined {
    return this.#current;
  }

  /** Returns that of the latest node, if it has one, and ends the requests to an earlier one. */
  find(): Requests | undefined {
    const { topics } = this.#port.node();
    if (topics === this.#current?.service) return this.#current;
    this.#current?.abandon();
    this.#current = topics ? this.#owner.at(topics) : undefined;
    this.moves++;
    return this.#current;
  }
}
