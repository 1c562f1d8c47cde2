import { Client } from "./api/client.ts";
import type { ConnectOptions } from "./api/connect-options.ts";
import { Emitter } from "./api/events.ts";
import { aborted, deferred, onAbort } from "./base/async.ts";
import { hex } from "./base/bytes.ts";
import { HyrouteError, type Warning } from "./base/errors.ts";
import { Identity } from "./base/identity.ts";
import { badOption, concurrencyOf, duration } from "./base/options.ts";
import { User } from "./base/user.ts";
import { Door } from "./core/door.ts";
import { Home } from "./core/home.ts";
import { Machine } from "./core/machine.ts";
import { type CompiledModule, checkAllowed } from "./core/module.ts";
import { instantiate, isOwnPromise } from "./core/module-loader.ts";
import { warmUp } from "./core/rehearsal.ts";
import { lines } from "./core/trace.ts";
import { encodeOpen } from "./core/wire.ts";
import { Runtime } from "./runtime.ts";
import { believe, claimKey, recallDomain } from "./storage/keystore.ts";
import { LastAct } from "./storage/last-act.ts";
import type { SavedSession } from "./storage/saved-session.ts";
import { FirstStub } from "./transport/carriers.ts";
import { isPage } from "./transport/encryption/encryptor.ts";
import { prepareSuite } from "./transport/encryption/hpke.ts";
import { tokenSource } from "./transport/login.ts";
import type { Opening } from "./transport/opening.ts";
import { checkConnectionsPerPeer, maxConnectionsPerPeer } from "./transport/parallel/limits.ts";
import { prepare as prepareWebRtc } from "./transport/peer.ts";
import { Privacy } from "./transport/privacy.ts";
import { foreignNodeUrl, isLoopback, nodeUrls } from "./transport/url.ts";

const defaultReadyTimeout = 10_000;
// A module that has not arrived after so many ms leaves time to initialize WebRTC.
const slowModule = 50;

const ignore = (): void => undefined;

/** One URL, or those of a cluster. */
export type NodeUrls = string | URL | readonly (string | URL)[];

/** A saved session that follows its runtime. */
type Session = SavedSession & { client: Client; openFor(user: User): SavedSession };

/** The rest of `connect`, once its store, if any, is open. @internal */
export async function start(url: NodeUrls, options: ConnectOptions, session?: Session): Promise<Runtime> {
  const { signal, token, freshToken } = options;
  if (signal?.aborted) throw aborted("connect", signal);
  if (token !== undefined && typeof token !== "function" && !(typeof token === "string" && token.trim())) {
    throw badOption("token", "a non-empty string or a function", token);
  }
  if (freshToken !== undefined && (typeof freshToken !== "function" || typeof token !== "function")) {
    throw badOption("freshToken", "a function, beside a token function", freshToken);
  }
  concurrencyOf(options);
  duration("readyTimeout", options.readyTimeout);
  checkConnectionsPerPeer(options.connectionsPerPeer);
  checkAllowed(options.module);
  const startup = new Startup(nodeUrls(url), { ...options });
  const forget = signal && onAbort(signal, () => startup.cancel(aborted("connect", signal)));
  try {
    return await startup.run(session);
  } finally {
    forget?.();
  }
}

/** Starts a runtime: the socket, the key and the module in parallel, and once more if the domain was guessed wrong. */
class Startup {
  readonly #url: URL;
  readonly #urls: string;
  readonly #options: ConnectOptions;
  readonly #nodes: Map<string, string>;
  readonly #WebSocket: typeof WebSocket;
  readonly #privacy: Privacy;
  readonly #user: User;
  readonly #emitter = new Emitter();
  readonly #cancelled = deferred<never>();
  readonly #opening = deferred<Opening>();
  readonly #first: FirstStub;
  #client: Client | undefined;
  #failed = false;
  #awaitsHandshake = true;
  // Set once a core has started.
  #module: CompiledModule | undefined;

