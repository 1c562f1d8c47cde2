import { isPublishAddress, readAddress } from "../base/address.ts";
import { inMicrotask } from "../base/async.ts";
import type { Bytes } from "../base/bytes.ts";
import { HyrouteError, rejection } from "../base/errors.ts";
import { Held, type Source } from "../base/held.ts";
import type { Effect, Event, Path } from "../base/lines.ts";
import type { Decide } from "../base/policy.ts";
import { type CarrierEffect, type CarrierOptions, Carriers } from "../transport/carriers.ts";
import { reasons } from "../transport/relay.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { CoreEvents } from "./events.ts";
import { contentOf, JsonMessages, refusalOf } from "./json-messages.ts";
import type { Loop } from "./loop.ts";
import { Refused } from "./module.ts";
import type { Outbox, Posted } from "./outbox.ts";
import { type Batch, type Performer, unpack } from "./packed.ts";
import type { Queries } from "./queries.ts";
import { decide as askApplication } from "./questions.ts";
import type { Counted, PathChange } from "./stats.ts";
import { decodeEffects } from "./wire.ts";

const maxPathChanges = 256;

export interface BridgeOptions extends Omit<CarrierOptions, "push" | "received" | "fill"> {
  loop: Loop;
  outbox: Outbox;
  dispatcher: Dispatcher;
  queries: Queries;
  emitter: { emit<Name extends keyof CoreEvents>(name: Name, event: CoreEvents[Name]): void };
  decide: Decide | undefined;
  advice: {
    checkPublication(posted: Posted): HyrouteError | undefined;
    checkBlocked(from: string): void;
    explainRefusal(posted: Posted, byNode: boolean, maybe: boolean): HyrouteError;
  };
  /** The core refused to register an address. */
  refused(address: string, reason: string): void;
}

/** Carries out the effects of one instance of the core (wasm/ABI.md), and feeds it the events of its transports. */
export class Bridge implements Performer {
  readonly carriers: Carriers;
  readonly pathChanges: PathChange[] = [];
  readonly #options: BridgeOptions;
  readonly #outbox: Outbox;
  readonly #dispatcher: Dispatcher;
  readonly #held = new Held();
  readonly #json = new JsonMessages();
  readonly #counters: Counted[] = [];
  #batch!: Batch;
  #closed = false;
  // The next step has the node's notice that it forbids a frame.
  #forbidden = false;
  #noticesDue = 0;
  #warnedOfOldPeer = false;

  constructor(options: BridgeOptions) {
    this.#options = options;
    this.#outbox = options.outbox;
    this.#dispatcher = options.dispatcher;
    this.carriers = new Carriers({
      ...options,
      push: (event, payload) => this.#push(event, payload),
      fill: (parts, path, to, at) => this.#outbox.fill(parts, path, to, at),
      received: (json, stub) => {
        if (!this.#allowsPlainJson(readAddress(json.from) ?? "")) {
          const text = `dropped a plain JSON message from ${json.from.slice(0, 80)}: it is not encrypted`;
          return options.warn({ code: "encryption", text });
        }
        const event = this.#json.add(json, stub);
        if (event) this.#push(event);
        else
          options.warn({
            code: "bad-input",
            text: `dropped a message from ${json.from.slice(0, 80)}: invalid address`,
          });
      },
    });
  }

  /** No received data is being held for the core. */
  get empty(): boolean {
    return this.#held.empty && this.#json.empty;
  }

  /** Performs the effects of one step. Application code runs last, because it may be slow or call the runtime. */
  perform(effects: string | Bytes, names: string[], batch: Batch): void {
    this.#batch = batch;
    if (typeof effects === "string") for (const effect of decodeEffects(effects)) this.other(effect);
    else unpack(effects, names, this);
    this.#forbidden = false;
    this.#options.loop.done();
    this.#dispatcher.flush();
    this.#outbox.failBlocked();
  }

