// Opens one kind of the releases' fixtures with this checkout.
// Usage: node compat/stored/open.mjs KIND [VERSION]...
import { test } from "node:test";
import { Version, versions } from "./build.mjs";
import { unpack } from "./fixture.mjs";
import { kinds } from "./kinds.mjs";

const [kind, ...names] = process.argv.slice(2);
const chosen = names.length > 0 ? names.map((name) => new Version(name)) : versions;
const { open, close, concurrency = 1 } = await import(`./${kind}.mjs`);

await test(kind, { concurrency }, async (t) => {
  if (close) t.after(close);
  const run = (version) => t.test(version.name, { timeout: 120_000 }, (t) => open(t, unpack(kind, version)));
  await Promise.all(chosen.filter((version) => version.isAtLeast(kinds[kind])).map(run));
});
