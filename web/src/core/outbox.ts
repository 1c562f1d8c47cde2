import { after, now } from "../base/clock.ts";
import { type Call, probeId } from "./call.ts";
import type { Home } from "./home.ts";
import type { Sent } from "../base/options.ts";
import type { Acceptance } from "../transport/connection-errors.ts";
import { resumeRun } from "./run.ts";
import { formBytes, formCbor } from "../base/value.ts";
import type { Bytes } from "../base/bytes.ts";
import { decodeContent, formOf } from "../base/content.ts";
import { HyrouteError, rejection } from "../base/errors.ts";
import { maxJson, type Json } from "../base/json.ts";
import type { Event, Path } from "../base/lines.ts";
import type { Loop } from "./loop.ts";
import { Memory } from "./memory.ts";
import type { Message } from "../base/message.ts";

export type { Sent };

type PostedEvent = Extract<Event, { verb: "message-posted" }>;

/** A message that was posted and is not settled, or not released. */
export interface Posted {
  msg?: number; // given by the outbox
  readonly call?: Call; // absent if a previous page sent it
  from: string;
  to: string;
  readonly id: number | undefined; // of a request
  readonly content: Bytes | undefined; // until it is released: its memory, of which it has
  at: number;
  size: number;
  readonly path: Path | undefined;
  fault: HyrouteError | undefined;
  readonly settled: boolean;
  resolve: (value: never) => void;
  reject: (error: HyrouteError) => void;
  forget: (() => void) | undefined; // the abort signal
}

/** The fields of a message that change while it is stored. Only `Outbox.#edit` makes them writable. */
type Progress = { -readonly [Field in "content" | "path" | "settled"]: Posted[Field] };

/** The part of a saved session that is the outbox's. */
export interface OutboxState {
  readonly next: number;
  readonly nextId: number;
  readonly posted: Map<number, Posted>;
}

/** What was posted here and is not settled or released yet, and the requests that wait for an answer. */
export class Outbox {
  /** The core has the messages, and enforces their deadlines and limits. */
  running = false;
  /** If set, collects the numbers of the messages that were added, changed or removed. */
  changed: Set<number> | undefined;
  readonly #loop: Loop;
  readonly #home: Home;
  readonly #nodeOf: (address: string) => Acceptance;
  readonly #early = new Map<Posted, PostedEvent>();
  readonly #posted: Map<number, Posted>;
  readonly #requests = new Map<number, number>(); // by id: msg
  readonly #blocked = new Set<string>(); // local and remote address
  readonly #memory = new Memory();
  #next = 1;
  // A late response to an earlier run under the same name must not match a request of this one.
  #nextId = 1 + Math.floor(Math.random() * 2 ** 28);

