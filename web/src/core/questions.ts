import { pairInUse } from "../transport/pair-in-use.ts";
import type { Carriers } from "../transport/carriers.ts";
import { report } from "../base/report.ts";
import type { By, Effect, Event, Path } from "../base/lines.ts";
import type { Decide, Decision, Policy } from "../base/policy.ts";
import type { Ask } from "./queries.ts";
import type { DirectFailure } from "../transport/direct-failure.ts";

/** How a message would go now, and why. */
export interface Explanation {
  /** Who would take it on: a listener here, a session with a peer, a Message Node as plain JSON, or nobody. */
  readonly by: By;
  readonly path: Path | undefined;
  readonly peer: string | undefined;
  readonly reason: string;
  /** The steps of the routing document that the decision went through. */
  readonly steps: readonly number[];
  /** Present if direct connections are enabled but no STUN or TURN server is set. */
  readonly warning?: string;
  /** Present if the direct path passes through a TURN server. */
  readonly turn?: true;
  /** Present if the last attempt to connect directly to the peer failed. */
  readonly failure?: DirectFailure;
}

/** How would a message go now? @internal */
export async function explain(ask: Ask, carriers: Carriers, from: string, to: string, wish?: "never"): Promise<Explanation> {
  const { by, path, peer, stub, reason, steps } = await ask<Extract<Effect, { verb: "explained" }>>((job) => ({ verb: "explanation-asked", job, from, to, wish }));
  const warning = "no STUN server is set, so direct connections work only within one network";
  const failure = path === "direct" ? undefined : carriers.peers?.failures.get(peer);
  const stats = path === "direct" ? await carriers.peers?.statsOf(stub) : undefined;
  return {
    by, path: path || undefined, peer: peer || undefined, reason, steps,
    ...(carriers.lacksIceServers && { warning }),
    ...(stats && pairInUse(stats).turn && { turn: true }),
    ...(failure && { failure }),
  };
}

/** Gives the machine rules. What is wrong with them, if they are not in force now. */
export async function givePolicy(ask: Ask, rules?: Policy): Promise<string> {
  const { problem } = await ask<Extract<Effect, { verb: "policy-taken" }>>((job) => ({ verb: "policy-given", job, rules: rules && JSON.stringify(rules) }));
  return problem;
}

/** What the application says where the rules leave it to it. Without a word of it the answer is no. */
export async function decide(asked: Extract<Effect, { verb: "ask-application" }>, application?: Decide): Promise<Event> {
  const { job, question, from, to, peer } = asked;
  let said: Decision | undefined;
  try {
    said = await application?.({ question, from, to, peer: peer || undefined });
  } catch (cause) {
    report(cause);
  }
  return { verb: "application-answered", job, decision: typeof said === "string" ? said : said ? "yes" : "no" };
}
