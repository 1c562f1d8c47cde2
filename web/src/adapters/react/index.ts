/**
 * Hooks for React 18 and later (docs/react.md).
 *
 * @module
 */
export type { LogPage } from "../log-page.ts";
export type { FailedChange, PendingChange } from "./pending-list.ts";
export { useRoomEvent, useRuntimeEvent } from "./use-event.ts";
export { type UseRoomOptions, type UseRoomResult, useRoom } from "./use-room.ts";
export { type RoomLogView, type UseRoomLogOptions, type UseRoomLogResult, useRoomLog } from "./use-room-log.ts";
export { type UseRuntimeOptions, type UseRuntimeResult, useRuntime } from "./use-runtime.ts";
export { type UseTopicResult, useTopic } from "./use-topic.ts";
