// The model test of documents.
// Usage: node test/documents/run.mjs [--only storage|crowds|links|large] [--release DIRECTORY]
//   [--batch N] [--width N] SEEDS [FIRST_SEED]
// A batch of seeds runs side by side. With less than a core, 100 of them miss the clients' deadlines; use 20.
// For `storage`, every fourth batch has a rate limit, from the first on, and every third a cluster, from the second on.
// Of the seeds with slow links, `width` run at once. Each takes about a minute, and 30 of them most of a core.
// A third as many run with large documents.
import { parseArgs } from "node:util";
import { exceptions } from "../../../internal/testbed/thrower.mjs";
import { runCrowds, runLarge, runLinks, runSeeds } from "./model.mjs";
import { faults, kills, stages } from "./site.mjs";
import { chats } from "./slow-story.mjs";
import { loadRelease } from "./versions.mjs";

// So many seeds kill the node at every stage of moving a log.
const seedsForAllStages = 500;
// Among the other parts, large documents get fewer seeds, because each takes seconds of CPU time.
const seedsPerLargeOne = 10;
const maxLateShare = 0.003;
const options = {
  only: { type: "string" },
  release: { type: "string" },
  batch: { type: "string", default: "100" },
  width: { type: "string", default: "30" },
};
const { values: flags, positionals } = parseArgs({ options, allowPositionals: true });
const [seeds, first = 1] = positionals.map(Number);
const batch = Number(flags.batch);
if (!Number.isInteger(batch) || batch < 1) throw new Error(`--batch must be a positive integer, got ${flags.batch}`);
const width = Number(flags.width);
if (!Number.isInteger(width) || width < 1) throw new Error(`--width must be a positive integer, got ${flags.width}`);
const releases = flags.release ? [await loadRelease(flags.release)] : [];
const parts = { storage: runSeeds, crowds: runCrowds };
if (flags.only && !["links", "large", ...Object.keys(parts)].includes(flags.only))
  throw new Error(`--only must be storage, crowds, links or large, got ${flags.only}`);
const runs = Object.keys(parts).flatMap((name) => ((flags.only ?? name) === name ? parts[name] : []));
const byRule = {};

/** @param {import("./model.mjs").Finding} finding */
function show({ seed, rule, text }) {
  byRule[rule] = (byRule[rule] ?? 0) + 1;
  console.log(`seed ${seed} breaks the rule "${rule}": ${text}`);
}

for (let done = 0; done < seeds && runs.length > 0; done += batch) {
  const count = Math.min(batch, seeds - done);
  const rateLimit = done % (4 * batch) === 0;
  const cluster = done % (3 * batch) === batch;
  const breaches = [];
  for (const run of runs) breaches.push(...(await run(first + done, count, { rateLimit, cluster, releases })));
  for (const breach of breaches) show(breach);
  console.log(`${done + count} seeds, breaches: ${JSON.stringify(byRule)}`);
}
if ((flags.only ?? "links") === "links") {
  let [done, worst] = [0, 0];
  const ended = (breach, overhead = 0) => {
    done++;
    worst = Math.max(worst, overhead);
    if (breach) show(breach);
    if (done % batch !== 0 && done < seeds) return;
    console.log(
      `${done} seeds on slow links, bytes up to ${worst.toFixed(2)} times, breaches: ${JSON.stringify(byRule)}`,
    );
  };
  await runLinks(first, seeds, { releases, width, ended });
  console.log(`${chats.late} of ${chats.all} small messages were late`);
  if (chats.late > Math.ceil(maxLateShare * chats.all)) byRule.wait ??= chats.late;
}
if ((flags.only ?? "large") === "large") {
  const count = flags.only ? seeds : Math.ceil(seeds / seedsPerLargeOne);
  const ended = (breach) => breach && show(breach);
  await runLarge(first, count, { releases, width: Math.ceil(width / 3), ended });
  console.log(`${count} seeds with large documents, breaches: ${JSON.stringify(byRule)}`);
}
if (stages.length > 0) console.log(`kills while moving logs: ${JSON.stringify(kills)}`);
if (faults.failovers > 0) console.log(`failovers: ${faults.failovers}`);
console.log(`exceptions of callbacks: ${JSON.stringify(exceptions)}`);
const missedStage = seeds >= seedsForAllStages && runs.includes(runSeeds) && Object.values(kills).includes(0);
const missed = missedStage || (seeds > 1 && runs.length > 0 && exceptions.logged === 0);
process.exit(seeds > 0 && !missed && Object.keys(byRule).length === 0 ? 0 : 1);
