// Rooms (docs/rooms.md). This folder is loaded by the first `join`; room.ts connects its parts.
import type { HyrouteError } from "../../base/errors.ts";
import type { Path } from "../../base/lines.ts";
import type { Message, Untyped } from "../../base/message.ts";
import type { RoomLog, RoomLogOptions } from "./stored/types.ts";

/**
 * Options of `join`. The call rejects with `bad-option` for an invalid option, and with `refused` and a `reason` such
 * as `forbidden`, `room-full` or `wrong-secret` (docs/rooms.md).
 *
 * @example
 * ```ts
 * import { connect } from "hyroute";
 *
 * const me = await connect("localhost:8080");
 * const room = await me.join("lobby", { state: { name: "Alice" } });
 * console.log(room.others.map((member) => member.state?.name));
 * await room.leave();
 * ```
 */
export interface JoinOptions<State = unknown> {
  /** What the others see as this member's `state`: at most 4 KiB of JSON, 127 levels deep. */
  state?: State;
  /**
   * The largest room in which this member sends to each other one itself, from 0 to 64. In a larger room it sends once,
   * to the node. Default 16, or 0 without WebRTC.
   */
  directLimit?: number;
  /**
   * Encrypts messages and states, so that only members with the same secret can read or write them. Use at least 16
   * random bytes, such as `crypto.randomUUID()`. If the room has members and none of them has the same, the join fails
   * with `refused` and the reason `wrong-secret`.
   */
  secret?: string;
  /**
   * The node removes this member as `lost` when its program has not answered for so many milliseconds, even on a slow
   * link. Its `status` leaves `joined` before the others can see that. At least 1,000; default none (docs/games.md).
   */
  timeout?: number;
  /** Milliseconds within which the join must succeed. Default 30,000. */
  deadline?: number;
  /** Cancels the join. It has no effect afterwards. */
  signal?: AbortSignal;
  /** Has no deadline, and also waits for downloads, the node's limits and the runtime's name. @internal */
  persist?: boolean;
  /** For a Yjs provider, which opens the log at once. @internal */
  provider?: ProviderTerms | undefined;
}

/** How a Yjs provider uses its room. @internal */
export interface ProviderTerms {
  /** The position after which it reads the log. */
  readonly after: string | undefined;
  /** It wants only a log that stays in the node's memory, and ends with the room. */
  readonly temporary: boolean;
}

/** A member of a room. A change of state makes a new object, so compare members by `id`. */
export interface Member<State = unknown> {
  /** Differs for each call of `join`. */
  readonly id: string;
  /** Its verified `me.address`. */
  readonly address: string;
  /** Its runtime URL, which `path` events call `peer`. */
  readonly runtime: string;
  /** Its user as verified by the node; undefined if it is anonymous. */
  readonly user: string | undefined;
  /** The claim `info` of that user's token, such as a name or a role. It changes when the token does. */
  readonly info?: Untyped;
  /** Undefined if it has set none, which any member may choose. Allow for that in `State`. */
  readonly state: State;
  /** It receives, but nobody takes messages from it. This follows its permissions, and may change. */
  readonly readOnly: boolean;
}

/** Why a member is gone. */
export type LeaveReason = "left" | "lost" | "slow" | "forbidden" | "removed";

/** A message from another member. */
export interface RoomMessage<State = unknown, Value = Untyped> extends Pick<Message<Value>, "value" | "from" | "user"> {
  /** The sender. */
  readonly member: Member<State>;
  /** As in `member`. */
  readonly info?: Untyped;
  /** How the message arrived. */
  readonly path: Path;
  /** False if it was sent to this member alone. */
  readonly broadcast: boolean;
  /** The key, if it was sent with the option `latest`. */
  readonly latest: string | undefined;
  /** The room's host has sent it, in its present term (docs/games.md). */
  readonly fromHost: boolean;
}

/** The events of a room. */
export interface RoomEvents<State = unknown, Value = Untyped> {
  /** If a handler returns a promise, later events wait for it. */
  message: RoomMessage<State, Value>;
  /** Another member has joined. Members who were there first are in `others`, and cause no event. */
  join: Member<State>;
  /** Another member has left, or the node has removed it. */
  leave: Member<State> & { readonly reason: LeaveReason };
  /** The `state`, `info` or `readOnly` of another member has changed. */
  state: Member<State>;
  /**
   * The room has a first or another `host`, has none, or has the same one again. A host that listens for this or has a
   * `timeout` gets no `join`, `leave` or later events while it reconnects, until it is the host again or is replaced.
   */
  host: Member<State> | undefined;
  /** Messages of that member were missed, or of any member if it is undefined. */
  gap: { readonly member: Member<State> | undefined };
  /** `members`, `self`, `status`, `complete`, `host` or `fanout` has changed. */
  change: undefined;
  /** The membership is over. `error` is undefined after `leave` or `me.close`. */
  close: { readonly error: HyrouteError | undefined };
}

/** Options of `broadcast` and `send` in a room. */
export interface RoomSendOptions {
  /**
   * A key of at most 200 bytes: this value replaces undelivered ones with the same key and recipients. `true` is the
   * key "latest". If a link, a rate limit or a handler is too slow for all keys, they take turns.
   */
  latest?: string | boolean;
  /**
   * With `latest`, lets the value overtake the sender's other messages, so that lost packets and large messages do not
   * delay it. No member gets an older value of the key after a newer one, and the last one always arrives. Values
   * over 16 KiB keep their order.
   */
  unordered?: boolean;
}

