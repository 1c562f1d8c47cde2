import { aborted, deferred } from "../../src/base/async.ts";
import { HyrouteError, type Warning } from "../../src/base/errors.ts";
import type {
  Change,
  Endpoint,
  Incoming,
  NodeState,
  Outgoing,
  Port,
  Progress,
  Receiver,
  Self,
} from "../../src/layers/port.ts";
import { build, type Fields } from "./patterns.ts";

/** Something that the layer did. */
export interface Action {
  fields: Fields;
  /** Bytes or JSON. */
  value?: unknown;
  /** Settles a request or a send as a step says. */
  answer?(step: Fields): void;
}

/** Lets the layer run until it waits for the port. */
export const idle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A port in virtual time that reports what its layer does. */
export class FakePort implements Port {
  readonly state = { connected: true, opening: false, renewable: false };
  revoked = false;
  hasRules = false;
  sendDatagrams?: NonNullable<Port["sendDatagrams"]>;
  link = { roundTrip: 0, movingUntil: -Infinity };
  readonly endpoints = new Map<string, Receiver | undefined>();
  readonly #record: (action: Action) => void;
  readonly #watchers = new Set<(change: Change) => void>();
  readonly #timers = new Set<{ at: number; callback(): void }>();
  readonly #end = deferred<never>();
  #now = 0;
  #stopped: HyrouteError | undefined;

  constructor(record: (action: Action) => void) {
    this.#record = record;
  }

  self(): Self {
    const [runtime, address] = ["runtime://example.com/me", "hyperty://example.com/me"];
    return { runtime, address, domain: "example.com", final: true, run: "run", direct: false };
  }

  node(): NodeState {
    return this.state;
  }

  progress(): Progress {
    const { roundTrip, movingUntil } = this.link;
    const packetSize = this.#now < movingUntil ? 2 << 10 : 12 << 10;
    return { movedAt: Math.min(movingUntil, this.#now), roundTrip, packetSize };
  }

  hasRulesFor(): boolean {
    return this.hasRules;
  }

  stopped(): HyrouteError | undefined {
    return this.#stopped;
  }

  async ready(): Promise<void> {
    if (this.state.connected) return;
    if (this.revoked) throw new HyrouteError("unauthorized", "refused");
    await Promise.race([this.#end.promise, new Promise((up) => this.watch((change) => change === "up" && up(true)))]);
  }

  watch(callback: (change: Change) => void): () => void {
    this.#watchers.add(callback);
    return () => this.#watchers.delete(callback);
  }

  open(address: string, receive?: Receiver): Endpoint {
    this.endpoints.set(address, receive);
    return { address, close: () => this.endpoints.delete(address) };
  }

  request(message: Outgoing): Promise<Incoming> {
    return this.#post("request", message);
  }

  send(message: Outgoing): Promise<unknown> {
    return this.#post("send", message).then(() => message.left?.(true));
  }

  async renewLogin(): Promise<boolean> {
    return this.state.renewable;
  }

  now(): number {
    return this.#now;
  }

  after(delay: number, callback: () => void): () => void {
    const timer = { at: this.#now + delay, callback };
    if (!this.#stopped) this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  warn({ code, text }: Warning): void {
    // Go's handlers return their errors, so it has no such warning.
    if (code !== "listener") this.#record({ fields: { warning: text, code } });
  }

  /** Records that the layer has told the application something. */
  event(name: string, fields: Fields): void {
    this.#record({ fields: { ...fields, event: name } });
  }

  tell(change: Change): void {
    if (change === "up" || change === "down") this.state.connected = change === "up";
    for (const watcher of [...this.#watchers]) watcher(change);
  }

  async advance(delay: number): Promise<void> {
    const end = this.#now + delay;
    for (;;) {
      const [next] = [...this.#timers].sort((a, b) => a.at - b.at);
      if (!next || next.at > end) break;
      this.#timers.delete(next);
      this.#now = next.at;
      next.callback();
      await idle();
    }
    this.#now = end;
  }

  stop(error: HyrouteError): void {
    this.#stopped = error;
    this.#timers.clear();
    this.#end.reject(error);
    this.tell("stop");
  }

  #post(kind: string, { from, to, value, relayOnly, control, lane, lazy, signal }: Outgoing): Promise<Incoming> {
    const { promise, resolve, reject } = deferred<Incoming>();
    const answer = ({ error, json, body, status: code = 200, path = "relay" }: Fields): void => {
      const value = body ? new Uint8Array(build(body)) : json;
      const cause = { from: to, to: from, value, code, path, user: undefined, peer: undefined };
      if (error) reject(new HyrouteError(error.code, error.code, { maybe: error.maybe }));
      else if (code >= 400)
        reject(new HyrouteError(code === 404 ? "not-found" : "refused", `status ${code}`, { cause }));
      else resolve(cause);
    };
    this.#end.promise.catch(reject);
    signal?.addEventListener("abort", () => reject(aborted(to, signal, true)));
    const fields = { [kind]: to, from, relayOnly, control, lane, lazy };
    if (!this.#stopped) this.#record({ fields, value: structuredClone(value), answer });
    return promise;
  }
}