  /** The core rejected an event or trapped on it. */
  skipped(event: Event, cause: Error): void {
    const text = `the core skipped the event ${event.verb}: ${cause.message}`;
    this.#options.warn({ code: cause instanceof Refused ? "refused-event" : "trap", text, cause });
    if (event.verb === "message-posted") this.#outbox.leftOut(event.msg, cause);
    else if (event.verb === "json-received") this.#json.take(event.json);
    else if ("job" in event && /-(?:asked|given)$/.test(event.verb))
      this.#options.queries.fail(event.job, new HyrouteError("module", text, { cause }));
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.carriers.close();
  }

  transmit(stub: number, handle: number, pad: number, head: Bytes, parts: number[]): void {
    this.carriers.transmit(stub, handle, pad, head, parts);
  }

  hold(session: number, first: number, frame: number, offset: number, lengths: number[]): void {
    this.#held.keep(session, first, this.#batch.payload(frame), offset, lengths);
  }

  drop(session: number, first: number, last: number): void {
    this.#held.drop(session, first, last);
  }

  deliver(
    delivery: number,
    session: number,
    first: number,
    last: number,
    path: Path,
    from: string,
    to: string,
    at = to,
  ): void {
    const source: Source | undefined = session ? this.#held.source(session, last) : this.#options.first.stub.login;
    const runtime = session ? source?.peer : this.#options.runtime;
    // A copy of what came directly may have taken the relay, and a local publication also goes to the node.
    const copied = session ? path === "direct" && this.#relaysPlaintext(runtime!) : isPublishAddress(to);
    const encrypted = !copied && (!session || this.#held.encrypted(session, first, last));
    const parts = session ? this.#held.take(session, first, last) : this.#outbox.local(first);
    this.#dispatcher.receiveEncoded({ delivery, from, to, at, path, source, runtime, plain: false, encrypted }, parts);
  }

  delivered(first: number, count: number): void {
    this.#outbox.over(first, count, "delivered");
  }

  forward(stub: number, first: number, count: number): void {
    for (let i = 0; i < count; i++) this.#sendJson(first + i, stub);
    this.#outbox.over(first, count, "taken");
  }

  release(msg: number): void {
    this.#outbox.release(msg);
  }

  wake(at: number): void {
    this.#options.loop.wakeAt(at);
  }

  other(effect: Effect): unknown {
    const { queries, decide, refused, advice } = this.#options;
    switch (effect.verb) {
      case "deliver":
        return this.#deliverLine(effect);
      case "discard":
        return this.#discard(effect.json, effect.reason);
      case "routed":
        if (effect.reason !== "blocked") return undefined;
        advice.checkBlocked(effect.from);
        return this.#outbox.noteBlocked(effect.from, effect.to);
      case "forward":
        return this.#sendJson(effect.msg, effect.stub);
      case "settle":
        if (effect.reason === "refused")
          return this.#outbox.refuse(effect.msg, (posted) =>
            advice.explainRefusal(posted, this.#forbidden, effect.maybe),
          );
        return this.#outbox.settle(effect.msg, effect.outcome, effect.reason, effect.maybe);
      case "give-up-answer":
        return this.#outbox.settle(effect.msg, "rejected", "no-answer", true);
      case "session-stats":
        return this.#counters.push(effect);
      case "stats":
        return queries.answer(effect.job, [...this.#counters.splice(0), effect]);
      case "copy-judged":
      case "policy-taken":
      case "explained":
        return queries.answer(effect.job, effect);
      case "path-changed":
        if (this.pathChanges.push({ at: Date.now(), effect }) > maxPathChanges) this.pathChanges.shift();
        // The network may have changed under the sockets too.
        if (["timeout", "lease-over", "ice-failed"].includes(effect.reason)) this.carriers.probeNodes();
        return this.#emit("path", { peer: effect.peer, path: effect.path, reason: effect.reason });
      case "presence-changed":
        return this.#emit("presence", { peer: effect.peer, status: effect.status as "live", reason: effect.reason });
      case "session-reset":
        if (effect.reason === "outdated") {
          if (this.#warnedOfOldPeer) return;
          this.#warnedOfOldPeer = true; // any peer can claim to be outdated, as often as it likes
          const text = `refusing ${effect.peer}, which is older than hyroute 0.9.0; upgrade that program`;
          return this.#options.warn({ code: "refused", text });
        }
        return this.#emit("reset", { peer: effect.peer, doubt: effect.doubt, reason: effect.reason });
      case "gap":
        return this.#emit("gap", { peer: effect.peer });
      case "ask-application":
        return askApplication(effect, decide).then((answer) => this.#push(answer));
      case "wake":
        return this.wake(effect.at);
      case "refuse-endpoint":
        return refused(effect.address, effect.reason);
      default:
        return this.carriers.perform(effect as CarrierEffect);
    }
  }

  #push(event: Event, payload?: Bytes): void {
    if (this.#closed) return;
    const { emitter, loop } = this.#options;
    if (event.verb === "stub-changed") {
      const { stub, status, reason = "" } = event;
      const domain = this.carriers.domain(stub);
      const peer = this.carriers.peer(stub);
      if (domain !== undefined) emitter.emit("status", { kind: "node", domain, status, reason });
      else if (peer !== undefined) {
        const failure = this.carriers.peers?.failure(stub);
        emitter.emit("status", { kind: "peer", peer, status, reason, ...(failure && { failure }) });
      }
    }
    if (event.verb === "notice-received" && (event.reason === reasons.forbidden || this.#noticesDue > 0)) {
      this.#noticesDue++; // later notices must not overtake this one
      inMicrotask(() => this.#stepAlone(event, event.reason === reasons.forbidden));
    } else loop.push(event, payload);
  }

  // A step of its own tells the messages that the node forbids from those that a policy refuses.
  #stepAlone(notice: Event, forbidden: boolean): void {
    const { loop } = this.#options;
    this.#noticesDue--;
    if (this.#closed) return;
    loop.flush();
    this.#forbidden = forbidden;
    loop.push(notice);
    loop.flush();
  }

  #emit<Name extends keyof CoreEvents>(name: Name, event: CoreEvents[Name]): void {
    this.#dispatcher.defer(() => this.#options.emitter.emit(name, event));
  }

  #deliverLine(effect: Extract<Effect, { verb: "deliver" }>): void {
    const { delivery, session, from, to, path, listener: at = to } = effect;
    const json = this.#json.take(effect.json)?.json;
    if (json)
      this.#dispatcher.receive(
        { delivery, from, to, at, path, source: { user: json.user, info: json.info }, plain: true, encrypted: false },
        contentOf(json),
      );
    else this.deliver(delivery, session, session ? effect.first : effect.msg, effect.last, path, from, to, at);
  }

  #relaysPlaintext(peer: string): boolean {
    const { privacy } = this.#options;
    return privacy.mode === "off" || (!privacy.isStrict(peer) && !!this.carriers.homeRelay?.isPlain?.(peer));
  }

  readonly #allowsPlainJson = (address: string): boolean =>
    this.#options.privacy.allowsPlainJson(address, this.#options.runtime);

  readonly #checkJson = (posted: Posted): HyrouteError | undefined => {
    const { to, call } = posted;
    const allowed = this.#allowsPlainJson(to) && (call?.plain || this.#options.privacy.allowsFallback(to));
    if (!allowed) return rejection("not-encrypted", to, false);
    return this.#options.advice.checkPublication(posted);
  };

  #sendJson(msg: number, stub: number): void {
    const json = this.#outbox.json(msg, this.#checkJson);
    if (json) this.carriers.node(stub)?.sendJson(json);
  }

  #discard(number: number, reason: string): void {
    const held = this.#json.take(number);
    const refusal = held && refusalOf(held.json, reason);
    if (refusal) this.carriers.node(held.stub)?.sendJson(refusal);
  }
}
