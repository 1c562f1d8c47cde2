// What Cloudflare's tools need to run in a test.
import { spawnSync } from "node:child_process";
import { dirname, join } from "node:path";
import { needs } from "../../internal/testbed/tier.mjs";
import { folder, run } from "./workspace.mjs";

/** With these, wrangler contacts nobody. The banner includes the update check. */
export const offline = [
  "WRANGLER_SEND_METRICS=false",
  "WRANGLER_SEND_ERROR_REPORTS=false",
  "WRANGLER_HIDE_BANNER=true",
  "CLOUDFLARE_CF_FETCH_ENABLED=false",
  `XDG_CONFIG_HOME=${folder("config")}`,
];

const [major, minor] = process.versions.node.split(".").map(Number);
const isRecent = major > 22 || (major === 22 && minor >= 19);

/** The options of a test that calls `recentNodeFolder`. */
export const needsRecentNode = () =>
  needs("Node.js 22.19 or micromamba", isRecent || spawnSync("micromamba", ["--version"]).status === 0);

/** The folder of a `node` that the latest wrangler accepts. If this one is too old, it comes from conda-forge. */
export async function recentNodeFolder() {
  if (isRecent) return dirname(process.execPath);
  const parent = folder("conda");
  const prefix = join(parent, "node");
  await run(parent, ["micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", "nodejs=22"]);
  return join(prefix, "bin");
}
