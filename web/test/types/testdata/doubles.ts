// A double of each type that applications build by hand, with only the members that it requires. A new member
// should be optional: adding one here needs an upgrade step. compat/ compiles this file against the latest release too.
import type * as hyroute from "hyroute";
import type { AlarmInfo } from "hyroute/cloudflare";
import type { FileSource } from "hyroute/node";
import type { LogPage, UseRoomLogResult, UseRoomResult, UseRuntimeResult } from "hyroute/react";
import type { UseYjsResult } from "hyroute/yjs/react";

const text = "text";
const nothing = async () => {};
async function* none() {}

// Messages. Runtime, Endpoint and Message are classes with private members, so their doubles are partial.
export const sent: hyroute.Sent = { outcome: "delivered", path: "direct" };
export const restored: hyroute.Restored = { from: text, to: text, value: 1, outcome: Promise.resolve(sent) };
export const message: Partial<hyroute.Message> = { from: text, value: 1, reply: async () => sent };
export const endpoint: Partial<hyroute.Endpoint> = { address: text, send: async () => sent, close() {} };
export const question: hyroute.Question = { question: "message", from: text, to: text, peer: undefined };
export const warning: hyroute.Warning = { code: "listener", text };

// Rooms.
export const member: hyroute.Member = {
  id: text,
  address: text,
  runtime: text,
  user: undefined,
  state: 1,
  readOnly: false,
};
export const roomMessage: hyroute.RoomMessage = {
  value: 1,
  from: text,
  user: undefined,
  member,
  path: "direct",
  broadcast: true,
  latest: undefined,
  fromHost: false,
};
export const roomEvents: Pick<hyroute.RoomEvents, "leave" | "gap" | "close"> = {
  leave: { ...member, reason: "left" },
  gap: { member },
  close: { error: undefined },
};
export const room: hyroute.Room = {
  name: text,
  self: member,
  members: [member],
  others: [],
  status: "joined",
  complete: true,
  host: member,
  fanout: "direct",
  whenComplete: nothing,
  broadcast: nothing,
  send: nothing,
  setState: nothing,
  remove: nothing,
  openLog: async () => log,
  on: () => () => {},
  leave: nothing,
};

// Logs.
export const info: hyroute.RoomLogInfo = {
  id: 1,
  durable: true,
  entries: 1,
  entryBytes: 1,
  snapshotBytes: 0,
  maxBytes: 1,
};
export const entry: hyroute.RoomLogEntry = {
  type: "entry",
  value: 1,
  user: undefined,
  position: text,
  id: text,
  time: undefined,
  own: false,
  stored: true,
  path: "direct",
};
export const items: hyroute.RoomLogItem[] = [
  entry,
  { type: "snapshot", position: text, value: 1 },
  { type: "erased", position: text, id: text },
  { type: "gap", position: text },
  { type: "current", position: text },
];
export const log: hyroute.RoomLog = {
  info,
  pending: 0,
  append: async <Id>() => text as Id,
  read: none,
  erase: async () => true,
  snapshot: async () => true,
  delete: nothing,
};
export const page: LogPage = { items: [] };

// Queues and topics.
export const delivered: hyroute.Delivered = {
  from: text,
  value: 1,
  body: new Uint8Array(),
  redelivered: false,
  text: () => text,
};
export const consumer: hyroute.Consumer = { close: async (_options?: { forget?: boolean }) => {} };
async function consume(handler: hyroute.Handler) {
  await handler(delivered);
  return consumer;
}
export const queue: hyroute.Queue = { address: async () => text, send: nothing, consume };
export const topic: hyroute.Topic = { address: async () => text, publish: nothing, subscribe: consume };
export const browsable: hyroute.BrowsableQueue = {
  ...queue,
  browse: none,
  request: () => Promise.reject(text),
  consume: (handler) => consume((message) => handler({ ...message, reply: nothing })),
};

// Streams and files.
export const progress: hyroute.StreamProgress = { bytes: 1, size: undefined };
export const streamSent: hyroute.StreamSent = { bytes: 1 };
export const stream: hyroute.IncomingStream = {
  from: text,
  to: text,
  user: undefined,
  name: text,
  type: text,
  size: undefined,
  metadata: undefined,
  signal: new AbortController().signal,
  accept: () => new ReadableStream(),
  blob: async () => new Blob(),
  pipeTo: nothing,
  decline() {},
};
export const receivedFile: hyroute.ReceivedFile = { file: new File([], text), remove: nothing };
export const fileSource: FileSource = { name: text, size: 0, [Symbol.asyncIterator]: none };

// Diagnostics.
export const failure: hyroute.DirectFailure = { cause: "refused", text, turnHelps: false };
export const explanation: hyroute.Explanation = { by: "node", path: undefined, peer: text, reason: text, steps: [] };
export const statuses: hyroute.RuntimeStatus[] = [
  { kind: "node", domain: text, status: "live", reason: text },
  { kind: "peer", peer: text, status: "live", reason: text },
  { kind: "module", status: "live", reason: text },
];
export const events: Pick<hyroute.RuntimeEvents, "path" | "presence" | "reset" | "gap"> = {
  path: { peer: text, path: "direct", reason: text },
  presence: { peer: text, status: "live", reason: text },
  reset: { peer: text, doubt: 0, reason: text },
  gap: { peer: text },
};
export const sessionStats: hyroute.SessionStats = {
  session: 1,
  peer: text,
  lane: text,
  path: "direct",
  rtt: 1,
  acknowledged: 1,
  resent: 0,
  repeated: 0,
  queued: 0,
  unacknowledged: 0,
};
export const peerStats: hyroute.PeerStats = {
  peer: text,
  local: undefined,
  remote: undefined,
  rtt: undefined,
  bytesSent: undefined,
  bytesReceived: undefined,
};
export const taken: hyroute.PathTaken = { at: 1, peer: text, session: 1, from: "relay", to: "direct", reason: text };
export const roomStats: hyroute.RoomStats = { name: text, members: 1, fanout: "node", reason: undefined, waiting: 0 };
export const stats: hyroute.RuntimeStats = { sessions: [], peers: [], paths: [], dropped: 0 };

// What a runtime is given, and the runtime itself.
export const store: hyroute.Store = { get: () => undefined, write() {} };
export const alarm: AlarmInfo = { retryCount: 0, isRetry: false };
export const runtime: Partial<hyroute.Runtime> = {
  send: async () => sent,
  sendStream: async () => streamSent,
  topic: () => topic,
  explain: async () => explanation,
  stats: async () => stats,
  close: nothing,
};

// The results of hooks.
export const runtimeResult: UseRuntimeResult = { runtime: undefined, status: "idle", error: undefined };
export const roomResult: UseRoomResult<unknown> = {
  room,
  members: [member],
  others: [],
  complete: true,
  host: undefined,
  status: "joined",
  error: undefined,
};
export const logResult: UseRoomLogResult = {
  entries: [entry],
  hasOlder: false,
  gaps: 0,
  status: "ready",
  error: undefined,
  loadOlder: nothing,
  append: async () => text,
  erase: async () => true,
};
declare const { doc, status }: UseYjsResult;
export const yjsResult: UseYjsResult = {
  doc,
  provider: undefined,
  status,
  synced: true,
  readOnly: false,
  hasUnsyncedChanges: false,
  saved: true,
  error: undefined,
};
