import { markRaw } from "./base/frameworks.ts";
import { domainOf } from "./base/address.ts";
import type { Client } from "./api/client.ts";
import { DestinationHandles } from "./api/destination-handles.ts";
import { restoredByApplication } from "./api/layers.ts";
import { checkNoOptions, checkOptions, type OptionNames } from "./base/option-names.ts";
import { badOption, type ListenOptions, type RequestOptions, type SendOptions, type Sent } from "./base/options.ts";
import type { StreamOptions, StreamSent, StreamSource, StreamTarget } from "./layers/streams/types.ts";
import { warnIfUnknown } from "./base/unknown-names.ts";
import type { User } from "./base/user.ts";
import { encodeValue } from "./base/value.ts";
import type { JoinOptions, Room } from "./layers/rooms/types.ts";
import type { LogChanges } from "./layers/rooms/stored/types.ts";
import type { BrowsableQueue, Topic } from "./layers/queues/destinations.ts";
import { Endpoint } from "./api/endpoint.ts";
import { HyrouteError } from "./base/errors.ts";
import { fingerprint } from "./base/fingerprint.ts";
import type { RuntimeEvents } from "./api/events.ts";
import { type Listener, listenOptions } from "./api/inbox.ts";
import type { Restored } from "./storage/saved-session.ts";
import type { Untyped } from "./base/message.ts";
import type { AddressIn, AddressOf, EndpointName, IfMatching, MessageAt, NameIn, ProgressFrom } from "./api/schema.ts";
import type { RegisteredAs, ReplyIn, ResponseFrom, RoomEntry, RoomState, RoomValue } from "./api/schema.ts";
import type { TopicsMatching, ValueIn, ValueTo } from "./api/schema.ts";
import type { Policy } from "./base/policy.ts";
import { explain, type Explanation, givePolicy } from "./core/questions.ts";
import { localClock } from "./core/rules.ts";
import { readStats, type RuntimeStats } from "./core/stats.ts";

const eventNames: (keyof RuntimeEvents)[] = ["stream", "path", "presence", "reset", "gap", "status", "warning"];

/**
 * A connected client with an address of its own. Created by `connect`.
 *
 * @typeParam App - The application's {@link Schema}. A typed runtime can be passed where a plain `Runtime` is expected.
 * @typeParam Own - The name under which the schema declares this runtime's own address. Default: `"*"`.
 */
export class Runtime<in out App = Untyped, in out Own = Untyped> implements AsyncIterable<MessageAt<App, Own>> {
  /** The address at which others reach this runtime. If the node was down at `connect`, read it after `ready`. */
  declare readonly address: AddressOf<App, Own>;

  /** The runtime URL: its domain and the fingerprint of its key. */
  declare readonly url: string;

  /** The fingerprint of the runtime's key, for people to compare and for others' `pins`. */
  readonly fingerprint: string;

  /** With `keep`: the messages that the previous page left unsettled, with their outcomes. */
  readonly restored: readonly Restored[];

  readonly #client: Client;
  readonly #own: Endpoint<App, Own>;
  readonly #destinations: DestinationHandles;

