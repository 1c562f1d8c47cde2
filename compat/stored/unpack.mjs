// Copies a fixture to an existing folder.
// Usage: node compat/stored/unpack.mjs KIND VERSION FOLDER
import { Version } from "./build.mjs";
import { unpack } from "./fixture.mjs";

const [kind, name, folder] = process.argv.slice(2);
unpack(kind, new Version(name), folder);
