// The model of a match, on real nodes. SEEDS and FIRST_SEED choose the seeds.
// Usage: node web/test/match/run.mjs [RELEASE_DIRECTORY]
import { setTimeout as sleep } from "node:timers/promises";
import { seeds } from "../../../internal/testbed/tier.mjs";
import { current, loadRelease } from "../documents/versions.mjs";
import { Audience } from "./audience.mjs";
import { Match } from "./match.mjs";
import { Site } from "./site.mjs";
import { faultsOf, inOrder, links, movesOf, siteOf } from "./trace.mjs";

const sitesAtOnce = 3;
const restLimit = 120_000;
const release = process.argv[2] && (await loadRelease(process.argv[2]));
const all = seeds(15);
const failed = new Set();
const totals = { seeds: 0, decisions: 0, broadcasts: 0 };

function fail(seed, text) {
  if (!failed.has(seed)) console.error(`seed ${seed}: ${text}`);
  failed.add(seed);
}

async function storiesAt(site, number) {
  const players = [];
  const listeners = [];
  for (let link = 0; link < links.all; link++) {
    players.push(await site.connect(link, current, link < links.players ? undefined : { observe: true }));
    listeners.push(release && link % 3 === 0 ? await site.connect(link, release) : players[link]);
  }
  const audiences = [players, listeners];
  const storyOf = (seed) => ({
    seed,
    match: new Match(seed, players, (text) => fail(seed, text)),
    audience: new Audience(seed, site, audiences[seed % 2], (text) => fail(seed, text)),
  });
  return all.filter((seed) => siteOf(seed) === number).map(storyOf);
}

async function play(number) {
  const faults = faultsOf(number);
  const site = new Site();
  await site.open(faults.kind);
  const stories = await storiesAt(site, number);
  const steps = faults.steps.map((step) => ({ ...step, targets: [site] }));
  for (const { seed, match, audience } of stories)
    steps.push(...movesOf(seed).map((step) => ({ ...step, targets: [match, audience] })));
  const start = performance.now();
  for (const step of inOrder(steps)) {
    await sleep(Math.max(0, start + step.at - performance.now()));
    for (const target of step.targets) target.apply(step);
  }
  const end = performance.now() + restLimit;
  for (const { seed, match, audience } of stories) {
    const unrest = () => match.unrest ?? audience.unrest;
    while (unrest() && performance.now() < end) await sleep(100);
    if (unrest()) fail(seed, unrest());
    totals.seeds++;
    totals.decisions += match.decisions;
    totals.broadcasts += audience.confirmed;
  }
  await site.close();
  console.log(`${JSON.stringify(totals)}; ${failed.size} seeds have failed`);
}

const sites = [...new Set(all.map(siteOf))];
async function work() {
  while (sites.length > 0) await play(sites.shift());
}
await Promise.all(Array.from({ length: sitesAtOnce }, work));
process.exit(failed.size === 0 && totals.decisions > 0 && totals.broadcasts > 0 ? 0 : 1);
