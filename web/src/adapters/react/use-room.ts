import { useCallback, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { NameIn, RoomEntry, RoomState, RoomValue } from "../../api/schema.ts";
import type { Untyped } from "../../base/message.ts";
import { badOption } from "../../base/options.ts";
import type { HyrouteError, JoinOptions, Member, Room, Runtime } from "../../index.ts";
import { useDampedEffect } from "./use-damped-effect.ts";
import { useRoomEvent } from "./use-event.ts";
import { useResource } from "./use-resource.ts";

/** The options of `join`. Unmounting takes the place of `signal`, and by default there is no deadline. */
export type UseRoomOptions<State> = Omit<JoinOptions<State>, "signal">;

/** The result of `useRoom`. */
export interface UseRoomResult<State, Value = Untyped, Entry = Untyped> {
  /** Undefined until the room is joined. */
  readonly room: Room<State, Value, Entry> | undefined;
  /** All members, including this one. */
  readonly members: readonly Member<State>[];
  /** `members` without this one. */
  readonly others: readonly Member<State>[];
  /** Whether `members` lacks nobody. False until the room is joined. */
  readonly complete: boolean;
  /** The room's host, if it has one. */
  readonly host: Member<State> | undefined;
  /** `idle` without a name. Once the room is joined, this is the room's own status. */
  readonly status: "idle" | "joining" | "failed" | Room["status"];
  /** Why joining failed, the room closed, or the latest state was refused. */
  readonly error: HyrouteError | undefined;
  /** @internal */
  readonly _target?: RoomTarget | undefined;
}

/** What `useRoom` joins. @internal */
export interface RoomTarget {
  readonly runtime: Runtime;
  readonly name: string;
  readonly secret: string | undefined;
}

/** Of the rooms that `useRoom` has joined. @internal */
export const targets = new WeakMap<Room, RoomTarget>();

interface RoomError {
  room: unknown;
  error: HyrouteError | undefined;
}

const nobody: readonly never[] = [];
// How `join` refuses a state.
const stateErrors = ["too-big", "unsupported-payload", "bad-option"];

/**
 * Stays in a room while the component is mounted. A new `state` is published without rejoining. By default the hook
 * keeps trying to join. A failure is not thrown, but returned as `error` (docs/react.md).
 *
 * A new name, `secret`, `directLimit` or `timeout` joins anew. So does a new `state` if the join has failed because of
 * the last one. A `state` of undefined keeps the current one, and null clears it. One that differs on each render is
 * sent after growing pauses of up to 30 s. If the room closes with the reason `token-refused`, the hook joins again
 * once a token is accepted.
 *
 * @example
 * ```tsx
 * import { useRoom, useRuntime } from "hyroute/react";
 *
 * export function Members({ name }: { name: string }) {
 *   const { runtime } = useRuntime("localhost:8080");
 *   const { members, error } = useRoom(runtime, "lobby", { state: { name } });
 *   return <p>{error?.message ?? members.map((member) => member.state?.name).join(", ")}</p>;
 * }
 * ```
 */
export function useRoom<State = unknown, App = Untyped, Name extends NameIn<App, "rooms"> = NameIn<App, "rooms">>(
  runtime: Runtime<App> | null | undefined,
  name: Name | null | undefined,
  options?: UseRoomOptions<RoomState<App, Name, State>>,
): UseRoomResult<RoomState<App, Name, State>, RoomValue<App, Name>, RoomEntry<App, Name>>;
export function useRoom<State>(
  runtime: Runtime | null | undefined,
  name: string | null | undefined,
  options: UseRoomOptions<State> = {},
): UseRoomResult<State> {
  const { state, secret } = options;
  const target = useMemo(() => (runtime && name ? { runtime, name, secret } : undefined), [runtime, name, secret]);
  const json = jsonOf(state);
  // The JSON of the latest state that was passed on.
  const passed = useRef(json);
  const joined = useResource(
    runtime && name ? runtime : undefined,
    JSON.stringify([name, options.directLimit, options.secret, options.timeout]),
    async (runtime, signal) => {
      if (typeof runtime.join !== "function") throw badOption("runtime", "useRuntime(url).runtime", runtime);
      passed.current = json;
      const persist = (options.deadline ?? Infinity) === Infinity;
      const room = await runtime.join(name!, { ...options, persist, signal });
      targets.set(room, target!);
      return room;
    },
    (room) => room.leave(),
  );
  const { value: room, error: joinError } = joined;
  const [closed, setClosed] = useState<RoomError>();
  const [refused, setRefused] = useState<RoomError>();
  useRoomEvent(room, "close", ({ error }) => {
    // A later token may be accepted. Until then the error stands, without a room.
    const again = error?.reason === "token-refused";
    setClosed({ room: again ? undefined : room, error });
    if (again) joined.reopen();
  });
  useEffect(() => room && setClosed((last) => (last?.room ? last : undefined)), [room]);

  const result: UseRoomResult<State> = {
    room,
    members: useRoomField(room, "members") ?? nobody,
    others: useRoomField(room, "others") ?? nobody,
    complete: useRoomField(room, "complete") ?? false,
    host: useRoomField(room, "host"),
    status: useRoomField(room, "status") ?? (joinError ? "failed" : name ? "joining" : "idle"),
    error: joinError ?? [closed, refused].find((other) => other?.room === room && other?.error)?.error,
  };

  const joinsAgain = !!joinError && stateErrors.includes(joinError.code);
  const due = (): boolean => json !== passed.current && (!!room || joinsAgain);
  useDampedEffect(due, [...Object.values(result), closed, refused], () => {
    passed.current = json;
    if (!room) return joined.reopen();
    setRefused(undefined);
    if (json === undefined) return;
    room.setState(state as State).catch((error) => passed.current === json && setRefused({ room, error }));
  });
  return { ...result, _target: target };
}

// A value that JSON cannot hold is left for the room to refuse, with the cause.
function jsonOf(state: unknown): string | undefined {
  try {
    return JSON.stringify(state);
  } catch {
    return "";
  }
}

function useRoomField<State, Name extends keyof Room<State>>(
  room: Room<State> | undefined,
  name: Name,
): Room<State>[Name] | undefined {
  const subscribe = useCallback((changed: () => void) => room?.on("change", changed) ?? (() => {}), [room]);
  const read = (): Room<State>[Name] | undefined => room?.[name];
  return useSyncExternalStore(subscribe, read, read);
}
