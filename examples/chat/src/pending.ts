import type { Restored } from "hyroute";
import { useEffect, useState } from "react";
import type { Entry } from "./lines";

export interface PendingLine {
  key: number;
  text: string;
}

let lastKey = 0;

/** Lists the lines that are not stored yet: those passed to `track`, and those that were written before a reload. */
export function usePending(restored: readonly Restored[] | undefined, room: string, onError: (error: Error) => void) {
  const [earlier, setEarlier] = useState<PendingLine[]>([]);
  const [own, setOwn] = useState<PendingLine[]>([]);

  useEffect(() => {
    let mounted = true;
    const lines: PendingLine[] = [];
    for (const message of restored ?? []) {
      if (message.room !== room) continue;
      const line = lineOf((message.value as Entry).text);
      lines.push(line);
      void message.outcome
        .catch((cause) => mounted && onError(new Error(`“${line.text}” may not have been sent.`, { cause })))
        .then(() => setEarlier(without(line)));
    }
    setEarlier(lines);
    return () => {
      mounted = false;
    };
  }, [restored, room, onError]);

  function track<T>(text: string, stored: Promise<T>): Promise<T> {
    const line = lineOf(text);
    setOwn((lines) => [...lines, line]);
    return stored.finally(() => setOwn(without(line)));
  }

  return { pending: [...earlier, ...own], track };
}

function lineOf(text: string): PendingLine {
  lastKey++;
  return { key: lastKey, text };
}

function without(line: PendingLine): (lines: PendingLine[]) => PendingLine[] {
  return (lines) => lines.filter((other) => other !== line);
}
