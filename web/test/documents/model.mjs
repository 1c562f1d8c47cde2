// Runs seeds side by side. They share a node, its faults and most runtimes, which is what makes them cheap.
import { setTimeout as sleep } from "node:timers/promises";
import { Crowd } from "./crowd.mjs";
import { LargeStory } from "./large-story.mjs";
import { Breach } from "./seeded.mjs";
import { Site } from "./site.mjs";
import { SlowStory } from "./slow-story.mjs";
import { Story } from "./story.mjs";
import { current } from "./versions.mjs";

const stepsPerAct = 4;
// Longer than the grace period of a room.
const outage = 5500;
// Starting runtimes takes most of the CPU time of a seed with slow links, so these seeds start apart.
const startInterval = 500;

/** @typedef {{ seed: number, rule: string, text: string }} Finding */
/** @typedef {{ rateLimit?: boolean, cluster?: boolean, releases?: import("./versions.mjs").Version[] }} Options */

/**
 * Tests the guarantees of storage. A seed fixes its steps, but not how they interleave with the node and the other seeds.
 * @type {(first: number, count: number, options?: Options) => Promise<Finding[]>}
 */
export async function runSeeds(first, count, { rateLimit = true, cluster = false, releases = [] } = {}) {
  const site = await Site.open({ cluster, messagesPerSecond: rateLimit ? 40 + 4 * count : undefined });
  const several = (count, ...login) => Promise.all(Array.from({ length: count }, () => site.connect(...login)));
  const breaches = [];
  try {
    const pool = {
      owner: await several(3, "owner"),
      slow: await several(1, "owner", { uplink: 50 + 5 * count }),
      viewer: await several(1, "viewer"),
      newcomer: await several(2, "viewer"),
    };
    for (const version of releases) pool.owner.push(await site.connect("owner", { version }));
    const stories = new Set(Array.from({ length: count }, (_, i) => new Story(first + i, site, pool)));
    const each = (action) => forEach(stories, breaches, action);
    const act = (story) => story.act(stepsPerAct);
    // The node dies when the first seed is through.
    const interrupt = async (works) => {
      await Promise.allSettled(works.slice(0, 1));
      await site.kill();
      await site.start();
    };
    const withCrashes = (works) =>
      Promise.all([...works, cluster ? interrupt(works) : site.crashDuring(Promise.all(works))]);

    await withCrashes(each((story) => story.begin().then(() => act(story))));
    if (!cluster) site.backUp();
    const interrupted = each(act);
    await interrupt(interrupted);
    await withCrashes(interrupted);
    if (!cluster) await site.restore();
    await withCrashes(each((story) => act(story).then(() => story.saveAll())));
    await Promise.all(each((story) => story.checkCleaning()));
    await withCrashes(each((story) => story.finish()));
    for (const story of stories) story.abandon();
  } finally {
    await site.close();
  }
  return breaches;
}

/**
 * Tests that the members' documents become equal, and what that costs.
 * @type {(first: number, count: number, options?: Options) => Promise<Finding[]>}
 */
export async function runCrowds(first, count, { releases = [] } = {}) {
  const site = await Site.open();
  const breaches = [];
  try {
    const client = async (version, user, uplink) => {
      const runtime = await site.connect(user, { version, uplink });
      return { version, runtime, reads: user === "viewer" };
    };
    const clients = await Promise.all([
      ...[undefined, undefined, undefined, 1e6, 1e6].map((uplink) => client(current, "owner", uplink)),
      client(current, "viewer", 1e6),
      ...releases.map((version) => client(version, "owner")),
      ...releases.map((version) => client(version, "viewer", 1e6)),
    ]);
    const crowds = new Set(Array.from({ length: count }, (_, i) => new Crowd(first + i, clients)));
    const each = (action) => Promise.all(forEach(crowds, breaches, action));
    const act = () => each((crowd) => crowd.act(2));

    await each((crowd) => crowd.begin());
    await Promise.all([act(), site.cutOff(outage)]);
    await each((crowd) => crowd.finish());
    await Promise.all([act(), site.kill().then(() => Promise.all([site.start(), site.cutOff(outage)]))]);
    await each((crowd) => crowd.finish());
    for (const crowd of crowds) crowd.abandon();
  } finally {
    await site.close();
  }
  return breaches;
}

/**
 * Tests that a slow link loses nothing and costs little more. The node needs real time, so `width` seeds run at once.
 * @param {number} first @param {number} count
 * @param {Options & { width: number, ended(finding?: Finding, overhead?: number): void }} options `ended` is called for
 *   each seed, with its bytes relative to fast links if it has passed.
 */
export function runLinks(first, count, { releases = [], ...pace }) {
  return runApart(first, count, pace, (seed, site) => new SlowStory(seed, site, releases));
}

/**
 * Tests what a large document costs each link, and how soon its edits are saved. The options are those of `runLinks`,
 * and the `scale` of a `LargeStory`.
 */
export function runLarge(first, count, { releases = [], scale, ...pace }) {
  return runApart(first, count, pace, (seed, site) => new LargeStory(seed, site, releases, scale));
}

/** Runs seeds that have runtimes of their own. */
async function runApart(first, count, { width, ended }, makeStory) {
  const site = await Site.open();
  let next = first;
  const work = async (_, worker) => {
    await sleep(worker * startInterval);
    while (next < first + count) {
      const story = makeStory(next++, site);
      const finding = await story.run().catch((error) => findingOf(story, error));
      await story.close();
      ended(finding, story.overhead);
    }
  };
  await Promise.all(Array.from({ length: Math.min(width, count) }, work)).finally(() => site.close());
}

/** @type {(story: { seed: number, trace: string[] }, error: Error) => Finding} */
function findingOf({ seed, trace }, error) {
  const [rule, cause] = error instanceof Breach ? [error.rule, error.message] : ["other", error.stack];
  return { seed, rule, text: `${cause}\n    after: ${trace.join("; ")}` };
}

/**
 * Starts an action for each seed. One that breaks a rule is noted, and takes no further part.
 * @type {<T extends Story | Crowd>(all: Set<T>, breaches: Finding[], action: (one: T) => Promise<void>) => Promise<void>[]}
 */
function forEach(all, breaches, action) {
  return [...all].map((one) =>
    action(one).catch((error) => {
      breaches.push(findingOf(one, error));
      all.delete(one);
      one.abandon();
    }),
  );
}
