// Builds the client and the node with small bounds on their caches, so that the first rounds fill them.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "../../../../workerd/deployment.mjs";

const esbuild = createRequire(`${root}web/`)("esbuild");

/** Multiplies the rounds and the bounds. */
export const scale = Number(process.env.ENDURANCE_SCALE ?? 1);

// The sources under test. Those of a release may lack some of the bounds.
const tree = process.env.ENDURANCE_TREE ?? root;
const few = 4 * scale;

/** By file, the new values of constants and fields. @type {Record<string, Record<string, number>>} */
const bounds = {
  "node/senderhandles.go": { minReusedHandles: few, handleRetention: 0 },
  "runtime/engine/numbers.go": { Peerings: few, Flows: few, PerMinute: 100_000 },
  "runtime/resolver/numbers.go": { Entries: 4 * few },
  "runtime/session/admission.go": { manyLanes: 3 * few },
  "runtime/session/handles.go": { minReusedHandles: few },
  // A full table waits for the sum of these two before it drops a peer whose departure no node reports.
  "runtime/session/idle.go": { retryTime: 1000 },
  "runtime/session/probe.go": { probeAfterIdle: 1000 },
  "runtime/session/numbers.go": { Sessions: 10 * few },
  "runtime/session/server.go": { serverPeerSessions: 14 },
  "web/src/api/stalls.ts": { maxGonePeers: few },
  "web/src/base/address.ts": { maxLately: few },
  "web/src/cloudflare/socket-state.ts": { maxDepartures: 2 * few },
  "web/src/core/machine.ts": { minJournal: 4096 * few },
  "web/src/core/packed.ts": { maxHandles: 4 * few },
  "web/src/layers/rooms/roster.ts": { maxDeparted: few },
  "web/src/layers/rooms/stored/cursor.ts": { maxMarks: few },
  "web/src/layers/rooms/stored/room-log.ts": { maxEarlyWriters: few },
  "web/src/transport/encryption/encrypted-relay.ts": { maxDerived: 2 * few },
  "web/src/transport/encryption/peer-table.ts": { maxDeparted: few, keysPerHandle: 0 },
  "web/src/transport/peers.ts": { maxFailures: few },
  "web/src/transport/signalling.ts": { maxEarly: few },
};

// The bundler never loads a file that has moved, so shrunkSource would not notice that its bounds are lost.
for (const file of Object.keys(bounds)) {
  assert.ok(existsSync(join(root, file)), `${file} has bounds, but does not exist`);
}

/** @param {string} file @returns {string} */
function shrunkSource(file) {
  let source = readFileSync(join(tree, file), "utf8");
  for (const [name, value] of Object.entries(bounds[file] ?? {})) {
    const definition = new RegExp(`(?<=\\b${name}(?::| +=) +)\\d[\\d_]*(?: \\* [\\d_]+)*`, "g");
    assert.ok(definition.test(source) || tree !== root, `${file} has no bound ${name}`);
    source = source.replace(definition, String(value));
  }
  return source;
}

// An export for meter.mjs.
const liveBytes = `//go:build wasip1
package main
import "runtime"
//go:wasmexport live_bytes
func liveBytes() int32 {
  var stats runtime.MemStats
  runtime.GC()
  runtime.ReadMemStats(&stats)
  return int32(stats.HeapAlloc)
}`;

/** Writes hyroute.wasm and the command into a folder. @param {string} folder */
export function buildPrograms(folder) {
  runGo(["run", "./wasm/build", join(folder, "hyroute.wasm")], "runtime/", folder);
  runGo(["build", "-ldflags=-s -w", "-o", join(folder, "hyroute"), "./cmd/hyroute"], "node/", folder);
}

/** @param {string[]} command @param {string} prefix of the files to shrink @param {string} folder for their copies */
function runGo(command, prefix, folder) {
  const meter = join(folder, "meter.go");
  writeFileSync(meter, liveBytes);
  const copies = { [join(tree, "wasm/meter.go")]: meter };
  for (const file of Object.keys(bounds).filter((name) => name.startsWith(prefix))) {
    if (tree !== root && !existsSync(join(tree, file))) continue;
    const copy = join(folder, file.replaceAll("/", "-"));
    writeFileSync(copy, shrunkSource(file));
    copies[join(tree, file)] = copy;
  }
  const overlay = join(folder, "overlay.json");
  writeFileSync(overlay, JSON.stringify({ Replace: copies }));
  const env = { ...process.env, GOFLAGS: `${process.env.GOFLAGS ?? ""} -overlay=${overlay}` };
  execFileSync("go", command, { cwd: tree, env });
}

/** Shrinks the bounds, and gives the client the maps and sets of meter.mjs. @type {import("esbuild").Plugin} */
const instrument = {
  name: "instrument",
  setup(build) {
    build.onLoad({ filter: /web\/src\/.*\.ts$/ }, ({ path }) => {
      const file = relative(tree, path);
      const source = shrunkSource(file).replace(/new (Map|Set)\b/g, `new (meteredClass($1, "${file}"))`);
      return { contents: `import { meteredClass } from "meter";${source}`, loader: "ts" };
    });
  },
};

/** Bundles a script of this folder. @param {string} script @param {string} outfile */
export async function buildScript(script, outfile) {
  await esbuild.build({
    absWorkingDir: fileURLToPath(new URL(".", import.meta.url)),
    entryPoints: [script],
    outfile,
    bundle: true,
    format: "esm",
    target: "es2022",
    external: ["node:*", "cloudflare:*", "*.wasm"],
    nodePaths: [join(tree, "web/node_modules")],
    alias: {
      meter: "./meter.mjs",
      hyroute: join(tree, "web/src/index.ts"),
      "hyroute/node": join(tree, "web/src/node/index.ts"),
      "hyroute/cloudflare": join(tree, "web/src/cloudflare/index.ts"),
      "hyroute/yjs": join(tree, "web/src/adapters/yjs/index.ts"),
    },
    plugins: [instrument],
  });
}
