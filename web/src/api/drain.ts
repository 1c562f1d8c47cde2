// The steps that `drain` adds to `close`. host/drain.go has the same ones.
import { nameOf } from "../base/address.ts";
import { startTimer, waitAtMost } from "../base/async.ts";
import type { EndpointTable } from "./endpoints.ts";
import type { Inbox } from "./inbox.ts";
import type { RuntimePort } from "./port.ts";
import type { Sender } from "./sender.ts";

/** What a handover needs of the client. */
interface Parts {
  readonly sender: Sender;
  readonly endpoints: EndpointTable;
  readonly port: RuntimePort;
  readonly options: { readonly home: { readonly url: string } };
}

const listenerTime = 10_000;
// Shorter, because a client may have vanished unnoticed, and all others wait meanwhile.
const replyTime = 5000;
const nodeTime = 5000;
const checkInterval = 10;
// Longer than a round trip on a slow link, after which no peer sends to the old owner any more.
const lingerTime = 2000;

const sleep = (delay: number): Promise<void> => new Promise((resolve) => startTimer(delay, resolve));

/**
 * Stops calling the listeners of these inboxes, and waits a limited time for the work that has begun. `replies` returns
 * a promise for each reply that is on its way.
 */
export async function finishListeners(inboxes: Inbox[], replies: () => Promise<unknown>[]): Promise<void> {
  for (const inbox of inboxes) inbox.stop();
  const began = performance.now();
  const timeLeft = (limit: number): number => Math.max(began + limit - performance.now(), 0);
  while (inboxes.some((inbox) => inbox.busy) && timeLeft(listenerTime) > 0) await sleep(checkInterval);
  await waitAtMost(timeLeft(replyTime), Promise.allSettled(replies()));
}

/** Gives up the names of these inboxes, and stays to turn away the messages that are still on their way. */
export async function handOverNames({ sender, endpoints, options, port }: Parts, inboxes: Inbox[]): Promise<void> {
  if (!port.node().connected) return; // the node frees the names by itself
  const { url } = options.home;
  const from = endpoints.open(`${url}/hyroute.drain`).address;
  const ask = (type: "read" | "update", body: object): Promise<void> =>
    waitAtMost(nodeTime, sender.request(from, "global://registry", body, { type }));
  const names = inboxes.filter(({ address }) => !address.startsWith(url)).map(({ address }) => nameOf(address));
  // Unlike a deletion, this update makes the node tell the runtime's peers.
  const updates = [...new Set(names)].map((resource) => ask("update", { resource, value: { status: "disconnected" } }));
  for (const inbox of inboxes) endpoints.close(inbox);
  await Promise.all(updates);
  await sleep(lingerTime);
  // The answer comes behind what the node has passed on, however late the node or the link is.
  await ask("read", { resource: url });
}
