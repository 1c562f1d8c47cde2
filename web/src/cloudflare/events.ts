import type { AlarmInfo } from "./alarms.ts";
import { isFromNode, refusal } from "./credential.ts";
import { isNodeSocket } from "./node-link.ts";
import type { ObjectRuntime } from "./object-runtime.ts";
import type { SocketData } from "./socket-state.ts";

type SocketEnded = (socket: WebSocket, ...details: unknown[]) => unknown;

/** The methods that the platform calls on a Durable Object. */
interface PlatformHandlers {
  fetch?(request: Request): Response | Promise<Response>;
  alarm?(info: AlarmInfo): unknown;
  webSocketMessage?(socket: WebSocket, data: SocketData): unknown;
  webSocketClose?: SocketEnded;
  webSocketError?: SocketEnded;
}

interface Handlers extends PlatformHandlers {
  onRequest(request: Request): Response | Promise<Response>;
  onAlarm(info: AlarmInfo): unknown;
}

/** Gives the runtime its events first, so that the methods of a subclass see only their own and need no `super` call. */
export function interceptEvents(object: Handlers, host: ObjectRuntime): void {
  const { fetch, alarm, webSocketMessage, webSocketClose, webSocketError } = object;
  const ended =
    (handler: SocketEnded | undefined): SocketEnded =>
    async (socket, ...details) => {
      if (host.link.owns(socket)) return host.link.closed();
      if (isNodeSocket(socket)) return host.listening.socketEnded();
      if (!handler) return;
      if (!host.destroyed) await host.start();
      await handler.call(object, socket, ...details);
    };
  const handlers: Required<PlatformHandlers> = {
    async fetch(request) {
      if (isFromNode(request)) return host.answer(request).catch(refusal);
      await host.start();
      return (fetch ?? object.onRequest).call(object, request);
    },
    alarm: (fired) =>
      host.alarms.fire(
        fired?.scheduledTime ?? Date.now(),
        () => host.resume().catch(console.error),
        (info) => host.start().then(() => (alarm ?? object.onAlarm).call(object, info)),
      ),
    async webSocketMessage(socket, data) {
      if (host.link.owns(socket) || isNodeSocket(socket)) return host.received(socket, data);
      if (!webSocketMessage) throw new Error(`${object.constructor.name} has no webSocketMessage method`);
      await host.start();
      await webSocketMessage.call(object, socket, data);
    },
    webSocketClose: ended(webSocketClose),
    webSocketError: ended(webSocketError),
  };
  // Not configurable, so a class field of the same name fails instead of cutting the runtime off.
  for (const [name, value] of Object.entries(handlers)) Object.defineProperty(object, name, { value, writable: true });
}
