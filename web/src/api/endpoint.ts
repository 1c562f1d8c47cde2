import { markRaw } from "../base/frameworks.ts";
import type { Client } from "./client.ts";
import type { ListenOptions, RequestOptions, SendOptions, Sent } from "../base/options.ts";
import type { Inbox, Listener } from "./inbox.ts";
import type { Untyped } from "../base/message.ts";
import type { AddressIn, AddressOf, MessageAt, ProgressFrom, ResponseFrom, ValueTo } from "./schema.ts";

/** A registered address. Read its messages with `listen` or `for await`; unread messages slow their sender down. */
export class Endpoint<in out App = Untyped, in out Name = Untyped> implements AsyncIterable<MessageAt<App, Name>> {
  declare readonly address: AddressOf<App, Name>;
  readonly #client: Client;
  readonly #inbox: Inbox;
  #ready: Promise<void> | undefined;

  /** @internal */
  constructor(client: Client, inbox: Inbox) {
    markRaw(this);
    this.#client = client;
    this.#inbox = inbox;
    Object.defineProperty(this, "address", { enumerable: true, get: () => inbox.address });
  }

  /**
   * Resolves when others can reach this address. Rejects with the cause, such as `name-taken`, `too-many`,
   * `unauthorized` or `no-message-node`. The runtime keeps trying: after a rejection, read it again for a new promise.
   */
  get ready(): Promise<void> {
    if (!this.#ready) {
      this.#ready = this.#client.endpoints.ready(this.#inbox);
      this.#ready.catch(() => (this.#ready = undefined));
    }
    return this.#ready;
  }

  /**
   * Calls `listener` with each message, one at a time by default. Returns a function that removes it. A message is
   * acknowledged when all listeners have finished; without `keep` or `store`, a request earlier, by its final reply.
   * A `for await` loop gets messages only while there is no listener. In such a loop, a send to the current sender
   * fails with `deadlock` if it has held up others and is a second old.
   */
  listen(listener: Listener<MessageAt<App, Name>>, options?: ListenOptions): () => void {
    return this.#inbox.listen(listener, options);
  }

  /** Like `Runtime.send`, from this address. */
  send<To extends AddressIn<App>>(to: To, value: ValueTo<App, To>, options: SendOptions = {}): Promise<Sent> {
    return this.#client.send(this.#inbox.address, to, value, options);
  }

  /** Like `Runtime.request`, from this address. */
  request<To extends AddressIn<App>>(
    to: To,
    value: ValueTo<App, To>,
    options: RequestOptions<ProgressFrom<App, To>> = {},
  ): Promise<ResponseFrom<App, To>> {
    return this.#client.request(this.#inbox.address, to, value, options);
  }

  /** Unregisters the address. Queued messages are refused with `no-listener`, and `for await` loops end. */
  close(): void {
    this.#client.endpoints.close(this.#inbox);
  }

  [Symbol.asyncIterator](): AsyncIterator<MessageAt<App, Name>, undefined> {
    return this.#inbox.iterator();
  }
}
