/**
 * Messages between pages and programs, over one address space: through a Message Node at first, on a peer connection when one can be
 * had, and back again, while the traffic flows.
 *
 * ```ts
 * import { connect } from "hyroute";
 * const me = await connect("wss://example.org/ws");
 * me.on("message", (message) => console.log(message.from, message.value));
 * await me.send("bob", "hello");
 * ```
 *
 * @module
 */
export { connect, load, type ConnectOptions } from "./connect.ts";
export { HyrouteError, type Code, type Warning } from "./base/errors.ts";
export { PermanentError } from "./base/permanent-error.ts";
/** For hyroute/cloudflare. @internal */
export { StoredSession as _StoredSession } from "./stored-session.ts";
/** For hyroute/react. @internal */
export { decode as _decodeCbor } from "./base/cbor.ts";
export { clearStorage } from "./storage/clear.ts";
export { receiveFile, type ReceivedFile } from "./api/receive-file.ts";
export { fingerprint } from "./base/fingerprint.ts";
export { escapeName, escapePattern, type NameSyntax } from "./base/escape.ts";
export type { Endpoint } from "./api/endpoint.ts";
export type { Runtime } from "./runtime.ts";
export type { Address, EndpointSchema, MessageAt, RoomSchema, Schema, ValidSchema } from "./api/schema.ts";
export type { Explanation } from "./core/questions.ts";
export type { Listener } from "./api/inbox.ts";
export type { BrowsableQueue, BrowseOptions, CloseOptions, PropertyValue } from "./layers/queues/destinations.ts";
export type { Consumer, ConsumeOptions, Delivered, Handler, Properties, PublishOptions, Queue, Topic } from "./layers/queues/destinations.ts";
export type { QueueMessage, QueueRequestOptions } from "./layers/queues/destinations.ts";
export type { Message } from "./base/message.ts";
export type { Restored } from "./storage/saved-session.ts";
export type { MessageType, Value } from "./base/content.ts";
export type { Attribute, Condition, Decide, Decision, Policy, Question, Rule, Rules } from "./base/policy.ts";
export { isSupported, type ModuleSource } from "./core/module.ts";
export type { ListenOptions, RequestOptions, SendOptions, Sent } from "./base/options.ts";
export type { Store } from "./storage/store.ts";
export type { AcceptOptions, IncomingStream, StreamOptions, StreamProgress, StreamSent, StreamSource, StreamTarget } from "./layers/streams/types.ts";
export type { JoinOptions, LeaveReason, Member, Room, RoomEvents, RoomMessage, RoomSendOptions } from "./layers/rooms/types.ts";
export type { RoomLog, RoomLogEntry, RoomLogInfo, RoomLogItem, RoomLogOptions, RoomLogReadOptions } from "./layers/rooms/stored/types.ts";
export type { DirectFailure } from "./transport/direct-failure.ts";
export type { Encryption } from "./transport/privacy.ts";
export type { Token } from "./transport/login.ts";
export type { RuntimeEvents } from "./api/events.ts";
export type { RuntimeStatus } from "./core/events.ts";
export type { RoomStats } from "./base/room-stats.ts";
export type { PathTaken, PeerStats, RuntimeStats, SessionStats } from "./core/stats.ts";
export type { By, Path, Status } from "./base/lines.ts";
