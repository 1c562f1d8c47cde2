import { deferred } from "../base/async.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import type { Message } from "../base/message.ts";
import { checkOptions, type OptionNames } from "../base/option-names.ts";
import type { ConnectOptions } from "../connect.ts";
import type { Runtime } from "../runtime.ts";
import { hasPendingMessages } from "../storage/session-records.ts";
import { storeError } from "../storage/store.ts";
import { StoredSession } from "../stored-session.ts";
import { Alarms } from "./alarms.ts";
import module from "./hyroute.wasm";
import { IdleMonitor } from "./idle-monitor.ts";
import { Listening } from "./listening.ts";
import { NodeLink } from "./node-link.ts";
import type { ObjectState } from "./platform.ts";
import { type Identity, Rendezvous, silenceTimeout } from "./rendezvous.ts";
import { Resources } from "./resources.ts";
import { afterRunningWork } from "./running-work.ts";
import { platformStorage } from "./shared-storage.ts";
import { SqlStore } from "./sql-store.ts";
import { attached, platformObject } from "./stand-ins.ts";

/** The options of `connect` that apply to a HyrouteObject. */
export type ObjectOptions = Pick<
  ConnectOptions,
  "concurrency" | "encryption" | "pins" | "policy" | "decide" | "warning" | "trace"
>;

const objectOptions: OptionNames<ObjectOptions> = {
  concurrency: true,
  encryption: true,
  pins: true,
  policy: true,
  decide: true,
  warning: true,
  trace: true,
};

/** The application's part of an object. */
interface Application {
  readonly options: ObjectOptions;
  onStart(me: Runtime): unknown;
  onMessage(message: Message): unknown;
}

/** Starts the runtime of one Durable Object, once, on the object's storage and its socket from the node. */
export class ObjectRuntime {
  readonly store: SqlStore;
  readonly alarms: Alarms;
  readonly rendezvous: Rendezvous;
  readonly link: NodeLink;
  readonly listening: Listening;
  /** Nothing is stored, and only a new event may change that. */
  destroyed = false;
  #application: Application;
  // Rejects when another instance of the class takes the place of `#application`.
  #superseded = deferred<never>();
  // Present until the run of a superseded instance has ended.
  #replacing: Promise<void> | undefined;
  readonly #sync: () => Promise<void>;
  readonly #deleteAll: () => Promise<void>;
  readonly #calls: ((me: Runtime) => void)[] = [];
  // Present from just before `onStart`.
  #me: Runtime | undefined;
  #identity: Identity | undefined;
  #session: StoredSession | undefined;
  // Undefined once the runtime was interrupted.
  #resources: Resources | undefined;
  #starting: Promise<Runtime> | undefined;
  #nextStart = deferred();
  #destroying: Promise<unknown> | undefined;
  #started = false;
  #transactions = 0;

  /** The object's only runtime. After a saved file, a development server makes a new instance on the same state. */
  static serving(ctx: ObjectState, env: unknown, application: Application): ObjectRuntime {
    const host = attached(ctx.storage, "runtime", () => new ObjectRuntime(platformObject(ctx), env, application));
    host.serve(application);
    return host;
  }

  private constructor(ctx: ObjectState, env: unknown, application: Application) {
    const platform = platformStorage(ctx.storage);
    this.#sync = () => platformObject(ctx.storage).sync();
    this.#deleteAll = platform.deleteAll;
    this.#application = application;
    // The reset also undoes the writes of the handlers whose messages could not be marked as handled.
    this.store = new SqlStore(ctx.storage, (cause) => ctx.abort(storeError("write to", cause).message));
    const requestDial = (): Promise<void> => this.rendezvous.requestDial();
    this.listening = new Listening(this.store, {
      requestDial: () => this.rendezvous.requestDial(true),
      connected: () => this.link.connected,
      durable: () => this.rendezvous.durable,
      tellNode: (listening) => this.link.tellListening(listening),
      rescheduled: () => void this.alarms.update(),
    });
    const hasMessages = (): boolean =>
      this.#running ? this.#session!.hasStoredMessages : hasPendingMessages(this.store);
    this.alarms = new Alarms(platform, this.store, this.listening, hasMessages);
    this.rendezvous = new Rendezvous(env, this.store, ctx.id.name);
    this.link = new NodeLink(ctx, this.store, { requestDial, lost: () => this.listening.socketEnded() });
  }

