import { useEffect, useReducer, useState } from "react";
import { inMicrotask } from "../../base/async.ts";
import type { HyrouteError } from "../../index.ts";
import { useLatest } from "./use-latest.ts";

interface Outcome<T> {
  value?: T;
  error?: HyrouteError;
}

interface Resource<T> extends Outcome<T> {
  /** Closes the value, if there is one, and opens another. */
  reopen(): void;
}

/**
 * Keeps something open while the component is mounted and `source` is set, and replaces it when `source` or
 * `baseKey` changes. What was opened for other arguments is never returned, not even for one render.
 */
export function useResource<Source, T>(
  source: Source | undefined,
  baseKey: string,
  open: (source: Source, signal: AbortSignal) => Promise<T>,
  close: (value: T) => unknown,
): Resource<T> {
  const [attempt, reopen] = useReducer((count: number) => count + 1, 0);
  const key = `${attempt} ${baseKey}`;
  const [outcome, setOutcome] = useState<Outcome<T> & { source: Source; key: string }>();
  const latest = useLatest({ open, close });

  useEffect(() => {
    if (source === undefined) return;
    const { open, close } = latest.current;
    const controller = new AbortController();
    const { signal } = controller;
    // StrictMode unmounts synchronously after its trial mount, which therefore opens nothing.
    inMicrotask(async () => {
      if (signal.aborted) return;
      try {
        const value = await open(source, signal);
        if (signal.aborted) return void close(value);
        signal.addEventListener("abort", () => close(value));
        setOutcome({ source, key, value });
      } catch (error) {
        if (!signal.aborted) setOutcome({ source, key, error: error as HyrouteError });
      }
    });
    return () => {
      controller.abort();
      setOutcome(undefined);
    };
  }, [source, key, latest]);

  return { ...(outcome?.source === source && outcome?.key === key ? outcome : {}), reopen };
}
