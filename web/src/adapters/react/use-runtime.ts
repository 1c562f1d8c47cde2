import { useEffect, useState } from "react";
import type { NameIn, ValidSchema } from "../../api/schema.ts";
import type { Untyped } from "../../base/message.ts";
import { type ConnectOptions, connect, HyrouteError, type Runtime } from "../../index.ts";
import { useLatest } from "./use-latest.ts";
import { useResource } from "./use-resource.ts";
import { useRetry } from "./use-retry.ts";

/** The options of `connect`. Unmounting takes the place of `signal`. */
export type UseRuntimeOptions = Omit<ConnectOptions, "signal">;

/** The result of `useRuntime`. */
export interface UseRuntimeResult<App = Untyped, Own = Untyped> {
  /** Undefined until `connect` has resolved. It can be used whatever the status. */
  readonly runtime: Runtime<App, Own> | undefined;
  /** `idle` without a `url`, and `connected` while others can reach the runtime. */
  readonly status: "idle" | "connecting" | "connected" | "reconnecting" | "failed";
  /** Why the status is `failed`. It is cleared if the runtime recovers. */
  readonly error: HyrouteError | undefined;
}

const callbacks = ["token", "freshToken", "decide", "warning", "trace"] as const;
const recheckInterval = 1000;

// A new runtime waits for this, so that it can take over the name and the stored key of the one it replaces.
let closing: Promise<unknown> = Promise.resolve();

/**
 * Connects while the component is mounted, and again when `url` or the value of an option changes. It takes the options
 * and defaults of `connect`. A failure is not thrown: `status` becomes `failed`, and `error` has the cause
 * (docs/react.md).
 *
 * It keeps trying after `no-message-node`, `name-taken` and a failed token function, and after a failed download with
 * pauses of up to 30 s. A new function for an option does not reconnect: the next call uses a new `token`, `decide`,
 * `warning` or `trace`, and the next connection a new `module`, `WebSocket` or `RTCPeerConnection`.
 *
 * @example
 * ```tsx
 * import { useRuntime } from "hyroute/react";
 *
 * export function Connection() {
 *   const { status, error } = useRuntime("localhost:8080", { name: "alice" });
 *   return <p>{error?.message ?? status}</p>;
 * }
 * ```
 */
export function useRuntime<App extends ValidSchema<App> = Untyped, Own extends NameIn<App, "endpoints"> = Untyped>(
  url: string | URL | null | undefined,
  options: UseRuntimeOptions = {},
): UseRuntimeResult<App, Own> {
  const latest = useLatest(options);
  const key = JSON.stringify({ ...options, module: undefined }, (_, value) => typeof value === "function" || value);
  const {
    value: runtime,
    error,
    reopen,
  } = useResource(
    url ? String(url) : undefined,
    key,
    async (url, signal) => {
      await closing;
      return connect(url, { ...withLatestCallbacks(options, latest), signal });
    },
    (runtime) => {
      closing = Promise.allSettled([closing, runtime.close()]).then(() => undefined);
    },
  );
  const [watched, setWatched] = useState<{ result: UseRuntimeResult; stopped: boolean }>();
  useEffect(() => runtime && watch(runtime, (result, stopped) => setWatched({ result, stopped })), [runtime]);
  const current = runtime && watched?.result.runtime === runtime ? watched : undefined;
  const result = current?.result ?? { runtime, error, status: error ? "failed" : url ? "connecting" : "idle" };
  useRetry(error?.code === "module" || !!current?.stopped, result.status === "connected", reopen);
  return result;
}

function withLatestCallbacks(options: UseRuntimeOptions, latest: { current: UseRuntimeOptions }): ConnectOptions {
  const result: Record<string, unknown> = { ...options };
  for (const name of callbacks) {
    const first = options[name];
    if (typeof first !== "function") continue;
    result[name] = (...args: unknown[]): unknown => {
      const current = latest.current[name];
      return Reflect.apply(typeof current === "function" ? current : first, undefined, args);
    };
  }
  return result;
}

function refusal(reason: string): HyrouteError {
  const code = reason === "superseded" || reason === "unauthorized" ? reason : "refused";
  return new HyrouteError(code, `the node ended the connection: ${reason}`);
}

/**
 * Reports whether others can reach the runtime, until the returned function is called. `stopped` says that its module
 * could not be loaded or broke, or that it has resumed another user's session, which needs a new runtime.
 */
function watch(runtime: Runtime, report: (result: UseRuntimeResult, stopped: boolean) => void): () => void {
  let last: UseRuntimeResult | undefined;
  let lastError: HyrouteError | undefined;
  let round = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const set = (status: UseRuntimeResult["status"], error?: HyrouteError): void => {
    if (last?.status === status && last.error?.code === error?.code) return;
    last = { runtime, status, error };
    report(last, false);
  };
  const stop = (error: HyrouteError): void => {
    cancelCheck();
    off();
    report({ runtime, status: "failed", error }, true);
  };
  const cancelCheck = (): void => {
    round++;
    clearTimeout(timer);
  };
  // `ready` has the most precise error, but it stays resolved if the node refuses the runtime later.
  const check = async (refused?: HyrouteError): Promise<void> => {
    cancelCheck();
    const started = round;
    const error = await runtime.ready.catch((error: HyrouteError) => error);
    if (started !== round) return;
    if (!error) return set(refused ? "failed" : "connected", refused);
    if (error.reason === "other-user") return stop(error);
    // It may have stopped before this began to listen. While the module is only slow, each error is a new one.
    if (error.code === "module" && error === lastError) return stop(error);
    lastError = error;
    set("failed", error);
    // No event tells that a taken name has become free.
    timer = setTimeout(check, recheckInterval);
  };

  void check();
  const off = runtime.on("status", (event) => {
    if (event.kind === "module" && event.status === "failed") stop(new HyrouteError("module", event.reason));
    if (event.kind !== "node" || !runtime.url.includes(`//${event.domain}/`)) return;
    if (event.status === "live") void check();
    else if (event.status === "failed") void check(refusal(event.reason));
    else if (last?.status === "connected") set("reconnecting");
  });
  return () => {
    off();
    cancelCheck();
  };
}
