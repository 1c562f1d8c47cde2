// The model test of documents.
// Usage: node test/documents/run.mjs [--only storage|crowds] [--release VERSION=DIRECTORY]... SEEDS [FIRST_SEED]
import { parseArgs } from "node:util";
import { runCrowds, runSeeds } from "./model.mjs";
import { kills, stages } from "./site.mjs";
import { loadRelease } from "./versions.mjs";

const batch = 100;
const options = { only: { type: "string" }, release: { type: "string", multiple: true, default: [] } };
const { values: flags, positionals } = parseArgs({ options, allowPositionals: true });
const [seeds, first = 1] = positionals.map(Number);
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
const missed = seeds >= 5 * batch && Object.values(kills).includes(0);
process.exit(seeds > 0 && !missed && Object.keys(byRule).length === 0 ? 0 : 1);