  /** Ends the run of the previous instance, and continues its sessions and resources with this one. */
  serve(application: Application): void {
    if (application === this.#application) return;
    this.#application = application;
    this.#superseded.reject(new HyrouteError("closed", "a new instance of the class has replaced this one"));
    this.#superseded = deferred();
    if (!this.#starting || this.#replacing) return;
    const ran = !this.#started || !!this.#running;
    this.#replacing = this.#endRun().then(() => {
      this.#replacing = undefined;
      if (ran && !this.destroyed) this.start().catch(console.error);
    });
  }

  /** The runtime runs, and `onStart` has finished. */
  get ready(): boolean {
    return this.#started && !!this.#running && !this.#replacing;
  }

  /** Resolves after `onStart`, with or without the node. After a failure or a close, the next call starts again. */
  start(): Promise<Runtime> {
    if (this.#replacing) return this.#replacing.then(() => this.start());
    if (this.#started && !this.#running) this.#starting = this.#me = undefined;
    this.#starting ??= this.#start().catch((error) => {
      this.#starting = this.#me = undefined;
      this.#calls.length = 0;
      this.link.closed();
      throw error;
    });
    return this.#starting;
  }

  async runtime(): Promise<Runtime> {
    return this.#unlessRefused(this.#running ?? (await this.start()), async (me) => me);
  }

