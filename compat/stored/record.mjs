// Records the fixtures of a release with its own build.
// Usage: node compat/stored/record.mjs VERSION [KIND]...
import { Version } from "./build.mjs";
import { newFolder, pack } from "./fixture.mjs";
import { kinds } from "./kinds.mjs";

const [name, ...chosen] = process.argv.slice(2);
const version = new Version(name);
const build = version.build();

for (const kind of chosen.length > 0 ? chosen : Object.keys(kinds)) {
  if (!kinds[kind]) throw new Error(`the kind must be one of ${Object.keys(kinds).join(", ")}, got ${kind}`);
  if (!version.isAtLeast(kinds[kind])) continue;
  const { record } = await import(`./${kind}.mjs`);
  const fixture = { version, folder: newFolder(), facts: {} };
  await record(build, fixture);
  pack(kind, fixture);
  console.log(`recorded ${kind} of ${name}`);
}
process.exit(); // the recorded runtimes were abandoned, as in a crash
