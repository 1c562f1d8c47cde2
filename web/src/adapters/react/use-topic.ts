import { useState } from "react";
import type { NameIn, ValueIn } from "../../api/schema.ts";
import type { Untyped } from "../../base/message.ts";
import { badOption } from "../../base/options.ts";
import type { Consumer, Delivered, HyrouteError, Runtime } from "../../index.ts";
import { useResource } from "./use-resource.ts";
import { useRetry } from "./use-retry.ts";

/** The result of `useTopic`. */
export interface UseTopicResult<Value = Untyped> {
  /** Of the latest message, which at first is the retained one. Undefined without one, and after an empty one. */
  readonly value: Value | undefined;
  /** `idle` without a name. */
  readonly status: "idle" | "subscribing" | "subscribed" | "failed";
  /** Why subscribing failed. */
  readonly error: HyrouteError | undefined;
}

const finalCodes = ["bad-address", "bad-option", "closed"];

/**
 * Follows a topic's current value while the component is mounted. Publish that value with `retain`. The hook keeps
 * trying to subscribe. A failure is not thrown, but returned as `error` (docs/react.md).
 *
 * @example
 * ```tsx
 * import { useRuntime, useTopic } from "hyroute/react";
 *
 * export function Score() {
 *   const { runtime } = useRuntime<{ topics: { score: number } }>("localhost:8080");
 *   return <p>{useTopic(runtime, "score").value ?? 0}</p>;
 * }
 * ```
 */
export function useTopic<App = Untyped, Name extends NameIn<App, "topics"> = NameIn<App, "topics">>(
  runtime: Runtime<App> | null | undefined,
  name: Name | null | undefined,
): UseTopicResult<ValueIn<App, "topics", Name>>;
export function useTopic(runtime: Runtime | null | undefined, name: string | null | undefined): UseTopicResult {
  const [latest, setLatest] = useState<{ runtime: Runtime; name: string; value: unknown }>();
  const isOutdated = !!latest && (latest.runtime !== runtime || latest.name !== name);
  if (isOutdated) setLatest(undefined);

  function subscribe(runtime: Runtime, signal: AbortSignal): Promise<Consumer> {
    if (typeof runtime.topic !== "function") throw badOption("runtime", "useRuntime(url).runtime", runtime);
    const show = ({ value, body }: Delivered): void => {
      if (!signal.aborted) setLatest({ runtime, name: name!, value: body.length > 0 ? value : undefined });
    };
    // The current value may be among the missed messages, and a new subscription gets it.
    return runtime.topic(name!).subscribe(show, { missed: () => signal.aborted || reopen() });
  }
  const close = (consumer: Consumer): unknown => consumer.close().catch(() => undefined);
  const {
    value: consumer,
    reopen,
    ...attempt
  } = useResource((name && runtime) || undefined, `${name}`, subscribe, close);
  useRetry(!!attempt.error && !finalCodes.includes(attempt.error.code), !!consumer, reopen);

  // The error stands during the next attempt.
  const [failure, setFailure] = useState<{ runtime: unknown; name: unknown; error: HyrouteError }>();
  const stands = !consumer && failure?.runtime === runtime && failure?.name === name;
  const error = attempt.error ?? (stands ? failure?.error : undefined);
  if (error !== failure?.error) setFailure(error && { runtime, name, error });

  const status = consumer ? "subscribed" : error ? "failed" : name ? "subscribing" : "idle";
  return { value: isOutdated ? undefined : latest?.value, status, error };
}