  /** Calls the runtime. Calls made before it runs keep their order, ahead of all later ones. */
  call<T>(action: (me: Runtime) => Promise<T>): Promise<T> {
    if (this.#running) return this.#unlessRefused(this.#running, action);
    if (this.#replacing) return this.#replacing.then(() => this.call(action));
    return new Promise((resolve, reject) => {
      this.#calls.push((me) => resolve(this.#unlessRefused(me, action)));
      this.start().catch(reject);
    });
  }

  /** Answers a dial. A runtime that started offline, without its name or with another domain, has to start again. */
  answer(request: Request): Promise<Response> {
    const listens = (): boolean => this.listening.active;
    return this.rendezvous.answer(request, listens, (domain) => {
      if (this.#identity?.name !== this.rendezvous.name || this.#identity.domain !== domain) void this.#interrupt();
      const socket = this.link.accept(domain);
      this.listening.dialled();
      return socket;
    });
  }

  /** Takes a message from the node. The platform reads the next only after this, and `onStart` may be waiting for it. */
  async received(socket: WebSocket, data: string | ArrayBuffer): Promise<void> {
    if (this.link.owns(socket)) this.link.received(data);
    // The answers to its last messages must not restart a runtime that is closing, or an object that was destroyed.
    if ((this.#me || this.destroyed) && !this.#running && !this.link.unused) return;
    if (!this.#running) await Promise.race([this.start().catch(console.error), this.call(async () => {})]);
    if (this.link.unused) this.#running?.networkChanged();
  }

  /** Continues the stored messages. */
  async resume(): Promise<void> {
    await this.start();
    this.#session?.client.loop.push({ verb: "time-passed" });
  }

  /** Keeps the runtime's writes out of a transaction of the application, which may roll back. Returns the release. */
  holdCommits(): () => void {
    this.#transactions++;
    return () => {
      if (--this.#transactions === 0 && this.#running) this.#session?.release();
    };
  }

  async destroy(): Promise<void> {
    // A start that is under way would write to the deleted storage.
    if (this.#starting && !this.#me) await this.call(async () => {}).catch(() => {});
    const resources = this.#resources;
    // The caller may be a job, whose result the runtime can send only after this has returned.
    const outlasts = !!resources && (resources.busy || !!resources.destroyed);
    if (resources) resources.destroyed = this.#nextStart.promise;
    const closed = Promise.resolve(this.#me?.close());
    const deleting = (outlasts ? Promise.resolve() : closed).then(() => {
      this.destroyed = true;
      this.#session?.stopStoring();
      this.listening.set(false);
      return Promise.all([this.alarms.clear(), this.#deleteAll()]);
    });
    const dismissed = closed.then(() => this.link.dismiss());
    this.#destroying = Promise.allSettled([deleting, dismissed]);
    await deleting;
  }

  // The runtime, unless it has yet to start or has ended.
  get #running(): Runtime | undefined {
    return this.#session?.client.ended ? undefined : this.#me;
  }

  /** Closes the runtime as an eviction would: the next run continues its consumers, rooms and logs. */
  async #interrupt(): Promise<void> {
    if (this.#running) {
      this.#resources?.freeze();
      this.#resources = undefined;
      this.#session?.client.layers.stop(new HyrouteError("closed", "this runtime is closed"));
    }
    await this.#me?.close();
  }

  // Unlike an eviction, this cannot stop a running handler, which must therefore not be run again.
  async #endRun(): Promise<void> {
    if (!this.#started) await this.#starting?.catch(() => {});
    const { client } = this.#session ?? {};
    const resources = this.#resources;
    if (!client || client.ended || !resources) return;
    this.link.skipFarewell();
    await new Promise((resolve) => afterRunningWork(client, resources, () => resolve(this.#interrupt())));
  }

  #unlessRefused<T>(me: Runtime, action: (me: Runtime) => Promise<T>): Promise<T> {
    const { refusal } = this.rendezvous;
    if (!refusal) return action(me);
    me.networkChanged(); // asks again, for the next call
    return Promise.reject(refusal);
  }

  async #start(): Promise<Runtime> {
    const application = this.#application;
    const superseded = this.#superseded.promise;
    this.#started = false;
    this.#nextStart.resolve();
    this.#nextStart = deferred();
    await Promise.all([this.#session?.client.close(), this.#destroying]);
    this.destroyed = false;
    const { options } = application;
    checkOptions("HyrouteObject", options, objectOptions);
    this.rendezvous.remember();
    await this.rendezvous.introduce();
    this.#identity = this.rendezvous.identity;
    const { url, name, domain } = this.#identity;
    const resources = new Resources(() => session, this.listening.lostAt, this.#sync);
    const session: StoredSession = new StoredSession(this.store, {
      hibernation: resources,
      resume: this.link.resume(),
      keepsKeys: true,
      active: (event) => idle.observe(event),
      held: () => this.#transactions > 0,
      repeats: (data) => this.link.repeats(data),
      stored: () => idle.stored(),
    });
    const idle: IdleMonitor = new IdleMonitor(session, resources, this);
    const WebSocket = this.link.socketClass(url, this.rendezvous.dialled ? silenceTimeout : 0);
    const given = { warning: logWarning, ...options, ...(name && { name }), module, domain, WebSocket };
    const me = await session.connect(url, given);
    this.#session = session;
    this.#me = me;
    this.#resources = resources;
    resources.expectMessages();
    const { port } = session.client;
    port.watch((change) => {
      resources.notice(change);
      const closedByApplication = port.stopped()?.code === "closed" && this.#resources === resources;
      if (closedByApplication) this.listening.set(false);
    });
    for (const call of this.#calls.splice(0)) call(me);
    // The core does not reconnect after a refusal, but the node dials again when its configuration has changed.
    me.on("status", (s) => s.kind === "node" && s.domain === domain && s.status === "failed" && this.#interrupt());
    await this.#runOnStart(() => application.onStart(me), resources, superseded);
    idle.reviewListening();
    me.on("message", (message) => application.onMessage(message));
    this.#started = true;
    // These were made after the runtime ended during onStart.
    for (const call of this.#calls.splice(0)) call(me);
    return me;
  }

  async #runOnStart(onStart: () => unknown, resources: Resources, superseded: Promise<never>): Promise<void> {
    try {
      const started = onStart();
      this.link.release();
      // The saved file may be the fix for an onStart that never returns.
      await Promise.race([superseded, started]);
      await resources.finishStart();
    } catch (error) {
      await this.#interrupt();
      throw error;
    }
  }
}

// A listener's error also goes to reportError, but workerd does not print that.
function logWarning({ code, text, cause }: Warning): void {
  if (code === "listener") console.error(`hyroute: ${text}`, cause);
  else console.warn(`hyroute: ${text}`);
}
