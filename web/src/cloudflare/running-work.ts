import type { Client } from "../api/client.ts";
import { startTimer } from "../base/async.ts";
import type { Resources } from "./resources.ts";

const listenerTime = 10_000;
// Shorter, because some rooms count as busy for as long as they are joined.
const resourceTime = 3000;
const checkInterval = 10;

/** Starts no more listeners, and calls back when the running ones have finished: at once, if there are none. */
export function afterRunningWork(client: Client, resources: Resources, finished: () => void): void {
  const inboxes = client.endpoints.list().filter((inbox) => !client.port.inboxes.has(inbox));
  for (const inbox of inboxes) inbox.withhold(true);
  const began = Date.now();
  const check = (): void => {
    const waited = Date.now() - began;
    const listening = waited < listenerTime && inboxes.some((inbox) => inbox.runs.length > 0 || inbox.mayRespond);
    const working = waited < resourceTime && resources.busy;
    if (listening || working) startTimer(checkInterval, check);
    else finished();
  };
  check();
}
