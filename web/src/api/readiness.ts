import { domainOf } from "../base/address.ts";
import { inMicrotask } from "../base/async.ts";
import { after } from "../base/clock.ts";
import { HyrouteError, type Warning } from "../base/errors.ts";
import { answerCode, answerText, type Json } from "../base/json.ts";
import type { Home } from "../core/home.ts";
import type { Acceptance } from "../transport/connection-errors.ts";

const nameTaken = "the name is in use by another runtime, or by one that exited without close() in the last 10 s";

/** Tracks whether the nodes have accepted this runtime and its addresses, for `ready` and for error messages. */
export class Readiness {
  readonly #nodes = new Map<string, Acceptance>();
  readonly #addresses = new Map<string, Acceptance>();
  readonly #waiters = new Set<() => void>();
  readonly #home: Home;
  readonly #timeout: number;
  readonly #flush: () => boolean;
  readonly #warn: (warning: Warning) => void;
  #scheduled = false;

  /** `flush` lets the core process all queued events, and returns false if the core is not running yet. */
  constructor(home: Home, timeout: number, flush: () => boolean, warn: (warning: Warning) => void) {
    this.#home = home;
    this.#timeout = timeout;
    this.#flush = flush;
    this.#warn = warn;
  }

  /** The state of the node that serves an address, or else of the runtime's own node. */
  nodeOf(address: string): Acceptance {
    return this.#nodes.get(domainOf(address)) ?? this.#nodes.get(this.#home.domain) ?? false;
  }

  nodeChanged(domain: string, state: Acceptance): void {
    this.#nodes.set(domain, state);
    this.changed();
  }

  /** Notes that addresses are being registered or subscribed to. Returns the handler for the node's answer. */
  announce(addresses: string[]): (answer: Json) => void {
    for (const address of addresses) if (!this.#addresses.has(address)) this.#addresses.set(address, false);
    return (answer) => {
      for (const address of addresses) {
        const before = this.#addresses.get(address);
        if (before === undefined) continue;
        const state = acceptance(address, answer);
        this.#addresses.set(address, state);
        if (typeof state === "object" && typeof before !== "object")
          this.#warn({ code: state.code as Warning["code"], text: state.message });
      }
      this.changed();
    };
  }

  withdraw(addresses: string[]): void {
    for (const address of addresses) this.#addresses.delete(address);
  }

  /**
   * Waits until others can reach an endpoint. `target` returns its current address, or the error that ended it. With
   * `passing` there is no time limit, and it also waits through the connection errors for which that is true.
   */
  wait(target: () => string | HyrouteError, passing?: (error: HyrouteError) => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (timedOut = false): void => {
        const running = this.#flush();
        const address = target();
        const state = typeof address === "string" ? this.#state(address, running, timedOut, passing) : address;
        if (!state) return;
        cancel?.();
        this.#waiters.delete(check);
        if (state === true) resolve();
        else reject(state);
      };
      const cancel = passing ? undefined : after(this.#timeout, () => check(true));
      this.#waiters.add(check);
      this.changed();
    });
  }

  /** Waits until the first attempt to connect to the node of `domain()` has an outcome, or `domain()` is undefined. */
  attempted(domain: () => string | undefined): Promise<void> {
    return new Promise((resolve) => {
      const check = (timedOut = false): void => {
        const current = domain();
        if (current && !this.#nodes.get(current) && !timedOut) return;
        cancel();
        this.#waiters.delete(check);
        resolve();
      };
      const cancel = after(this.#timeout, () => check(true));
      this.#waiters.add(check);
      this.changed();
    });
  }

  /** Checks the waiters again, after the current step of the core. */
  changed(): void {
    if (this.#scheduled || this.#waiters.size === 0) return;
    this.#scheduled = true;
    inMicrotask(() => {
      this.#scheduled = false;
      for (const check of this.#waiters) check();
    });
  }

  #state(address: string, running: boolean, timedOut: boolean, passing?: (error: HyrouteError) => boolean): Acceptance {
    const node = this.nodeOf(address);
    if (typeof node === "object") return (timedOut || !(node.code === "no-message-node" || passing?.(node))) && node;
    const state = running && node && this.#registration(address);
    if (state || !timedOut) return state;
    const cause = running ? "the node has not answered" : "hyroute.wasm is still loading";
    return new HyrouteError(
      running ? "no-message-node" : "module",
      `${address} is not ready after ${this.#timeout} ms: ${cause}`,
    );
  }

  // One registry entry covers all addresses below it. Addresses below the runtime URL need none.
  #registration(address: string): Acceptance {
    for (let prefix = address; prefix.includes("://"); prefix = prefix.slice(0, prefix.lastIndexOf("/"))) {
      const state = this.#addresses.get(prefix);
      if (state !== undefined) return state;
    }
    return address.startsWith(this.#home.url);
  }
}

function acceptance(address: string, answer: Json): Acceptance {
  const status = answerCode(answer);
  if (status === 200) return true;
  const error = answer.body?.error;
  const text = answerText(answer);
  // The core retries all of these, and they say nothing about the address.
  if ([404, 408, 429, 500].includes(status) || error === "unavailable") return false;
  const code = status === 503 || error === "limit" ? "too-many" : status === 403 && !error ? "name-taken" : "refused";
  return new HyrouteError(code, `cannot register ${address}: ${code === "name-taken" ? nameTaken : text}`, {
    reason: typeof error === "string" ? error : undefined,
  });
}