  constructor(loop: Loop, home: Home, nodeOf: (address: string) => Acceptance, former?: OutboxState) {
    this.#loop = loop;
    this.#home = home;
    this.#nodeOf = nodeOf;
    this.#posted = former?.posted ?? new Map();
    if (former) ({ next: this.#next, nextId: this.#nextId } = former);
    for (const [msg, posted] of this.#posted) this.#index(msg, posted);
  }

  /** What the next life needs. */
  state(): OutboxState {
    return { posted: this.#posted, next: this.#next, nextId: this.#nextId };
  }

  /** How many messages are waiting for the core to start. */
  get early(): number {
    return this.#early.size;
  }

  nextId(): number {
    return this.#nextId++;
  }

  /** The core is about to start. It gets what is left of each deadline. */
  run(): void {
    for (const posted of this.#early.keys()) if (now() >= (posted.call!.due ?? Infinity)) this.expire(posted);
    this.running = true;
    for (const [{ call }, event] of this.#early) event.deadline = handOverDeadline(call!);
    this.#early.clear();
  }

  /** Copies a message's content and passes the message to the core. */
  post(posted: Posted, head: number[], body: Uint8Array): void {
    posted.size = head.length + body.length;
    const [content, at] = this.#memory.take(posted.size);
    content.set(head, at);
    content.set(body, at + head.length);
    posted.at = at;
    this.#index(this.#next++, posted);
    this.#edit(posted).content = content;
    this.#announce(posted);
  }

  /** Posts the messages that never left again, for a new core. The others are in doubt. */
  repeat(): void {
    this.running = false;
    this.#early.clear();
    for (const posted of this.#posted.values()) {
      if (posted.call && posted.content && !posted.settled && !posted.path) this.#announce(posted);
      else this.#discard(posted, rejection("session-reset", posted.to, true));
    }
  }

  /** Puts slices of posted messages, which leave on that path, one behind the other. `parts`: message, offset and length of each. */
  fill(parts: readonly number[], path: Path, to: Bytes, at: number): void {
    for (let i = 0; i < parts.length; ) {
      // Those that stand together are copied together.
      let memory: Bytes | undefined;
      let start = 0;
      let end = 0;
      for (; i < parts.length; i += 3) {
        const posted = this.#posted.get(parts[i]!)!;
        const from = posted.at + parts[i + 1]!;
        if (!memory) start = end = from;
        else if (posted.content !== memory || from !== end) break;
        memory = posted.content!;
        end += parts[i + 2]!;
        if (posted.path !== path) this.#edit(posted).path = path;
        const sent = end - posted.at;
        if (!posted.call?.left || sent <= posted.call.sent) continue;
        posted.call.sent = sent;
        posted.call.left(sent === posted.size);
      }
      to.set(memory!.subarray(start, end), at);
      at += end - start;
    }
  }

  /** The content of a posted message, which goes to a listener here; empty if there is none. */
  local(msg: number): Bytes[] {
    const posted = this.#posted.get(msg);
    if (posted) this.#edit(posted).path = "local";
    const bytes = this.#content(posted);
    return bytes ? [bytes] : [];
  }

  /** The posted message as JSON; undefined, and it will be rejected, if JSON can not hold it or `check` returns an error. */
  json(msg: number, check: (posted: Posted) => HyrouteError | undefined): Json | undefined {
    const posted = this.#posted.get(msg);
    const bytes = this.#content(posted);
    if (!posted || !bytes) return undefined;
    const refusal = check(posted);
    if (posted.call?.id === probeId && !posted.call.replyTo) return undefined;
    if (refusal) {
      posted.fault = refusal;
      return undefined;
    }
    if (formOf(bytes) === formBytes || formOf(bytes) === formCbor) {
      posted.fault = unreadable(posted, "it accepts only JSON");
      return undefined;
    }
    const { value, type, id, code } = decodeContent(bytes)!;
    if (posted.size > maxJson) {
      posted.fault = rejection("too-big", posted.to, false);
      return undefined;
    }
    this.#edit(posted).path = "relay";
    const body = code === undefined ? { value } : { code, value };
    return { id: id ?? this.#nextId++, type: type || "event", from: posted.from, to: posted.to, body };
  }

  settle(msg: number, outcome: Sent["outcome"] | "rejected", reason: string, maybe: boolean): void {
    const posted = this.#posted.get(msg);
    if (!posted || posted.settled) return;
    if (outcome !== "rejected") return this.#outcome(posted, outcome);
    if (reason === "unsupported-payload" && posted.call?.field) return this.fail(posted, unreadable(posted, "it cannot decode this CBOR value"));
    const deadlock = (reason === "no-answer" || reason === "expired") && posted.call?.deadlock?.();
    this.fail(posted, deadlock || rejection(reason, posted.to, maybe, this.#nodeOf(posted.to)));
  }

  /** As settle, for a message that was refused. */
  refuse(msg: number, explain: (posted: Posted) => HyrouteError): void {
    const posted = this.#posted.get(msg);
    if (posted && !posted.settled) this.fail(posted, explain(posted));
  }

  release(msg: number): void {
    const posted = this.#posted.get(msg);
    if (!posted) return;
    this.#drop(posted);
    this.#sweep(posted);
  }

  /** As settle and release, of messages with consecutive numbers. */
  over(first: number, count: number, outcome: Sent["outcome"]): void {
    for (let msg = first; msg < first + count; msg++) {
      const posted = this.#posted.get(msg);
      if (!posted) continue;
      this.#drop(posted);
      this.#outcome(posted, outcome);
      this.#sweep(posted);
    }
  }

  /** The deadline passed before the core had the message. */
  expire(posted: Posted): void {
    const node = this.#nodeOf(posted.to);
    const cause = this.running || typeof node === "object" ? node : new HyrouteError("module", "hyroute.wasm is still loading");
    this.cancel(posted, rejection(this.#home.confirmed ? "expired" : "no-message-node", posted.to, false, cause));
  }

  /** Rejects a call that the core has not settled. A message that the core already has may still be delivered. */
  cancel(posted: Posted, error: HyrouteError): void {
    const event = this.#early.get(posted);
    if (event) {
      this.#loop.withdraw(event);
      this.#early.delete(posted);
      this.#drop(posted);
    } else if (posted.msg && posted.id !== undefined) this.#loop.push({ verb: "answer-received", msg: posted.msg });
    this.fail(posted, error);
  }

  fail(posted: Posted, error: HyrouteError): void {
    resumeRun(posted.call?.run, posted.reject, error);
    this.#done(posted);
  }

  /** An answer came in. False if nobody waits for it. */
  answer(message: Message, id: number): boolean {
    const msg = this.#requests.get(id);
    const posted = msg === undefined ? undefined : this.#posted.get(msg);
    if (msg === undefined || !posted || posted.from !== message.to || posted.to !== message.from) return false;
    const code = message.code!;
    const more = code < 200;
    this.#loop.push({ verb: "answer-received", msg, more });
    if (more) posted.call?.progress?.(message);
    else if (code < 400) this.#resolve(posted, message);
    else this.fail(posted, new HyrouteError(code === 404 ? "not-found" : "refused", `request to ${posted.to}: the receiver answered ${code}`, { cause: message }));
    return true;
  }

  /** The policy has refused an incoming message in the current step. */
  noteBlocked(from: string, to: string): void {
    this.#blocked.add(`${to} ${from}`);
  }

  /** Fails the requests whose responses the policy refuses. Called once after a step, so that a burst costs one search. */
  failBlocked(): void {
    if (this.#blocked.size === 0) return;
    for (const msg of this.#requests.values()) {
      const posted = this.#posted.get(msg);
      if (!posted || !this.#blocked.has(`${posted.from} ${posted.to}`)) continue;
      const text = `request to ${posted.to}: this runtime's policy blocks the response from ${posted.to} (it may still have been delivered)`;
      this.cancel(posted, new HyrouteError("refused", text, { maybe: true, reason: "policy" }));
    }
    this.#blocked.clear();
  }

  /** The machine could not take the message. */
  leftOut(msg: number, cause: Error): void {
    const posted = this.#posted.get(msg);
    if (posted) this.#discard(posted, new HyrouteError("module", `message to ${posted.to}: ${cause.message}`, { cause }));
  }

  /** Rejects all pending messages. */
  end(error: HyrouteError): void {
    for (const posted of this.#posted.values()) {
      this.#discard(posted, new HyrouteError(error.code, error.message, { cause: error, maybe: posted.path !== undefined }));
    }
    this.#early.clear();
  }

  #edit(posted: Posted): Progress {
    if (posted.msg) this.changed?.add(posted.msg);
    return posted;
  }

  #index(msg: number, posted: Posted): void {
    posted.msg = msg;
    this.#posted.set(msg, posted);
    if (posted.id !== undefined) this.#requests.set(posted.id, msg);
  }

  #announce(posted: Posted): void {
    const call = posted.call!;
    const from = (posted.from = this.#home.correct(posted.from));
    const to = (posted.to = this.#home.correct(posted.to));
    const event: PostedEvent = {
      verb: "message-posted", msg: posted.msg!, from, to, size: posted.size, wish: call.wish,
      deadline: this.running ? handOverDeadline(call) : call.deadline,
      answer: call.timeout, plain: call.plain, lane: call.lane, response: call.code !== undefined, lazy: call.lazy,
      sliding: call.sliding, automatic: call.automatic,
    };
    if (!this.running) this.#early.set(posted, event);
    this.#loop.push(event);
  }

  #discard(posted: Posted, error: HyrouteError): void {
    this.#drop(posted);
    this.fail(posted, error);
  }

  #drop(posted: Posted): void {
    if (posted.content) this.#memory.release(posted.content);
    this.#edit(posted).content = undefined;
  }

  #outcome(posted: Posted, outcome: Sent["outcome"]): void {
    if (posted.settled) return;
    if (posted.fault) this.fail(posted, posted.fault);
    else if (posted.id === undefined) this.#resolve(posted, { outcome, path: posted.path });
    else if (posted.call?.total) {
      const { call, to } = posted;
      call.cancelTimer = after(Math.max(0, call.due! - now()), () => this.fail(posted, rejection("no-answer", to, true)));
    }
  }

  #content(posted: Posted | undefined): Bytes | undefined {
    return posted?.content?.subarray(posted.at, posted.at + posted.size);
  }

  #resolve(posted: Posted, value: unknown): void {
    resumeRun(posted.call?.run, posted.resolve, value as never);
    this.#done(posted);
  }

  #done(posted: Posted): void {
    this.#edit(posted).settled = true;
    posted.forget?.();
    posted.call?.cancelTimer?.();
    if (posted.id !== undefined) this.#requests.delete(posted.id);
    this.#sweep(posted);
  }

  #sweep(posted: Posted): void {
    if (posted.settled && !posted.content) this.#posted.delete(posted.msg!);
  }
}

/** The time left for a call, which the core enforces from now on. */
function handOverDeadline({ due, deadline, cancelTimer }: Call): number | undefined {
  if (due === undefined) return deadline;
  cancelTimer?.();
  return Math.max(1, Math.ceil(due - now()));
}

function unreadable({ to, call }: Posted, why: string): HyrouteError {
  return new HyrouteError("unsupported-payload", `message to ${to}: the receiver cannot read ${call?.field ?? "value (bytes)"}: ${why}`);
}
