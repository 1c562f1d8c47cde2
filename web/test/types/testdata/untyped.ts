// A program without a schema. compat/ compiles it against the latest release too, so it uses nothing newer.
import type { BrowsableQueue, Delivered, Endpoint, Handler, Listener, Message, Queue, Room, Runtime } from "hyroute";
import { connect, type RequestOptions, type RoomMessage, type RuntimeEvents, type Sent, type Topic } from "hyroute";
import { connect as connectWorker, HyrouteObject } from "hyroute/cloudflare";
import { type UseRoomResult, useRoom, useRoomEvent, useRuntime, useRuntimeEvent } from "hyroute/react";
import { same } from "./same";

declare const text: string;
const me = await connect(text, { name: "alice" });
same<typeof me, Runtime>(true);
same<typeof me.address, string>(true);
const response = await me.request(text, 1, { progress: ({ value }) => same<typeof value, any>(true) });
same<typeof response, Message>(true);
me.on("message", (message) => same<typeof message, Message>(true));
me.on("message", (message: Message<{ n: number }>) => message.reply(message.value.n, { code: 183 }));
me.on("message", (message) => message.reply(undefined, { code: Number(text) }));
for await (const message of me) same<typeof message, Message>(true);
const listener: Listener = ({ value }) => value.anything;
let endpoint = me.register("inbox", listener);
endpoint = me.register("other");
export const endpoints: Endpoint[] = [endpoint, me.register(text)];
for await (const { value } of endpoint) same<typeof value, any>(true);

const plain = await me.join(text);
same<typeof plain, Room>(true);
const inferred = await me.join("lobby", { state: { name: "Alice" } });
same<typeof inferred, Room<{ name: string }>>(true);
const primitive = await me.join("lobby", { state: "Alice" });
same<typeof primitive, Room<string>>(true);
const explicit = await me.join<{ name?: string }>(text, { state: {} });
export const contextual: Room<{ mood: "good" | "bad" }> = await me.join(text, { state: { mood: "good" } });
export const widened: Room = explicit;
explicit.on("message", ({ value }: RoomMessage<{ name?: string }>) => same<typeof value, any>(true));
explicit.broadcast(text as unknown);

const queue = me.queue(text);
same<typeof queue, BrowsableQueue>(true);
const handler: Handler = ({ value }: Delivered) => same<typeof value, unknown>(true);
queue.consume(handler);
export const topics: Topic[] = ["a", "b"].map(me.topic, me);

// Types that are derived from the package's.
type Connected = Awaited<ReturnType<typeof connect>>;
declare const connected: Connected;
export const both: [Runtime, Connected] = [connected, me];
connected.send(text, 1);
connected.on("message", ({ value }) => same<typeof value, any>(true));
connected.register(text).listen(listener);
connected.queue(text).send(1);
(await connected.join(text, { state: 1 })).setState(2);
same<Parameters<Runtime["send"]>[0], string>(true);
same<Parameters<Runtime["send"]>[1], unknown>(true);
same<Parameters<Message["reply"]>[0], unknown>(true);
same<ReturnType<Runtime["queue"]>, BrowsableQueue>(true);
same<RuntimeEvents["message"], Message>(true);
export const registered: ReturnType<Runtime["register"]> = endpoint;
export const joined: Awaited<ReturnType<Runtime["join"]>> = plain;
export const hooked: ReturnType<typeof useRuntime> = useRuntime(text);
export const roomHooked: ReturnType<typeof useRoom> = useRoom(me, text);
export interface Options extends RequestOptions {
  retries: number;
}

// Wrappers and test doubles.
declare const sent: Sent;
export const fakeConnect: typeof connect = async (url, options) => (console.log(url, options), me);
export const fakeHook: typeof useRuntime = () => ({ runtime: me, status: "connected", error: undefined });
export const fake: Partial<Runtime> = {
  address: text,
  send: async (to: string, value: unknown) => (console.log(to, value), sent),
  request: async () => response,
  register: () => endpoint,
  queue: () => queue,
  join: (name, options) => me.join(name, options),
};
export const fakeMessage: Partial<Message> = { value: 1, reply: async (_value: unknown) => sent };
export class FakeQueue implements Queue {
  address = async () => text;
  send = async (_value: unknown) => {};
  consume = async (_handler: Handler) => ({ close: async () => {} });
}
export const send: (to: string, value: unknown) => Promise<Sent> = me.send.bind(me);
export function enter<State>(runtime: Runtime, state: State): Promise<Room<State>> {
  return runtime.join(text, { state });
}
export function listen<Name extends keyof RuntimeEvents>(name: Name, handler: (event: RuntimeEvents[Name]) => void) {
  useRuntimeEvent(me, name, handler);
  return me.on(name, handler);
}

const { runtime } = useRuntime(text);
same<typeof runtime, Runtime | undefined>(true);
const result = useRoom(runtime, "lobby", { state: { name: "Alice" } });
same<typeof result, UseRoomResult<{ name: string }>>(true);
const optional = useRoom(runtime, text || null, { state: text ? { n: 1 } : undefined });
same<typeof optional, UseRoomResult<{ n: number }>>(true);
const stateless = useRoom(null, undefined);
same<typeof stateless, UseRoomResult<unknown>>(true);
useRoom<{ name?: string }>(runtime, text).members[0]?.state.name;
useRoomEvent(result.room, "message", ({ value }) => same<typeof value, any>(true));
useRoomEvent(result.room, "message", (message: RoomMessage) => message);
useRoomEvent<{ name: string }, "join">(result.room, "join", ({ state }) => state.name);
useRuntimeEvent(runtime, "message", (message) => same<typeof message, Message>(true));
useRuntimeEvent<"gap">(runtime, "gap", ({ peer }) => peer);
export function useLobby<State>(state: State): UseRoomResult<State> {
  return useRoom(runtime, "lobby", { state });
}

export class Counter extends HyrouteObject<{ NAME: string }> {
  onStart(me: Runtime) {
    me.send(text, 1);
  }
  onMessage(message: Message<number>) {
    return this.send(message.from, message.value);
  }
  send(to: string, value: unknown) {
    return super.send(to, value);
  }
}
export const worker: Runtime = await connectWorker(text);