/** A membership in a room. Each sender's messages reach each member once and in order, or the member gets `gap`. */
export interface Room<State = unknown, Value = Untyped, Entry = Untyped> {
  /** The name that was passed to `join`. */
  readonly name: string;
  /** This member. */
  readonly self: Member<State>;
  /** All members including `self`, in the order they joined. It is the same array until something changes. */
  readonly members: readonly Member<State>[];
  /** `members` without `self`. */
  readonly others: readonly Member<State>[];
  /** `reconnecting` while the room has no connection to the node or its `timeout` has run out; `closed` at the end. */
  readonly status: "joined" | "reconnecting" | "closed";
  /** False while `members` may be wrong: unless the status is `joined`, and while members return after a restart. */
  readonly complete: boolean;
  /**
   * The longest-standing member that may write. Undefined unless the list is `complete`. With `timeout`, two members
   * never both take themselves for the host (docs/games.md).
   */
  readonly host: Member<State> | undefined;
  /** Who copies this member's messages for the others: the member itself, or the node. */
  readonly fanout: "direct" | "node";
  /** For so many milliseconds, members from before a restart of the node may be missing. @internal */
  readonly incompleteFor: number;
  /** Lets a read-only member send, for a Yjs provider. The node passes on only its harmless messages. @internal */
  sendsWhileReadOnly: boolean;
  /** Called first when the member leaves. Until its promise settles, sending still works. @internal */
  beforeLeave: (() => Promise<void>) | undefined;
  /** For tests: resolves when the messages so far are with their recipients or, on leaving, the node. @internal */
  settled(): Promise<void>;
  /** Called when the member has joined again, at a service that may have forgotten it. @internal */
  afterRejoin: (() => void) | undefined;
  /** The socket's progress, as in `Port`. `idleFor` is the time since it last moved part of a backlog. @internal */
  progress(): Readonly<Record<"idleFor" | "roundTrip" | "packetSize", number>>;
  /**
   * Resolves when the member list is `complete`. It has no deadline.
   *
   * @throws `closed`, or the error that has ended the membership.
   */
  whenComplete(): Promise<void>;
  /**
   * Sends a value of at most 1 MiB to all of `others`. Resolves when it is queued and the fastest member is within 1
   * MiB of it, so awaiting it gives back-pressure but no receipt. It has no deadline.
   *
   * @throws `too-big` or `unsupported-payload` for the value, `too-many` if 16 MiB are pending, and `refused` with the
   * reason `read-only` for a read-only member.
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect("localhost:8080");
   * const room = await me.join("lobby");
   * await room.broadcast({ text: "hello" });
   * await room.broadcast({ x: 10, y: 20 }, { latest: "cursor" });
   * ```
   */
  broadcast(value: Value, options?: RoomSendOptions): Promise<void>;
  /**
   * Like `broadcast`, and in order with it, to one member: the object, its `id` or its `address`.
   *
   * @throws The errors of `broadcast`, and `not-found` if `to` is not one of `others`.
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect("localhost:8080");
   * const room = await me.join("lobby");
   * room.on("join", (member) => room.send(member, "welcome"));
   * ```
   */
  send(to: Member<State> | string, value: Value, options?: RoomSendOptions): Promise<void>;
  /**
   * Replaces this member's state. Resolves when the node has it, or a later one. A refusal undoes it.
   *
   * @throws `too-big` beyond 4 KiB of JSON.
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect("localhost:8080");
   * const room = await me.join("lobby");
   * await room.setState({ name: "Alice", typing: true });
   * ```
   */
  setState(state: State): Promise<void>;
  /**
   * Ends another member's membership, which needs the permission `manage`. Its room closes with the reason `removed`.
   * The object or its `id` also works while the member is lost, and keeps it from returning.
   *
   * @throws `not-found` if there is no such member, and `refused` with the reason `forbidden` without the permission.
   */
  remove(member: Member<State> | string): Promise<void>;
  /**
   * Opens the log that the node keeps for this room, which exists from the first append. Call it once. By default,
   * the node has 30 s to answer (docs/stored-rooms.md).
   *
   * @throws `refused` with a reason such as `forbidden` or `log-deleted`.
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect("localhost:8080");
   * const room = await me.join("lobby");
   * const log = await room.openLog();
   * await log.append({ text: "hello" });
   * for await (const item of log.read({ follow: false })) {
   *   if (item.type === "entry") console.log(item.value.text);
   * }
   * ```
   */
  openLog(options?: RoomLogOptions): Promise<RoomLog<Entry>>;
  /**
   * Adds an event handler and returns a function that removes it.
   *
   * @example
   * ```ts
   * import { connect } from "hyroute";
   *
   * const me = await connect("localhost:8080");
   * const room = await me.join("lobby");
   * const stop = room.on("message", ({ member, value }) => console.log(member.address, value));
   * room.on("close", stop);
   * ```
   */
  on<Name extends keyof RoomEvents>(
    name: Name,
    handler: (event: RoomEvents<State, Value>[Name]) => unknown,
  ): () => void;
  /**
   * Hands over the undelivered messages and the state, and leaves. After 10 s without progress it gives up, with the
   * warning `undelivered`. Never rejects. A page leaves on `pagehide`; to broadcast from your own listener of that
   * event, add it before you call `join`. A page that returns from the back/forward cache joins again, and gets `gap`.
   */
  leave(): Promise<void>;
}
