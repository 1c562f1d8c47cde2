// Packs and installs the web package once for all test files, in the folder that is given.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { installTarball, pack } from "./workspace.mjs";

const [prepared] = process.argv.slice(2);
cpSync(await pack(), join(prepared, "hyroute.tgz"));
cpSync(await installTarball("app"), join(prepared, "app"), { recursive: true, verbatimSymlinks: true });
