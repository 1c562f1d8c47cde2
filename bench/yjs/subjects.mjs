// What the benchmark compares. Each subject is a server, and a client that uses only documented calls.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { startHocuspocus, startHyroute, startHyrouteCluster } from "./servers.mjs";

/**
 * @typedef {object} Client
 * @property {string} name
 * @property {"hocuspocus" | "hyroute"} client
 * @property {string} dist the build of hyroute's client
 * @property {boolean} [direct] whether its tabs connect to each other
 */
/** @typedef {import("./servers.mjs").Server & Client} Subject */

const release = "0.9.0";

/** @type {Record<string, { parts?: string[], start(folder: string): Promise<Partial<Subject>> }>} */
const known = {
  hocuspocus: { start: async (folder) => ({ ...(await startHocuspocus(folder)), client: "hocuspocus" }) },
  [release]: { parts: ["visits", "opening", "editors", "large"], start: startRelease },
  hyroute: { start: startHyroute },
  "hyroute-cluster": { parts: ["editors"], start: startHyrouteCluster },
};

export const subjectNames = Object.keys(known);

/** @param {string} name @param {string} part */
export const takesPart = (name, part) => known[name].parts?.includes(part) ?? true;

/** @type {(name: string, dist: string, folder: string) => Promise<Subject>} */
export async function startSubject(name, dist, folder) {
  return { name, client: "hyroute", dist, ...(await known[name].start(folder)) };
}

/** @param {string} folder */
async function startRelease(folder) {
  const script = fileURLToPath(new URL("../../compat/release", import.meta.url));
  const root = execFileSync(script, [release], { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
  return { ...(await startHyroute(folder, join(root, "bin/hyroute"))), dist: join(root, "web/dist"), direct: true };
}
