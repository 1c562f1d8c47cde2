import { HyrouteError } from "../../errors.ts";
import type { Message } from "../../message.ts";
import { type Deferred, deferred, type Timer } from "../async.ts";
import type { Client } from "../client.ts";
import type { Roster } from "./roster.ts";

const syncInterval = 3000;
const retryDelay = 250;
const requestDeadline = 10_000;
// Failures of a node that is away or restarting.
const temporary = /^(?:no-such-runtime|no-message-node|no-answer|expired|session-reset|not-member|unavailable)$/;

// Tells each run of a program from others with the same key.
const runs = new WeakMap<Client, string>();

export interface RegistrationHooks {
  /** `connected` has changed. */
  changed(): void;
  /** The node does not accept this member. */
  refused(error: HyrouteError): void;
}

/** Keeps a member and its state known to the node: it joins, polls, and joins again if the node has forgotten it. */
export class Registration {
  /** The address of the room service. */
  readonly service: string;
  /** The run of the service that last welcomed this member. */
  epoch = 0;
  readonly #client: Client;
  readonly #room: string;
  readonly #roster: Roster;
  readonly #hooks: RegistrationHooks;
  readonly #unsubscribe: (() => void)[];
  // Identifies the accepted join, so that answers from before it are ignored. Undefined while joining.
  #admission: object | undefined;
  #awaySince: number | undefined;
  #timer: Timer | undefined;
  #stopped = false;
  #stateVersion = 0;
  #stateInFlight = false;
  #unsaved: { version: number; saved: Deferred<void> }[] = [];

  constructor(client: Client, room: string, roster: Roster, hooks: RegistrationHooks) {
    const { emitter, home } = client.options;
    this.service = `hyperty://${home.domain}/destinations/rooms`;
    this.#client = client;
    this.#room = room;
    this.#roster = roster;
    this.#hooks = hooks;
    if (!runs.has(client)) runs.set(client, Math.random().toString(36).slice(2));
    this.#unsubscribe = [
      // On a cluster, the service can move while the connection stays up.
      emitter.on("presence", () => this.#syncIn(0)),
      emitter.on("reset", () => this.#syncIn(0)),
      emitter.on("status", (event) => {
        if (event.kind !== "node" || event.domain !== home.domain || !this.#admission) return;
        if (event.status === "live") this.#syncIn(0);
        else this.#setConnected(false);
      }),
    ];
    void this.#join();
  }

  get connected(): boolean {
    return this.#awaySince === undefined;
  }

  /** Sends the roster's own state. Changes that come while one is in flight share the next request. */
  saveState(): Promise<void> {
    const version = this.#stateVersion + 1;
    if (this.#unsaved.at(-1)?.version !== version) this.#unsaved.push({ version, saved: deferred() });
    const { promise } = this.#unsaved.at(-1)!.saved;
    if (!this.#stateInFlight) void this.#sync();
    return promise;
  }

  /** Tells the node, if it can be reached. `lost` says that some messages could not be sent. */
  async leave(lost: boolean): Promise<void> {
    this.#stopped = true;
    if (this.#client.readiness.nodeOf(this.service) !== true) return;
    await this.#request({ do: "leave", lost }).catch(() => undefined);
  }

  stop(error: HyrouteError): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    for (const { saved } of this.#unsaved) saved.reject(error);
  }

  async #join(): Promise<void> {
    const { id, address, runtime } = this.#roster.self;
    const named = address !== runtime.replace("runtime", "hyperty");
    clearTimeout(this.#timer);
    this.#admission = undefined;
    try {
      const proof = named ? (await this.#request({ do: "prove", id }, address)).proof : undefined;
      if (this.#stopped) return;
      const away = Math.max(0, Date.now() - (this.#awaySince ?? Date.now()));
      const { number, peers } = this.#roster;
      const digest = [number, ...peers.keys()].reduce((sum, member) => (sum + member) % 2 ** 32, 0);
      const previous = { number, digest, epoch: this.epoch, away };
      await this.#withState({ do: "join", room: this.#room, run: runs.get(this.#client), address, proof, ...previous });
      this.#admission = {};
      this.#answered();
    } catch (cause) {
      const error = cause as HyrouteError;
      if (this.#stopped) return;
      // A member that was in the room also waits for limits, its name and its login.
      const passing = temporary.test(error.reason ?? error.code);
      if (passing || (this.epoch !== 0 && !this.#isFinal(error)))
        this.#timer = setTimeout(() => void this.#join(), passing ? retryDelay : 4 * retryDelay);
      else this.#hooks.refused(error);
    }
  }

  // Requests may overlap: one that a dying node took must not delay the next.
  async #sync(): Promise<void> {
    const admission = this.#admission;
    if (!admission || this.#stopped) return;
    this.#syncIn(syncInterval);
    try {
      await (this.#unsaved.length > 0 ? this.#withState({ do: "sync" }) : this.#request({ do: "sync" }));
      if (admission === this.#admission) this.#answered();
    } catch (cause) {
      const error = cause as HyrouteError;
      if (admission !== this.#admission || this.#stopped) return;
      if (error.reason !== "rate-limit") this.#setConnected(false);
      if (error.reason === "not-member") void this.#join();
      else if (this.#isFinal(error)) this.#hooks.refused(error);
      else this.#syncIn(retryDelay);
    }
  }

  /** Whether trying again cannot bring a member back. */
  #isFinal({ code, reason }: HyrouteError): boolean {
    if (code === "unauthorized") return !this.#client.options.first.stub.login.renewable;
    return code === "superseded" || reason === "forbidden";
  }

  #answered(): void {
    this.#setConnected(true);
    if (this.#unsaved.length > 0 && !this.#stateInFlight) void this.#sync();
    else this.#syncIn(syncInterval);
  }

  #syncIn(delay: number): void {
    if (!this.#admission || this.#stopped) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#sync(), delay);
  }

  #setConnected(connected: boolean): void {
    if (connected === this.connected) return;
    this.#awaySince = connected ? undefined : Date.now();
    this.#hooks.changed();
  }

  async #withState(request: object): Promise<void> {
    const sent = ++this.#stateVersion;
    // After a failure this stays set, so that further changes wait for the retry.
    this.#stateInFlight = true;
    await this.#request({ ...request, state: this.#roster.self.state ?? null });
    if (sent === this.#stateVersion) this.#stateInFlight = false;
    for (const { version, saved } of this.#unsaved) if (version <= sent) saved.resolve();
    this.#unsaved = this.#unsaved.filter(({ version }) => version > sent);
    if (this.#unsaved.length === 0) this.#stateInFlight = false;
  }

  async #request(request: object, from = this.#roster.self.id): Promise<{ proof?: string }> {
    const options = { wish: "never", deadline: requestDeadline, total: true, timeout: 0 } as const;
    try {
      return (await this.#client.sender.request(from, this.service, request, options)).value;
    } catch (cause) {
      throw roomError(this.#room, cause as HyrouteError);
    }
  }
}

export function labelOf(room: string): string {
  return `room ${JSON.stringify(room)}`;
}

/** Turns the failure of a request to the room service into an error with the node's reason. */
export function roomError(room: string, cause: HyrouteError): HyrouteError {
  const refusal =
    cause.code === "no-listener"
      ? { reason: "unsupported", text: "the node is too old for rooms; upgrade it" }
      : (cause.cause as Message<{ reason?: string; text?: string }> | undefined)?.value;
  const text = `${labelOf(room)}: ${refusal?.text ?? cause.message}`;
  return new HyrouteError(refusal ? "refused" : cause.code, text, { cause, reason: refusal?.reason });
}
