import { useEffect, useRef } from "react";

const firstRetry = 250;
const longestRetry = 30_000;

/** Calls `retry` while `failed`, after pauses that grow until it has `worked`. */
export function useRetry(failed: boolean, worked: boolean, retry: () => void): void {
  const pause = useRef(firstRetry);
  useEffect(() => {
    if (worked) pause.current = firstRetry;
    if (!failed) return;
    const timer = setTimeout(() => {
      pause.current = Math.min(2 * pause.current, longestRetry);
      retry();
    }, pause.current);
    return () => clearTimeout(timer);
  }, [failed, worked, retry]);
}
