import { useEffect } from "react";
import type { MessageAt } from "../../api/schema.ts";
import type { Untyped } from "../../base/message.ts";
import type { Room, RoomEvents, Runtime, RuntimeEvents } from "../../index.ts";
import { useLatest } from "./use-latest.ts";

/**
 * Calls the latest render's `handler` for an event of a runtime, while the component is mounted.
 *
 * @example
 * ```ts
 * import type { Runtime } from "hyroute";
 * import { useRuntimeEvent } from "hyroute/react";
 *
 * export function useDoubler(runtime: Runtime | undefined) {
 *   useRuntimeEvent(runtime, "message", (message) => message.reply(message.value * 2));
 * }
 * ```
 */
export function useRuntimeEvent<Name extends keyof RuntimeEvents, App = Untyped, Own = Untyped>(
  runtime: Runtime<App, Own> | null | undefined,
  name: Name,
  handler: (event: RuntimeEvents<MessageAt<NoInfer<App>, NoInfer<Own>>>[Name]) => unknown,
): void {
  const latest = useLatest(handler);
  useEffect(() => runtime?.on(name, (event) => latest.current(event)), [runtime, name, latest]);
}

/**
 * Calls the latest render's `handler` for an event of a room, while the component is mounted.
 *
 * @example
 * ```tsx
 * import type { Room } from "hyroute";
 * import { useRoomEvent } from "hyroute/react";
 * import { useState } from "react";
 *
 * export function LastLine({ room }: { room: Room<unknown, string> | undefined }) {
 *   const [line, setLine] = useState("");
 *   useRoomEvent(room, "message", ({ value }) => setLine(value));
 *   return <p>{line}</p>;
 * }
 * ```
 */
export function useRoomEvent<State, Name extends keyof RoomEvents<State>, Value = Untyped>(
  room: Room<State, Value> | null | undefined,
  name: Name,
  handler: (event: RoomEvents<State, Value>[Name]) => unknown,
): void {
  const latest = useLatest(handler);
  useEffect(() => room?.on(name, (event) => latest.current(event)), [room, name, latest]);
}
