import type { DurableObject } from "cloudflare:workers";
import type { AddressIn, MessageAt, NameIn, ProgressFrom, ResponseFrom, ValidSchema, ValueTo } from "../api/schema.ts";
import type { Message, Untyped } from "../base/message.ts";
import type { RequestOptions, SendOptions, Sent } from "../base/options.ts";
import type { Runtime } from "../runtime.ts";
import type { AlarmInfo } from "./alarms.ts";
import { interceptEvents } from "./events.ts";
import { hideNodeSockets } from "./node-link.ts";
import { type ObjectOptions, ObjectRuntime } from "./object-runtime.ts";
import { GatedObject, gateRpc } from "./rpc.ts";
import { shareStorage } from "./shared-storage.ts";

/**
 * A Durable Object with the address `hyperty://<domain>/<its name>`. It hibernates when idle, wakes on a message, and
 * keeps its key and sessions in its storage. Extend it and write `onMessage`.
 */
export class HyrouteObject<
  Env = unknown,
  App extends ValidSchema<App> = Untyped,
  Own extends NameIn<App, "endpoints"> = Untyped,
> extends GatedObject<Env> {
  /** Override this to pass options to the runtime. */
  readonly options: ObjectOptions = {};
  readonly #host: ObjectRuntime = ObjectRuntime.serving(this.ctx, this.env, this);

  constructor(...parameters: ConstructorParameters<typeof DurableObject<Env>>) {
    super(...parameters);
    shareStorage(this.ctx.storage, this.#host);
    hideNodeSockets(this.ctx);
    interceptEvents(this, this.#host);
    gateRpc(this, this.ctx, (method) => method !== "destroy" && !this.#host.ready && this.#host.start());
    if (this.onMessage.length > 1) {
      console.warn(`hyroute: ${new.target.name}.onMessage gets one argument, with value, from and reply`);
    }
  }

  /** The object's name, which is the last part of its address. */
  get name(): string {
    return this.#host.rendezvous.name;
  }

  /**
   * Runs each time the object is created or wakes. The other handlers and RPC methods wait for it. If it throws, the
   * next event runs it again. A subscription gets its retained messages again at each start, and a log's reader begins
   * where `read` says, so store its position.
   */
  onStart(_me: Runtime<App, Own>): unknown {
    return undefined;
  }

  /** Handles a message to the object's address. If the returned promise rejects, so does the send. */
  onMessage(message: MessageAt<App, Own>): unknown {
    if (message.wantsReply) void (message as Message).reply("the object has no onMessage method", { code: 501 });
    throw new Error(`${this.constructor.name} got a message, but has no onMessage method`);
  }

  /** Handles an HTTP request, unless the class has a `fetch` method. */
  onRequest(_request: Request): Response | Promise<Response> {
    return new Response("Not found", { status: 404 });
  }

  /** Handles the alarm set with `ctx.storage.setAlarm`, unless the class has an `alarm` method. */
  onAlarm(_info: AlarmInfo): unknown {
    throw new Error(`${this.constructor.name} set an alarm, but has no onAlarm method`);
  }

  /** The object's runtime, which is started if necessary. */
  runtime(): Promise<Runtime<App, Own>> {
    return this.#host.runtime();
  }

  /** Sends from the object's address. The message is stored, so it needs no `await` to survive an eviction. */
  send<To extends AddressIn<App>>(to: To, value: ValueTo<App, To>, options?: SendOptions): Promise<Sent> {
    return this.#host.call((me) => me.send(to, value, options));
  }

  /** Sends a request from the object's address and waits for the response. */
  request<To extends AddressIn<App>>(
    to: To,
    value: ValueTo<App, To>,
    options?: RequestOptions<ProgressFrom<App, To>>,
  ): Promise<ResponseFrom<App, To>> {
    return this.#host.call((me) => me.request(to, value, options));
  }

  /**
   * Disconnects and deletes all storage, including the key and pending messages. A later message starts afresh. Running
   * jobs have 25 s to finish, and count as done if the name is used again before that. Durable subscriptions stay at
   * the node.
   */
  destroy(): Promise<void> {
    return this.#host.destroy();
  }
}
