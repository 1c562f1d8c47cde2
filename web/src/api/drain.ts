// The steps that `drain` adds to `close`. host/drain.go has the same ones.
import { nameOf } from "../base/address.ts";
import { startTimer, waitAtMost } from "../base/async.ts";
import type { Work } from "../layers/port.ts";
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

const workTime = 20_000;
// New work is taken only so long, which leaves it the rest of `workTime`.
const admitTime = 10_000;
// A call is stalled after one to two times this. The time is random, so that one of two runtimes yields first.
const stallTime = 1000;
// For a response that follows its listener. Shorter, because some requests are never answered.
const responseTime = 10_000;
// Shorter still, because a client may have vanished unnoticed, and all others wait meanwhile.
const replyTime = 5000;
const nodeTime = 5000;
const checkInterval = 10;
// Longer than a round trip on a slow link, after which no peer sends to the old owner any more.
const lingerTime = 2000;

const sleep = (delay: number): Promise<void> => new Promise((resolve) => startTimer(delay, resolve));

/** The work of the listeners of these inboxes. */
export function listenerWork(inboxes: Inbox[], calls: Work["calls"]): Work {
  const responsesDue = performance.now() + responseTime;
  return {
    get busy() {
      return inboxes.some((inbox) => inbox.runs.length > 0 || (inbox.mayRespond && performance.now() < responsesDue));
    },
    calls,
    admit(stalled) {
      for (const inbox of inboxes) inbox.withhold(!stalled);
    },
  };
}

/**
 * Stops taking work, and waits a limited time for what is running. A stalled call may be waiting for a runtime that
 * drains too, and that waits for this one, so work is taken again meanwhile. `replies` returns a promise for each reply
 * that is on its way.
 */
export async function finishWork(kinds: () => Work[], replies: () => Promise<unknown>[]): Promise<void> {
  const began = performance.now();
  const elapsed = (): number => performance.now() - began;
  const patience = stallTime * (1 + Math.random());
  const firstSeen = new WeakMap<object, number>();
  const isStalled = (call: object): boolean => {
    if (!firstSeen.has(call)) firstSeen.set(call, elapsed());
    return elapsed() - firstSeen.get(call)! > patience;
  };
  const busy = (): boolean => kinds().some((kind) => kind.busy);
  for (;;) {
    const mayAdmit = elapsed() < admitTime && busy();
    const stalled = kinds().filter((kind) => mayAdmit && [...kind.calls()].filter(isStalled).length > 0);
    for (const kind of kinds()) kind.admit(stalled.length > 0, stalled.includes(kind));
    if (stalled.length === 0 && (!busy() || elapsed() > workTime)) break;
    await sleep(checkInterval);
  }
  await waitAtMost(Math.max(replyTime - elapsed(), 0), Promise.allSettled(replies()));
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
