// Opens one kind of the releases' fixtures with this checkout. Of a costly kind, that is only the oldest and the latest,
// unless TIER is long.
// Usage: node compat/stored/open.mjs KIND [VERSION]...
import { test } from "node:test";
import { isLong } from "../../internal/testbed/tier.mjs";
import { Version, versions } from "./build.mjs";
import { unpack } from "./fixture.mjs";
import { kinds } from "./kinds.mjs";

const [kind, ...names] = process.argv.slice(2);
const { open, close, concurrency = 1, costly = false } = await import(`./${kind}.mjs`);
const all = versions.filter((version) => version.isAtLeast(kinds[kind]));
const usual = costly && !isLong ? [all[0], all.at(-1)] : all;
const chosen = names.length > 0 ? names.map((name) => new Version(name)) : usual;

await test(kind, { concurrency }, async (t) => {
  if (close) t.after(close);
  const run = (version) => t.test(version.name, { timeout: 120_000 }, (t) => open(t, unpack(kind, version)));
  await Promise.all(chosen.map(run));
});
