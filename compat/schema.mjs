// Compiles the type tests of a release against the current package.
// Usage: node schema.mjs RELEASE_ROOT EMPTY_FOLDER
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { assertMarkedErrors } from "../web/test/types/compile.mjs";

const [release, folder] = process.argv.slice(2);
const web = fileURLToPath(new URL("../web", import.meta.url));
const { programs } = await import(pathToFileURL(join(release, "web/test/types/compile.mjs")));

mkdirSync(join(folder, "node_modules"));
symlinkSync(web, join(folder, "node_modules/hyroute"));
// The double of a queue needs the changelog's upgrade step. TestDoubles compiles it with that step.
const files = Object.fromEntries(Object.entries(programs()).filter(([name]) => name !== "doubles.ts"));
assertMarkedErrors({ tsc: join(web, "node_modules/typescript/bin/tsc"), folder, files });
