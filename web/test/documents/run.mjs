// The model test of documents.
// Usage: node test/documents/run.mjs [--only storage|crowds] [--release VERSION=DIRECTORY]... [--batch N]
//   SEEDS [FIRST_SEED]
// A batch of seeds runs side by side. With less than a core, 100 of them miss the clients' deadlines; use 20.
import { parseArgs } from "node:util";
import { exceptions } from "../../../internal/testbed/thrower.mjs";
import { runCrowds, runSeeds } from "./model.mjs";
import { kills, stages } from "./site.mjs";
import { loadRelease } from "./versions.mjs";

// So many seeds kill the node at every stage of moving a log.
const seedsForAllStages = 500;
const options = {
  only: { type: "string" },
  release: { type: "string", multiple: true, default: [] },
  batch: { type: "string", default: "100" },
};
const { values: flags, positionals } = parseArgs({ options, allowPositionals: true });
const [seeds, first = 1] = positionals.map(Number);
const batch = Number(flags.batch);
if (!Number.isInteger(batch) || batch < 1) throw new Error(`--batch must be a positive integer, got ${flags.batch}`);
const releases = await Promise.all(flags.release.map(loadRelease));
const parts = { storage: runSeeds, crowds: runCrowds };
const runs = flags.only ? [parts[flags.only]] : Object.values(parts);
const byRule = {};
for (let done = 0; done < seeds; done += batch) {
  const count = Math.min(batch, seeds - done);
  const rateLimit = done % (4 * batch) === 0;
  const breaches = [];
  for (const run of runs) breaches.push(...(await run(first + done, count, { rateLimit, releases })));
  for (const { seed, rule, text } of breaches) {
    byRule[rule] = (byRule[rule] ?? 0) + 1;
    console.log(`seed ${seed} breaks the rule "${rule}": ${text}`);
  }
  console.log(`${done + count} seeds, breaches: ${JSON.stringify(byRule)}`);
}
if (stages.length > 0) console.log(`kills while moving logs: ${JSON.stringify(kills)}`);
console.log(`exceptions of callbacks: ${JSON.stringify(exceptions)}`);
const missedStage = seeds >= seedsForAllStages && Object.values(kills).includes(0);
const missed = missedStage || (seeds > 1 && exceptions.logged === 0);
process.exit(seeds > 0 && !missed && Object.keys(byRule).length === 0 ? 0 : 1);