  constructor(urls: URL[], options: ConnectOptions) {
    this.#url = urls[0] as URL;
    this.#urls = urls.join(" ");
    this.#options = options;
    this.#nodes = new Map(Object.entries(options.nodes ?? {}).map(([domain, at]) => [domain, nodeUrls(at).join(" ")]));
    this.#privacy = new Privacy(this.#url.hostname, options.encryption, options.pins);
    this.#WebSocket = options.WebSocket!;
    this.#user = new User(options.token);
    if (options.warning) this.#emitter.on("warning", options.warning);
    this.#first = this.#dial(this.#opening.promise);
  }

  cancel(error: HyrouteError): void {
    this.#cancelled.reject(error);
  }

  async run(session?: Session): Promise<Runtime> {
    const { seed, keep, policy, name, module, concurrency } = this.#options;
    const instance = instantiate(module, (late) => !this.#failed && !this.#client?.ended && (!late || this.#offline));
    this.#useIdleTime(instance);
    const lost = (): unknown =>
      this.#client?.stop(new HyrouteError("superseded", "another page took this runtime's key"));
    let identified: Promise<User> | undefined;
    const identify = (): Promise<User> => (identified ??= this.#first.stub.login.identify());
    const key = Identity.load(seed, () => claimKey(this.#warn, lost, identify, !!keep));
    const saved: Promise<SavedSession | undefined> = keep
      ? key.then(async (identity) => LastAct.restore(identity, await identify(), this.#warn))
      : Promise.resolve(session && identify().then((user) => session.openFor(user)));
    try {
      const parts = Promise.all([key, this.#findDomain(), saved, this.#privacy.mode !== "off" && prepareSuite()]);
      const [identity, { domain, certain }, act] = await Promise.race([parts, this.#cancelled.promise]);
      const home = new Home(domain, identity.id, (other) => !!policy || this.#nodes.has(other));
      if (certain) home.confirm(domain);
      act?.name(home.url);
      const client = this.#createClient(home, identity, act);
      if (session) session.client = client;
      void this.#user.mistaken.promise.then(() => {
        act?.disown?.();
        const text = "the resumed session belongs to another user than the token; call connect again";
        void client.stop(new HyrouteError("unauthorized", text, { reason: "other-user" }));
      });
      const runtime = new Runtime(client, name === "" ? identity.id : (name ?? identity.id), concurrency);
      this.#opening.resolve({
        domain,
        runtime: home.url,
        identity,
        privacy: this.#privacy,
        keys: act?.keys,
        greeted: (real) => !home.confirmed && this.#adoptDomain(client, real),
      });
      void this.#startCore(client, instance);
      // Afterwards nothing needs the page's server. Meanwhile the node checks the login.
      const started = Promise.all([!isOwnPromise(module) && instance, policy && runtime.setPolicy(policy)]);
      await Promise.race([started, this.#cancelled.promise]);
      identity.lease.connected();
      return runtime;
    } catch (error) {
      this.#failed = true;
      this.#client?.options.act?.handOver?.();
      void this.#client?.stop(error as HyrouteError);
      void this.#first.stub.close();
      saved.then((act) => act?.close()).catch(ignore);
      key.then((identity) => identity.release()).catch(ignore);
      throw error;
    }
  }

  /** While a page waits for the module or for the node, it does work that would otherwise delay its first messages. */
  #useIdleTime(instance: Promise<Door>): void {
    const timer = this.#options.direct === false ? undefined : setTimeout(prepareWebRtc, slowModule);
    instance.catch(ignore).then(() => clearTimeout(timer));
    if (isPage) instance.then((door) => warmUp(door.module, this.#awaitsHandshake), ignore);
  }

  // While the node cannot be reached either, it is the network that fails.
  get #offline(): boolean {
    const { acceptance } = this.#first.stub;
    return acceptance === false || (acceptance !== true && acceptance.code === "no-message-node");
  }

  readonly #warn = (warning: Warning): void => this.#emitter.warn(warning);

  #dial(opening: Promise<Opening>): FirstStub {
    const first = new FirstStub({
      url: this.#urls,
      WebSocket: this.#WebSocket,
      token: tokenSource(this.#options.token, this.#options.freshToken),
      owner: this.#user,
      warn: this.#warn,
      opening,
    });
    first.stub.connect();
    return first;
  }

  async #findDomain(): Promise<{ domain: string; certain: boolean }> {
    const url = this.#url;
    const wanted = this.#options.domain;
    const announced = await this.#first.stub.handshake.catch(ignore);
    this.#awaitsHandshake = false;
    const domain = announced ? believe(announced, url, wanted) : wanted;
    if (domain) return { domain, certain: true };
    return {
      domain: (await recallDomain(url.href)) ?? (isLoopback(url) ? "localhost" : url.hostname),
      certain: false,
    };
  }

  #createClient(home: Home, identity: Identity, act: SavedSession | undefined): Client {
    const { direct, iceServers, ice, decide, readyTimeout = defaultReadyTimeout } = this.#options;
    this.#client = new Client({
      home,
      identity,
      act,
      iceServers,
      ice,
      connectionsPerPeer: this.#options.connectionsPerPeer ?? maxConnectionsPerPeer,
      decide,
      readyTimeout,
      nodes: this.#nodes,
      privacy: this.#privacy,
      first: this.#first,
      emitter: this.#emitter,
      WebSocket: this.#WebSocket,
      RTCPeerConnection:
        direct === false ? undefined : (this.#options.RTCPeerConnection ?? globalThis.RTCPeerConnection),
      nodeUrl: (domain) =>
        domain === home.domain ? this.#urls : (this.#nodes.get(domain) ?? foreignNodeUrl(domain, this.#url)),
    });
    return this.#client;
  }

  async #startCore(client: Client, instance: Promise<Door>): Promise<void> {
    const { act, home, RTCPeerConnection } = client.options;
    const { store, trace: sink } = this.#options;
    const life = {
      wall: act?.wall ?? Date.now(),
      seed: hex(crypto.getRandomValues(new Uint8Array(8))),
      domains: [...this.#nodes.keys()],
      direct: RTCPeerConnection !== undefined,
      quiet: !sink,
    };
    // A store with transactions is that of a Durable Object, which reads its whole state at each wake.
    const resident = !!store && !store.begin;
    try {
      const [door] = await Promise.all([instance, act?.begin?.()]);
      const trace = sink && lines(sink);
      this.#module = door.module;
      act?.begun();
      const restored = act?.revive(door);
      const first = restored?.[2] ? undefined : ({ verb: "restored", ...life, resident } as const);
      if (restored) return client.run(...restored, trace, first, act?.former?.now);
      const line = encodeOpen({ runtime: home.url, ...life, compact: !!store, resident });
      const [machine, effects] = Machine.open(door, line);
      client.run(machine, line, effects, trace);
    } catch (cause) {
      if (!this.#module) act?.handOver?.();
      client.fail(cause);
    }
  }

  /** The node came up after `connect`. Returns true if the runtime starts again under the node's domain. */
  async #adoptDomain(client: Client, domain: string): Promise<boolean> {
    const { home, identity, act, privacy } = client.options;
    const guess = home.domain;
    try {
      believe(domain, this.#url, undefined);
    } catch {
      return false; // the transport reports the mismatch
    }
    if (client.ended) return true;
    home.confirm(domain);
    if (domain === guess) {
      client.endpoints.registerAll();
      return false;
    }
    act?.name(home.url);
    client.reset(this.#dial(Promise.resolve({ domain, runtime: home.url, identity, privacy, keys: act?.keys })));
    if (this.#module) void this.#startCore(client, Door.make(this.#module));
    return true;
  }
}
