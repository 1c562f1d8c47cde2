// The application calls and events of each layer's traces.
import { DestinationHandles } from "../../src/api/destination-handles.ts";
import { type Deferred, deferred } from "../../src/base/async.ts";
import type { HyrouteError } from "../../src/base/errors.ts";
import { encodeValue } from "../../src/base/value.ts";
import { DestinationService } from "../../src/layers/queues/destination-service.ts";
import type { Consumer, Delivered } from "../../src/layers/queues/destinations.ts";
import { Rooms } from "../../src/layers/rooms/room.ts";
import type { RoomLog } from "../../src/layers/rooms/stored/types.ts";
import type { Room, RoomMessage } from "../../src/layers/rooms/types.ts";
import { type StreamHandler, StreamService } from "../../src/layers/streams/stream-service.ts";
import type { Fields } from "./patterns.ts";
import type { Driver } from "./replay.ts";

export const queues: Driver = (port) => {
  const layer = new DestinationService(port);
  const handles = new DestinationHandles(port, () => layer);
  const open = (at: string) => handles.get(at.includes("topic:") ? "topic" : "queue", at);
  const handlers = new Map<string, Deferred<void>>();
  let consumer: Consumer;
  const handle = (message: Delivered): Promise<void> => {
    const [text, done] = [message.text(), deferred()];
    port.event("handle", { text, redelivered: message.redelivered });
    handlers.set(text, done);
    return done.promise;
  };
  return {
    layer,
    calls: {
      send: ({ at, text, times = 1 }) => open(at).send(text.repeat(times)),
      consume: async ({ at, ...options }) => {
        consumer = await open(at).consume(handle, options);
      },
      finish: ({ text, fail }) =>
        fail ? handlers.get(text)!.reject(new Error("failed")) : handlers.get(text)!.resolve(),
      cancel: (options) => consumer.close(options),
      temporary: () => layer.createTemporary(),
      browse: async ({ at }) => {
        const texts = [];
        for await (const message of open(at).browse()) texts.push(message.text());
        return texts;
      },
    },
  };
};

export const rooms: Driver = (port) => {
  const layer = new Rooms(port);
  let room: Room;
  let log: RoomLog;
  let held: Deferred<void> | undefined;
  const receive = ({ member, value, latest, fromHost }: RoomMessage): Promise<void> | undefined => {
    port.event("message", {
      member: member.id,
      latest,
      fromHost,
      ...(value.length > 100 ? { size: value.length } : { text: value }),
    });
    return held?.promise;
  };
  return {
    layer,
    calls: {
      join: async ({ room: name, late, hostEvents, ...options }) => {
        room = await layer.join(name, options);
        if (!late) room.on("message", receive);
        for (const name of ["join", "state", "leave"] as const)
          room.on(name, (member) => port.event(name, { ...member, member: member.id }));
        if (hostEvents) room.on("host", (host) => port.event("host", { member: host?.id }));
        room.on("gap", ({ member }) => port.event("gap", { member: member?.id }));
        room.on("close", ({ error }) => error && port.event("close", { code: error.code, reason: error.reason }));
      },
      listen: () => void room.on("message", receive),
      broadcast: ({ text, times = 1, latest, unordered }) => room.broadcast(text.repeat(times), { latest, unordered }),
      send: ({ to, text }) => room.send(to, text),
      setState: ({ state }) => room.setState(state),
      remove: ({ member }) => room.remove(member),
      whenComplete: () => room.whenComplete(),
      leave: () => room.leave(),
      status: () => ({
        members: room.members.map(({ id }) => id),
        state: room.self.state,
        readOnly: room.self.readOnly,
        connected: room.status === "joined",
        direct: room.fanout === "direct",
        complete: room.complete,
        host: room.host?.id,
        incompleteFor: room.incompleteFor,
      }),
      openLog: async (options) => {
        log = await room.openLog(options);
        return log.info;
      },
      append: ({ texts, times = 1 }) => Promise.all(texts.map((text: string) => log.append(text.repeat(times)))),
      read: async (options) => {
        for await (const item of log.read(options)) port.event("item", { ...item });
      },
      snapshot: ({ position, text, size }) => log.snapshot(position, text ?? "x".repeat(size)),
      deleteLog: () => log.delete(),
      hold: () => {
        held = deferred();
      },
      release: () => held?.resolve(),
    },
  };
};

export const streams: Driver = (port) => {
  const handlers: StreamHandler[] = [];
  const layer = new StreamService(port, () => handlers);
  const sending = new AbortController();
  const send = async ({ to, text = "", timeout }: Fields, signal?: AbortSignal): Promise<number> =>
    (await layer.send(to, new TextEncoder().encode(text), { timeout, signal }, encodeValue({}))).bytes;
  return {
    layer,
    calls: {
      send: (given) => send(given, sending.signal),
      sendMany: async (given) => {
        const counts: Record<string, number> = {};
        const count = ({ code }: HyrouteError): void => {
          counts[code] = (counts[code] ?? 0) + 1;
        };
        await Promise.all(Array.from({ length: given.count }, () => send(given).catch(count)));
        return counts;
      },
      cancel: () => sending.abort(),
      handle: ({ how }) =>
        void handlers.push(async (stream) => {
          port.event("offer", { from: stream.from, name: stream.name });
          if (how === "decline") return stream.decline();
          try {
            let text = "";
            for await (const piece of stream.accept()) text += Buffer.from(piece);
            port.event("received", { text });
          } catch (error) {
            const { code, reason } = error as HyrouteError;
            port.event("failed", { code, reason });
          }
        }),
    },
  };
};
