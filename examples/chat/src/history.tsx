import type { UseRoomLogResult } from "hyroute/react";
import { type ReactNode, useEffect, useLayoutEffect, useRef } from "react";
import type { Entry } from "./lines";

interface Props {
  log: UseRoomLogResult<Entry>;
  empty: boolean;
  /** Counts the user's own lines, each of which scrolls to the bottom. */
  sent: number;
  onError: (error: Error) => void;
  children: ReactNode;
}

// In pixels.
const nearTop = 200;
const nearBottom = 40;

/** Scrolls the lines. It loads older ones near the top, and follows new ones while it is at the bottom. */
export function History({ log, empty, sent, onError, children }: Props) {
  const { entries, hasOlder, loadOlder, status } = log;
  const box = useRef<HTMLDivElement>(null);
  // What stays in place when the list changes: a visible line, or without one the bottom.
  const anchor = useRef<{ line: HTMLElement; offset: number }>(undefined);

  function scrolled(): void {
    const { scrollTop, scrollHeight, clientHeight } = box.current!;
    const line = [...box.current!.querySelectorAll("li")].find(({ offsetTop }) => offsetTop >= scrollTop);
    const atBottom = scrollHeight - scrollTop - clientHeight < nearBottom;
    anchor.current = line && !atBottom ? { line, offset: line.offsetTop - scrollTop } : undefined;
    if (hasOlder && scrollTop < nearTop) loadOlder().catch(onError);
  }

  useLayoutEffect(() => {
    if (sent > 0) anchor.current = undefined;
  }, [sent]);
  useLayoutEffect(() => {
    const { line, offset = 0 } = anchor.current ?? {};
    if (!line) box.current!.scrollTop = box.current!.scrollHeight;
    else if (line.isConnected) box.current!.scrollTop = line.offsetTop - offset;
  });
  // A page may add too few lines to fill the box, and then nothing scrolls.
  useEffect(() => {
    if (entries.length > 0 && hasOlder && box.current!.scrollTop < nearTop) loadOlder().catch(onError);
  }, [entries, hasOlder, loadOlder, onError]);

  const start = empty ? "No messages yet. Say hello." : "This is where the history begins.";
  return (
    <div className="history" ref={box} onScroll={scrolled} role="log" aria-label="Messages">
      <p className="start">{status === "loading" || hasOlder ? "Loading…" : start}</p>
      <ol>{children}</ol>
    </div>
  );
}
