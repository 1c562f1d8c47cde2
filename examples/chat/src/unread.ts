import type { RoomLogEntry } from "hyroute";
import { useEffect } from "react";

/** Tells whose direct messages this browser has not shown yet. Those of `partner` are on the screen. */
export function useUnread(user: string, inbox: readonly RoomLogEntry[], partner: string | undefined) {
  const keyOf = (other: string): string => JSON.stringify(["read", user, other]);
  const lastOf = (other: string): number => inbox.findLast((entry) => entry.user === other)?.time ?? 0;
  useEffect(() => {
    if (partner && lastOf(partner)) localStorage.setItem(keyOf(partner), String(lastOf(partner)));
  });
  return (other: string): boolean => other !== partner && lastOf(other) > Number(localStorage.getItem(keyOf(other)));
}
