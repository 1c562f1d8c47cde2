import { useCallback, useEffect, useState, useSyncExternalStore } from "react";
import { badOption } from "../../api/options.ts";
import type { HyrouteError, JoinOptions, Member, Room, Runtime } from "../../index.ts";
import { useRoomEvent } from "./use-event.ts";
import { useLatest } from "./use-latest.ts";
import { useResource } from "./use-resource.ts";

/** The options of `join`. Unmounting takes the place of `signal`, and by default there is no deadline. */
export type UseRoomOptions<State> = Omit<JoinOptions<State>, "signal">;

export interface UseRoomResult<State> {
  /** Undefined until the room is joined. */
  readonly room: Room<State> | undefined;
  /** All members, including this one. */
  readonly members: readonly Member<State>[];
  readonly others: readonly Member<State>[];
  readonly status: "idle" | "joining" | "failed" | Room["status"];
  /** Why joining failed, the room closed, or the latest state was refused. */
  readonly error: HyrouteError | undefined;
}

const retryInterval = 1000;
const nobody: readonly never[] = [];

/** Stays in a room while the component is mounted. A new `state` is published without rejoining. */
export function useRoom<State = unknown>(
  runtime: Runtime | null | undefined,
  name: string | null | undefined,
  options: UseRoomOptions<State> = {},
): UseRoomResult<State> {
  const { value: room, error } = useResource(
    runtime && name ? runtime : undefined,
    JSON.stringify([name, options.directLimit]),
    (runtime, signal) => join(runtime, name!, { deadline: Infinity, ...options, signal }),
    (room) => room.leave(),
  );
  const stateError = usePublishedState(room, options.state);
  const [closed, setClosed] = useState<{ room: unknown; error: HyrouteError | undefined }>();
  useRoomEvent(room, "close", ({ error }) => setClosed({ room, error }));

  return {
    room,
    members: useRoomField(room, "members") ?? nobody,
    others: useRoomField(room, "others") ?? nobody,
    status: useRoomField(room, "status") ?? (error ? "failed" : name ? "joining" : "idle"),
    error: error ?? (closed?.room === room ? closed?.error : undefined) ?? stateError,
  };
}

/** Outlasts the failures that `useRuntime` reports and recovers from. */
async function join<State>(runtime: Runtime, name: string, options: JoinOptions<State>): Promise<Room<State>> {
  if (typeof runtime.join !== "function") throw badOption("runtime", "useRuntime(url).runtime", runtime);
  for (;;) {
    try {
      return await runtime.join(name, options);
    } catch (error) {
      const { code } = error as HyrouteError;
      if (options.deadline !== Infinity || (code !== "name-taken" && code !== "unauthorized")) throw error;
      await new Promise((resolve) => setTimeout(resolve, retryInterval));
    }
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

/** Publishes `state` whenever its JSON changes, and returns the error if that failed. */
function usePublishedState<State>(room: Room<State> | undefined, state: State | undefined): HyrouteError | undefined {
  const json = JSON.stringify(state);
  const latest = useLatest(state);
  const [error, setError] = useState<HyrouteError>();
  useEffect(() => {
    if (!room || json === undefined || json === JSON.stringify(room.self.state)) return;
    let current = true;
    room.setState(latest.current as State).catch((error: HyrouteError) => current && setError(error));
    return () => {
      current = false;
      setError(undefined);
    };
  }, [room, json, latest]);
  return error;
}
