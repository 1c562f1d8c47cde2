import { HyrouteError, rejection } from "../../errors.ts";
import type { Runtime } from "../../runtime.ts";
import { aborted, deferred, onAbort, startTimer } from "../async.ts";
import type { Client } from "../client.ts";
import { badOption, defaultDeadline, duration } from "../options.ts";
import { warnIfUnknown } from "../unknown-names.ts";
import { type Body, encodeValue, ownedBytes } from "../value.ts";
import { checkName, copyState, directLimitOf, keyOf } from "./arguments.ts";
import { Membership } from "./membership.ts";
import { labelOf } from "./registration.ts";
import type { JoinOptions, Member, Room, RoomEvents, RoomSendOptions } from "./types.ts";

const maxMessage = 1 << 20;
const maxEncoding = 16_384;
const joinOptions: (keyof JoinOptions)[] = ["state", "directLimit", "deadline", "signal"];
const eventNames: (keyof RoomEvents)[] = ["message", "join", "leave", "state", "gap", "change", "close"];

/** Implements `Runtime.join`. */
export async function join(client: Client, runtime: Runtime, name: string, options: JoinOptions = {}): Promise<Room> {
  checkName(name);
  if (typeof options !== "object" || !options) throw badOption("options", "an object such as { state }", options);
  if ("password" in options)
    throw new HyrouteError("bad-option", "rooms have no password; the node's permissions decide who may join");
  for (const option in options) warnIfUnknown("join option", option, joinOptions);
  const { signal } = options;
  const label = labelOf(name);
  const state = copyState(options.state);
  const directLimit = directLimitOf(options, !!client.options.RTCPeerConnection);
  if (signal?.aborted) throw aborted(label, signal);
  const failure = deferred<never>();
  const timer = startTimer(duration("deadline", options.deadline) ?? defaultDeadline, () => {
    const node = client.readiness.nodeOf(runtime.url);
    failure.reject(rejection(node === true ? "expired" : "no-message-node", label, false, node));
  });
  const forget = signal && onAbort(signal, () => failure.reject(aborted(label, signal)));
  let membership: Membership | undefined;
  try {
    // The runtime's address is final only once it is ready.
    while (!(await Promise.race([failure.promise, isReady(runtime)])));
    if (client.ended) throw client.ended;
    membership = new Membership(client, name, runtime.address, state, directLimit);
    await Promise.race([failure.promise, membership.ready.promise]);
    // Only from here, so that no member is both in the first list and in a join event.
    membership.roster.announcing = true;
    // The caller adds its handlers first.
    setTimeout(() => membership?.events.start());
    return new JoinedRoom(name, membership);
  } catch (error) {
    void membership?.leave();
    throw error;
  } finally {
    clearTimeout(timer);
    forget?.();
  }
}

// The deadline of the join may be longer than `readyTimeout`.
async function isReady(runtime: Runtime): Promise<boolean> {
  try {
    await runtime.ready;
    return true;
  } catch (error) {
    if ((error as HyrouteError).code !== "no-message-node") throw error;
    return new Promise((resolve) => setTimeout(resolve, 100, false));
  }
}

/** The application's view of a membership: it checks and encodes calls. */
class JoinedRoom implements Room {
  readonly name: string;
  readonly #membership: Membership;
  #encoding = 0;

  constructor(name: string, membership: Membership) {
    this.name = name;
    this.#membership = membership;
  }

  get self(): Member {
    return this.#membership.roster.self;
  }

  get members(): readonly Member[] {
    return this.#membership.roster.lists.members;
  }

  get others(): readonly Member[] {
    return this.#membership.roster.lists.others;
  }

  get status(): Room["status"] {
    if (this.#membership.ended) return "closed";
    return this.#membership.registration.connected ? "joined" : "reconnecting";
  }

  get fanout(): Room["fanout"] {
    return this.#membership.publisher.direct ? "direct" : "node";
  }

  get incompleteUntil(): number {
    return this.#membership.incompleteUntil;
  }

  broadcast(value: unknown, options?: RoomSendOptions): Promise<void> {
    return this.#send(0, value, options);
  }

  send(to: Member | string, value: unknown, options?: RoomSendOptions): Promise<void> {
    const name = typeof to === "string" ? to : to?.id;
    const peer = this.#membership.roster.find(name);
    if (peer) return this.#send(peer.number, value, options);
    return this.#call(() => {
      if (typeof name === "string" && name.includes("://"))
        throw this.#error("not-found", `${name} is not one of the other members`);
      throw this.#error("not-found", "send(member, value) needs a member, its id or its address; or use broadcast");
    });
  }

  setState(state: unknown): Promise<void> {
    return this.#call((membership) => {
      membership.roster.updateSelf({ state: copyState(state) });
      const saved = membership.registration.saveState();
      membership.changed();
      return saved;
    });
  }

  on<Name extends keyof RoomEvents>(name: Name, handler: (event: RoomEvents[Name]) => unknown): () => void {
    if (typeof handler !== "function") throw badOption("handler", "a function", handler);
    warnIfUnknown("room event", name, eventNames);
    return this.#membership.events.on(name, handler);
  }

  leave(): Promise<void> {
    return this.#membership.leave();
  }

  // Not async: calls that are pending when the room ends must not become unhandled rejections.
  #call(action: (membership: Membership) => Promise<void>): Promise<void> {
    try {
      if (this.#membership.ended) throw this.#membership.ended;
      return action(this.#membership);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #send(to: number, value: unknown, options: RoomSendOptions | undefined): Promise<void> {
    return this.#call(() => {
      const key = options ? keyOf(options) : "";
      const body = encodeValue(value);
      if (body.bytes instanceof Promise || this.#encoding > 0) return this.#publishLater(to, key, body);
      return this.#publish(to, key, body.form, body.bytes);
    });
  }

  #publish(to: number, key: string, form: number, bytes: Uint8Array): Promise<void> {
    const { publisher } = this.#membership;
    if (bytes.length > maxMessage)
      throw this.#error("too-big", `the message has ${bytes.length} bytes; beyond 1 MiB, use me.sendStream`);
    if (publisher.isFull(to)) throw this.#error("too-many", "16 MiB of messages are pending; await earlier sends");
    return publisher.add(to, key, form, bytes);
  }

  #publishLater(to: number, key: string, body: Body): Promise<void> {
    if (this.#encoding >= maxEncoding)
      throw this.#error("too-many", `${maxEncoding} messages are waiting to be encoded; await earlier sends`);
    const bytes = ownedBytes(body);
    this.#encoding++;
    return new Promise((resolve, reject) => {
      this.#membership.encoding = Promise.resolve(this.#membership.encoding)
        .then(async () => resolve(this.#publish(to, key, body.form, await bytes)))
        .catch(reject)
        .then(() => this.#encoding--);
    });
  }

  #error(code: HyrouteError["code"], text: string): HyrouteError {
    return new HyrouteError(code, `${labelOf(this.name)}: ${text}`);
  }
}