  /** @internal */
  constructor(client: Client, name: string, concurrency: number | undefined) {
    markRaw(this);
    this.#client = client;
    this.fingerprint = fingerprint(client.options.identity.id);
    this.#destinations = new DestinationHandles(client.port, client.layers.queues, client.options.identity.stable);
    client.own = client.endpoints.open(name, undefined, { concurrency: concurrency ?? 1 });
    this.#own = new Endpoint(client, client.own);
    this.restored = restoredByApplication(client.port, client.options.act?.restored);
    // Own properties, so that they can be spread, serialised and read through a Proxy.
    Object.defineProperties(this, {
      address: { enumerable: true, get: () => this.#own.address },
      url: { enumerable: true, get: () => client.options.home.url },
    });
  }

  /** @internal */
  get _user(): User {
    return this.#client.options.first.stub.login.owner;
  }

  /** For hyroute/react. @internal */
  _detachedLog(room: string, secret: string | undefined): LogChanges {
    return this.#client.layers.rooms().detachedLog(room, secret);
  }

  /** Resolves when others can reach `address`, or rejects with the cause. See `Endpoint.ready`. */
  get ready(): Promise<void> {
    return this.#own.ready;
  }

  /**
   * Listens at a full address, or at a name, which stands for `hyperty://<own domain>/<name>`. An address ending in
   * `/*` covers all addresses below it that have no endpoint of their own. Throws `bad-address` if the address is
   * invalid or already registered in this runtime.
   */
  register<Name extends EndpointName<App>>(
    nameOrAddress: Name,
    listener?: Listener<MessageAt<App, Name>>,
    options?: ListenOptions,
  ): Endpoint<App, RegisteredAs<App, Name>> {
    const client = this.#client;
    if (client.ended) throw client.ended;
    return new Endpoint(client, client.endpoints.open(nameOrAddress, listener, options));
  }

  /** Adds an event handler and returns a function that removes it. `options` apply to `message`. */
  on<Name extends keyof RuntimeEvents>(
    name: Name,
    handler: (event: RuntimeEvents<MessageAt<App, Own>>[Name]) => unknown,
    options?: ListenOptions,
  ): () => void {
    if (name === "message") return this.#own.listen(handler as Listener, options);
    checkOptions("on", options, listenOptions);
    warnIfUnknown("event", name, eventNames);
    return this.#client.options.emitter.on(name, handler as (event: RuntimeEvents[Name]) => unknown);
  }

  /**
   * Sends a value, as it is at the time of the call, to an address or to a name in the own domain. Resolves when the
   * receiver's listener has handled it. Rejects with a HyrouteError, whose `maybe` tells whether it may have arrived.
   */
  send<To extends AddressIn<App>>(to: To, value: ValueTo<App, To>, options?: SendOptions): Promise<Sent> {
    return this.#own.send(to, value, options);
  }

  /** Sends a value and waits for the response. Rejects like `send`, and with `no-answer` or `deadlock`. */
  request<To extends AddressIn<App>>(
    to: To,
    value: ValueTo<App, To>,
    options?: RequestOptions<ProgressFrom<App, To>>,
  ): Promise<ResponseFrom<App, To>> {
    return this.#own.request(to, value, options);
  }

  /**
   * Offers a file or other bytes of any size to the `stream` handler at `to` (docs/streams.md). Resolves when the
   * receiver has read everything. Rejects like `send`, and with `declined` or `interrupted`.
   */
  async sendStream(to: StreamTarget, source: StreamSource, given: StreamOptions = {}): Promise<StreamSent> {
    // A Node.js Readable that fails before it is read would end the process. Reading it reports the error.
    (source as { on?(event: string, handler: () => void): void })?.on?.("error", () => {});
    if (typeof given !== "object") throw badOption("options", "an object such as { name, progress }", given);
    const options = { ...given };
    const metadata = encodeValue({ metadata: options.metadata });
    const { home } = this.#client.options;
    const [from, remote] = [home.resolve(options.from ?? this.address), home.resolve(Object(to).address ?? to)];
    return this.#client.layers.streams().send(remote, source, { ...options, from }, metadata);
  }

  /** Joins a room, which exists while it has members. Resolves when its member list is known (docs/rooms.md). */
  async join<State = unknown, Name extends NameIn<App, "rooms"> = NameIn<App, "rooms">>(
    name: Name,
    options?: JoinOptions<RoomState<App, Name, State>>,
  ): Promise<Room<RoomState<App, Name, State>, RoomValue<App, Name>, RoomEntry<App, Name>>> {
    const client = this.#client;
    client.watchPage();
    return client.layers.rooms().join(name, options) as Promise<Room<Untyped>>;
  }

  /**
   * Adds an entry to a room's log without joining the room. The permission `append` is enough. It waits for a node that
   * is away, and resolves when the entry is stored. Entries keep the order of the calls. A room with a secret refuses.
   * It rejects with `unauthorized` if the node keeps refusing the login; with `maybe`, a later login may store it.
   */
  async append<Name extends NameIn<App, "rooms">>(room: Name, value: RoomEntry<App, Name>): Promise<void> {
    const client = this.#client;
    client.watchPage();
    await client.layers.rooms().detachedLog(room, undefined, true).appendWith(value, undefined);
  }

  /**
   * Calls the token function now, and resolves when the node has accepted the token. Its rights and `info` are then in
   * force, and rooms and consumers stay open as far as the rights allow. After a failure the old token stays in force.
   */
  async renewToken(): Promise<void> {
    const { login } = this.#client.options.first.stub;
    if (!login.renewable) throw new HyrouteError("bad-option", "renewToken needs a function as the option token");
    await this.ready;
    const failure = await login.renew();
    if (failure) throw failure;
  }

  /** A queue on the node, by name or URI (`queue:///orders`). An invalid name rejects with `bad-address` on use. */
  queue<Name extends NameIn<App, "queues">>(
    name: Name,
  ): BrowsableQueue<ValueIn<App, "queues", Name>, ReplyIn<App, Name>>;
  queue(name: string, none?: unknown): BrowsableQueue<Untyped, Untyped> {
    checkNoOptions("queue", none);
    return this.#destinations.get("queue", name) as BrowsableQueue<Untyped, Untyped>;
  }

  /** A topic or pattern that matches declared ones. It has the values of all of them. */
  topic<Name extends string>(
    name: Name & IfMatching<App, Name>,
  ): Topic<ValueIn<App, "topics", TopicsMatching<App, Name>>>;
  /** A topic on the node. */
  topic<Name extends NameIn<App, "topics">>(name: Name): Topic<ValueIn<App, "topics", Name>>;
  topic(name: string, none?: unknown): Topic<Untyped> {
    checkNoOptions("topic", none);
    this.#client.advice.checkTopic(name);
    return this.#destinations.get("topic", name) as Topic<Untyped>;
  }

  /** Creates a private queue for replies (`replyTo`). It is deleted when this runtime closes. */
  temporaryQueue(): Promise<BrowsableQueue> {
    return this.#destinations.temporary();
  }

  /** Reports how a message would be routed now, and why. Nothing is sent. Waits for a first connection if need be. */
  async explain(to: string, options: { wish?: "never" } = {}): Promise<Explanation> {
    checkOptions("explain", options, { wish: true } satisfies OptionNames<typeof options>);
    const { wish } = options;
    const client = this.#client;
    const { home } = client.options;
    const address = (): string => home.resolve(to);
    const domain = (): string => (home.undecided(address()) ? home.domain : domainOf(address()));
    const ask = (): Promise<Explanation> => explain(client.queries.ask, client.bridge.carriers, this.address, address(), wish);
    const undecided = home.undecided(address());
    const explanation = await ask();
    if (explanation.reason !== "no-message-node" && !undecided) return explanation;
    await client.readiness.attempted(() => (client.ended ? undefined : domain()));
    return ask();
  }

  /**
   * Replaces the rules for which messages may pass and how they travel (docs/policy.md); no argument removes them.
   * Invalid rules reject with `bad-option`, naming the rule and field, and the previous rules stay in force.
   */
  async setPolicy(rules?: Policy): Promise<void> {
    this.#client.loop.useClock(localClock);
    const problem = await givePolicy(this.#client.queries.ask, rules);
    if (problem) throw new HyrouteError("bad-option", problem);
    this.#client.port.usePolicy(rules);
  }

  /** Counters for each session, direct connection and room, the latest path changes, and what waits for handlers. */
  async stats(): Promise<RuntimeStats> {
    const { queries, bridge, layers, endpoints } = this.#client;
    const counted = await readStats(queries.ask, bridge.carriers, bridge.pathChanges);
    const { rooms, waiting } = layers.stats();
    return { ...counted, rooms, waiting: endpoints.list().reduce((sum, { queue }) => sum + queue.size, waiting) };
  }

  /** Rejects pending calls with `closed`, and releases names, consumers and connections, on the node too. */
  close(): Promise<void> {
    return this.#client.close();
  }

  /**
   * Closes for a deploy: running listeners, jobs and streams get 20 s to finish, and all other work goes to the next
   * run (docs/addresses.md, "Deploying a backend"). A reply that is made after its listener has returned gets 10 s.
   * Backends that ask each other can drain together. With a `store`, the runtime keeps its names and its messages.
   */
  drain(): Promise<void>;
  async drain(none?: unknown): Promise<void> {
    checkNoOptions("drain", none);
    return this.#client.drain();
  }

  [Symbol.asyncIterator](): AsyncIterator<MessageAt<App, Own>, undefined> {
    return this.#own[Symbol.asyncIterator]();
  }

  /** Probes all connections now. Call it when the network has changed; pages detect that by themselves. */
  networkChanged(): void {
    this.#client.loop.push({ verb: "network-changed" });
  }
}
