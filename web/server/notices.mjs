// Prints the licence notices of the command for a platform.
import { commandNotices } from "../licenses.mjs";

const [platform] = process.argv.slice(2);
if (!platform) throw new Error("usage: node notices.mjs GOOS/GOARCH");
process.stdout.write(commandNotices(platform));
