import { aborted, deferred, inMicrotask, onAbort } from "../base/async.ts";
import { after, now } from "../base/clock.ts";
import { encodeHead, messageTypes } from "../base/content.ts";
import { type HyrouteError, rejection, type Warning } from "../base/errors.ts";
import { inCurrentZone } from "../base/frameworks.ts";
import type { Message, Reply } from "../base/message.ts";
import {
  badOption,
  defaultDeadline,
  duration,
  type RequestOptions,
  type SendOptions,
  type Sent,
} from "../base/options.ts";
import { Sequencer } from "../base/sequencer.ts";
import { type Body, encodeValue, ownedBytes } from "../base/value.ts";
import type { Call } from "../core/call.ts";
import type { Home } from "../core/home.ts";
import type { Outbox, Posted } from "../core/outbox.ts";
import { currentRun, lastRun } from "../core/run.ts";
import { onAwait } from "./on-await.ts";

const defaultTimeout = 15_000;
const maxWaiting = 16_384;

/** What keeps listeners from stalling on their own calls. */
export interface SendWatcher {
  /** A message has entered the outbox. */
  posted(posted: Posted): void;
  /** Whether a message from this address is being handled. */
  handles(from: string): boolean;
}

/** Validates calls, captures their values, and passes them to the outbox in call order. */
export class Sender {
  /** Orders the calls that wait for a Blob or the node's domain, and those behind them. */
  readonly order = new Sequencer();
  readonly #waiting = new Set<Posted>();
  readonly #outbox: Outbox;
  readonly #home: Home;
  readonly #watcher: SendWatcher;
  readonly #warn: (warning: Warning) => void;
  #ended: HyrouteError | undefined;

  constructor(outbox: Outbox, home: Home, watcher: SendWatcher, warn: (warning: Warning) => void) {
    this.#outbox = outbox;
    this.#home = home;
    this.#watcher = watcher;
    this.#warn = warn;
  }

  send(from: string, to: string, value: unknown, options: SendOptions, reply?: Reply): Promise<Sent> {
    return this.#call(from, to, value, options, false, reply);
  }

  request(from: string, to: string, value: unknown, options: RequestOptions, extra?: Reply): Promise<Message> {
    return this.#call(from, to, value, options, true, extra);
  }

  /** One promise for each message in flight that passes a test, which resolves when that has arrived or failed. */
  pending(test: (posted: Posted) => boolean): Promise<unknown>[] {
    return [...this.#waiting, ...this.#outbox.state().posted.values()]
      .filter((posted) => !posted.settled && test(posted))
      .map(whenSettled);
  }

  /** Rejects all pending and future calls. */
  end(error: HyrouteError): void {
    this.#ended = error;
    this.#outbox.end(error);
    for (const posted of this.#waiting) this.#outbox.fail(posted, error);
  }

  #call<T>(
    from: string,
    target: string,
    value: unknown,
    options: RequestOptions,
    request: boolean,
    reply?: Reply,
  ): Promise<T> {
    let answer: Call | undefined;
    const result: Promise<T> = new Promise((resolve, reject) => {
      const { signal } = options;
      const to = this.#home.resolve(target);
      if (this.#ended) throw this.#ended;
      if (signal?.aborted) throw aborted(`message to ${to}`, signal);
      if (this.#waiting.size + this.#outbox.early >= maxWaiting) throw rejection("too-many", to, false);
      const body = encodeValue(value);
      const call = this.#describe(options, body, request, reply);
      if (!request && !reply && this.#watcher.handles(to)) {
        answer = call;
        call.unawaited = true;
      }
      const posted: Posted = {
        msg: 0,
        call,
        from,
        to,
        id: request ? call.id : undefined,
        content: undefined,
        at: 0,
        size: 0,
        path: undefined,
        fault: undefined,
        settled: false,
        resolve,
        reject,
        forget:
          signal &&
          onAbort(signal, () => this.#outbox.cancel(posted, aborted(`message to ${to}`, signal, !!posted.msg))),
      };
      if (call.replyTo) {
        // Replies are often not awaited, and an unhandled rejection would let any peer end this process by leaving.
        posted.reject = (cause) => {
          reject(cause);
          inMicrotask(() => result.catch(() => this.#replyFailed(cause)));
        };
      }
      const waits =
        body.bytes instanceof Promise ||
        this.#home.undecided(to) ||
        (!this.order.idle && this.order.has(flowOf(posted)));
      const deadline = call.deadline ?? defaultDeadline;
      const late = waits || !this.#outbox.running;
      if (late || call.total || !this.#home.confirmed) call.due = now() + deadline;
      if (late) call.cancelTimer = after(deadline, () => this.#outbox.expire(posted));
      const head = encodeHead(body.form, call);
      if (waits) this.#postLater(posted, head, ownedBytes(body));
      else this.#post(posted, head, body.bytes as Uint8Array);
    });
    if (!answer) return result;
    return onAwait(result, () => {
      answer!.unawaited = false;
    });
  }

  #replyFailed(cause: HyrouteError): void {
    if (cause.code !== "closed") this.#warn({ code: "undelivered", text: cause.message, cause });
  }

  #describe(options: RequestOptions, { field }: Body, request: boolean, reply: Reply | undefined): Call {
    const { wish, lane, progress, total } = options;
    const code = reply?.id === undefined ? undefined : reply.code;
    const type = code === undefined ? (options.type ?? "") : "response";
    if (type && !messageTypes.includes(type))
      throw badOption("type", `one of ${messageTypes.slice(1).join(", ")}`, type);
    if (wish && wish !== "never") throw badOption("wish", '"never"', wish);
    if (code !== undefined && !(Number.isSafeInteger(code) && code >= 0))
      throw badOption("code", "a status such as 200", code);
    return {
      type,
      id: request ? this.#outbox.nextId() : reply?.id,
      code,
      wish,
      lane,
      progress: progress && inCurrentZone(progress),
      total,
      field,
      deadline: duration("deadline", options.deadline),
      timeout: request ? duration("timeout", options.timeout ?? defaultTimeout, true) : undefined,
      plain: reply?.plain,
      replyTo: reply?.message,
      left: reply?.left,
      lazy: reply?.lazy,
      sliding: reply?.sliding,
      automatic: reply?.automatic,
      run: currentRun(),
      lastRun,
      sent: 0,
    };
  }

  #post(posted: Posted, head: number[], bytes: Uint8Array): void {
    this.#outbox.post(posted, head, bytes);
    this.#watcher.posted(posted);
  }

  #postLater(posted: Posted, head: number[], bytes: Body["bytes"]): void {
    // A call that expires or is aborted must not hold up the ones behind it.
    const settled = whenSettled(posted);
    this.#waiting.add(posted);
    this.order.add(flowOf(posted), async () => {
      try {
        if (this.#home.undecided(posted.to)) await Promise.race([this.#home.confirmation, settled]);
        const ready = await Promise.race([bytes, settled]);
        if (!posted.settled && now() >= posted.call!.due!) this.#outbox.expire(posted); // during sleep
        if (ready && !posted.settled) this.#post(posted, head, ready);
      } catch (error) {
        this.#outbox.fail(posted, error as HyrouteError);
      }
      this.#waiting.delete(posted);
    });
  }
}

function whenSettled(posted: Posted): Promise<undefined> {
  const { promise, resolve } = deferred<undefined>();
  const { forget } = posted;
  posted.forget = () => {
    forget?.();
    resolve(undefined);
  };
  return promise;
}

function flowOf({ from, to, call }: Posted): string {
  return `${from} ${to} ${call?.lane ?? ""}`;
}
