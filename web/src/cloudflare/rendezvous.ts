import { deferred, waitAtMost } from "../base/async.ts";
import { HyrouteError, messageOf } from "../base/errors.ts";
import { displayUrl, isLoopback, nodeUrl } from "../transport/url.ts";
import { maxClockSkew, sign, verifyDial, wakeHeader } from "./credential.ts";
import { optionalSetting, setting } from "./platform.ts";
import type { SqlStore } from "./sql-store.ts";

const dialTimeout = 10_000;
/** How long handlers wait for a node that says nothing. */
export const silenceTimeout = 3000;
// Stands in for a missing HYROUTE_URL. Nothing connects to it.
const noUrl = "ws://localhost/ws";

/** Who a runtime starts as. */
export interface Identity {
  url: URL;
  name: string | undefined;
  domain: string;
}

interface Known {
  name?: string | undefined;
  domain?: string;
  durable?: boolean;
  /** The dials that are recent enough to be replayed. */
  dials: [nonce: string, time: number][];
}

/** Asks the node to dial an object, and authenticates its dials. They tell the object its name and domain. */
export class Rendezvous {
  /** Why an object that was never dialled cannot be, if waiting will not help: a setting or the name is wrong. */
  refusal: HyrouteError | undefined;
  readonly #env: unknown;
  readonly #store: SqlStore;
  readonly #dialled = deferred();
  #known: Known;
  #accepted = false;

  constructor(env: unknown, store: SqlStore, name: string | undefined) {
    this.#env = env;
    this.#store = store;
    this.#known = store.getJson("object") ?? { name, dials: [] };
  }

  get name(): string {
    if (this.#known.name) return this.#known.name;
    throw new HyrouteError("bad-option", "this object has no name; get it with getByName or idFromName");
  }

  get dialled(): boolean {
    return !!this.#known.domain;
  }

  /** Whether the last node remembers listening objects through a restart. */
  get durable(): boolean {
    return !!this.#known.durable;
  }

  /** Before the first dial, the domain is a guess. */
  get identity(): Identity {
    const url = optionalSetting(this.#env, "HYROUTE_URL") ? this.#urls[0]! : new URL(noUrl);
    const guess = optionalSetting(this.#env, "HYROUTE_DOMAIN") ?? (isLoopback(url) ? "localhost" : url.hostname);
    return { url, name: this.#known.name, domain: this.#known.domain ?? guess };
  }

  /** Stores the name, which the platform does not give to an object that an alarm wakes. */
  remember(): void {
    if (this.#known.name && !this.#store.has("object")) this.#store.putJson("object", this.#known);
  }

  /** Learns the node's domain, if the object was never dialled and the node is up. */
  async introduce(): Promise<void> {
    if (this.dialled) return;
    let problem = "the node has not connected; its log may have the cause";
    const dial = this.requestDial().then(() => waitAtMost(dialTimeout, this.#dialled.promise));
    const ended = dial.catch((cause) => {
      problem = messageOf(cause);
    });
    await waitAtMost(silenceTimeout, ended);
    if (this.#accepted) await ended;
    const { name, domain } = this.identity;
    if (name && !this.dialled) console.warn(`hyroute: ${name} starts offline, with the domain ${domain}: ${problem}`);
  }

  /** Tries each node once. With `ifListening`, the dial does not create the object anew after `destroy`. */
  async requestDial(ifListening = false): Promise<void> {
    try {
      await this.#askNodes(ifListening);
      this.#accepted = true;
      this.refusal = undefined;
    } catch (error) {
      const lasting = error instanceof HyrouteError && (error.code === "bad-option" || error.cause instanceof Refusal);
      this.refusal = lasting && !this.dialled ? error : undefined;
      throw error;
    }
  }

  /** Answers a dial with the socket that `accept` returns. Rejects with `unauthorized`. */
  async answer(request: Request, listening: () => boolean, accept: (domain: string) => WebSocket): Promise<Response> {
    const secret = setting(this.#env, "HYROUTE_SECRET");
    const credential = await verifyDial(request, secret);
    const proof = await sign("accept", credential, secret);
    const { name, domain, nonce, time } = credential;
    const dials = this.#known.dials.filter(([, at]) => at + maxClockSkew >= Date.now() / 1000);
    if ((this.#known.name ?? name) !== name) throw new HyrouteError("unauthorized", `this object is not ${name}`);
    if (dials.some(([used]) => used === nonce)) throw new HyrouteError("unauthorized", "this dial was already used");
    if (request.headers.get("Upgrade") !== "websocket") throw new Error("the request lost its Upgrade header");
    const headers = { "Hyroute-Proof": proof, "Hyroute-Listening": String(listening()) };
    if (flag(request, "Hyroute-If-Listening") && !listening()) return new Response(null, { status: 410, headers });
    this.#known = { name, domain, durable: flag(request, "Hyroute-Durable"), dials: [...dials, [nonce, Number(time)]] };
    this.#store.putJson("object", this.#known);
    this.refusal = undefined;
    const init = { status: 101, webSocket: accept(domain), headers };
    this.#dialled.resolve();
    return new Response(null, init);
  }

  get #urls(): URL[] {
    return setting(this.#env, "HYROUTE_URL")
      .split(",")
      .map((url) => nodeUrl(url));
  }

  async #askNodes(ifListening: boolean): Promise<void> {
    const authorization = await wakeHeader(this.name, setting(this.#env, "HYROUTE_SECRET"));
    const failures: string[] = [];
    let cause: unknown;
    for (const { href } of this.#urls) {
      const url = href.replace("ws", "http");
      try {
        return await post(url, { authorization, "Hyroute-If-Listening": String(ifListening) });
      } catch (error) {
        cause = error;
        failures.push(`${displayUrl(url)}: ${messageOf(error)}`);
      }
    }
    const text = `cannot ask the node to connect ${this.name}: ${failures.join("; ")}`;
    throw new HyrouteError("no-message-node", text, { cause });
  }
}

function flag(request: Request, header: string): boolean {
  return request.headers.get(header) === "true";
}

class Refusal extends Error {}

async function post(url: string, headers: Record<string, string>): Promise<void> {
  // The timer of AbortSignal.timeout cannot be cancelled, and would delay hibernation.
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), dialTimeout);
  try {
    const init = { method: "POST", headers, redirect: "manual", signal: late.signal } as const;
    const response = await fetch(url, init);
    const text = await response.text();
    const Failure = response.status === 403 || response.status === 404 ? Refusal : Error;
    if (response.status !== 202) throw new Failure(`${response.status} ${text.slice(0, 200).trim()}`);
  } finally {
    clearTimeout(timer);
  }
}
