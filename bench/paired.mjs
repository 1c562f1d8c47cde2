// Compares this checkout with the last release. Round trips, awaited sends, requests and bursts are measured in short
// turns (bin/bench -compare), and fail if their whole interval is more than 5% slower. Start-up and the CPU cost of a
// message at the core's ABI run for both builds back to back, and fail if a median ratio is more than 10% worse.
//
//   node bench/paired.mjs [--rounds 6] [--only relay,direct,nodejs,go,start,cold,long,door,door-go] [--built RELEASE]
//
// With --built, RELEASE is a built checkout, and this checkout and bin/bench are used as they are. `--built .` measures
// a build against itself.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { loadavg, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { median } from "./median.mjs";

/** @typedef {{ name: "release" | "current", root: string }} Build */
/** @typedef {[label: string, value: number][]} Figures */

const tolerance = 0.1;
const root = fileURLToPath(new URL("..", import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), "hyroute-paired-"));
process.on("exit", () => rmSync(scratch, { recursive: true }));

/** @param {string} cwd @param {string} program @param {string[]} args */
function run(cwd, program, ...args) {
  const env = { ...process.env, HYROUTE_BENCH_CACHE: scratch };
  return execFileSync(program, args, { cwd, env, encoding: "utf8", stdio: "pipe" });
}

/**
 * @param {string} part @param {string} path @param {Build} build
 * @returns {{ size?: number, case?: string, values: Record<string, number> }[]}
 */
function bench(part, path, build) {
  const out = join(root, "bin/paired.jsonl");
  rmSync(out, { force: true });
  const subject = ["-hyroute", join(build.root, "bin/hyroute"), "-web", join(build.root, "web/dist")];
  const settings = `-subjects hyroute-${path} -parts ${part} -rounds 1`.split(" ");
  run(root, "bin/bench", ...subject, ...settings, "-folder", join(scratch, build.name), "-out", out);
  const results = readFileSync(out, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  return results.filter((r) => r.part === part);
}

/** @param {Build} build @returns {Figures} */
function cachedStart(build) {
  const [{ values }] = bench("start", "direct", build);
  return [
    ["cached, first message", values.first],
    ["cached, first direct message", values.direct],
    ["after load(), first message", values["ahead first"]],
  ];
}

/** @param {Build} build @returns {Figures} */
function coldStart(build) {
  return bench("cold", "direct", build).flatMap((r) => [
    [`first visit, ${r.case}, first message`, r.values.ms],
    [`first visit, ${r.case}, first reply`, r.values.reply],
  ]);
}

/** @param {Build} build @returns {Figures} */
function longLinks(build) {
  return [100, 300].map((roundTrip) => {
    const megabytes = 12_000 / roundTrip;
    const ms = run(root, process.execPath, "bench/long-link.mjs", build.root, `${roundTrip}`, `${megabytes}`);
    return [`a new session's first ${megabytes} MB, ${roundTrip} ms from the node`, Number(ms)];
  });
}

/** @param {Build} build @returns {Figures} */
function door(build) {
  const output = run(build.root, process.execPath, "bench/door.mjs", "150000");
  return [...output.matchAll(/(\d+) together: ([\d.]+) us/g)].map((m) => [`ABI, V8, batch of ${m[1]}`, m[2] * 1000]);
}

/** @param {Build} build @returns {Figures} */
function doorGo(build) {
  const args = ["-test.run=^$", "-test.bench=Message", "-test.benchtime=30000x"];
  const output = run(build.root, join(scratch, `${build.name}.test`), ...args);
  const lines = output.matchAll(/^BenchmarkMessage\/(\S+?)(?:-\d+)?\s.*\s([\d.]+) cpu-ns\/msg\+end/gm);
  return [...lines].map((m) => [`ABI, ${m[1]}`, Number(m[2])]);
}

/** @type {Record<string, { unit: string, measure: (build: Build) => Figures }>} */
const parts = {
  start: { unit: "ms", measure: cachedStart },
  cold: { unit: "ms", measure: coldStart },
  long: { unit: "ms", measure: longLinks },
  door: { unit: "CPU ns", measure: door },
  "door-go": { unit: "CPU ns", measure: doorGo },
};
const contests = ["relay", "direct", "nodejs", "go"];
const all = [...contests, ...Object.keys(parts)].join();
const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "6" },
    only: { type: "string", default: all },
    built: { type: "string" },
  },
});
const rounds = Number(values.rounds);
const compared = values.only.split(",").filter((name) => contests.includes(name));
const chosen = values.only.split(",").filter((name) => !contests.includes(name));
if (!Number.isInteger(rounds) || rounds < 2 || !chosen.every((name) => Object.hasOwn(parts, name))) {
  console.error(`usage: node bench/paired.mjs [--rounds N] [--only ${all}] [--built RELEASE]`);
  process.exit(2);
}

console.error(`building; load average ${loadavg()[0]}`);
/** @type {Build[]} */
const builds = [
  { name: "release", root: values.built ? resolve(values.built) : run(root, "compat/release").trim() },
  { name: "current", root },
];
if (!values.built) {
  run(root, "make", "build", "needs", ...(chosen.includes("cold") ? ["bench/node_modules/.package-lock.json"] : []));
  run(join(root, "bench"), "go", "build", "-o", "../bin/bench", ".");
}
for (const build of builds) {
  if (chosen.includes("cold"))
    run(root, process.execPath, "bench/build.mjs", join(build.root, "web/dist"), join(scratch, build.name));
  if (chosen.includes("door-go"))
    run(build.root, "go", "test", "-c", "-trimpath", "-o", join(scratch, `${build.name}.test`), "./internal/machine");
}

if (compared.length > 0) {
  const args = ["-compare", compared.join(), "-rounds", `${rounds}`, "-other", builds[0].root];
  process.exitCode = spawnSync("bin/bench", args, { cwd: root, stdio: "inherit" }).status ?? 1;
  if (chosen.length === 0) process.exit();
  console.log();
}

/** @type {Record<string, { unit: string, release: number[], current: number[] }>} */
const samples = {};
for (let round = 1; round <= rounds; round++) {
  const start = Date.now();
  for (const name of chosen) {
    for (const build of builds) {
      const figures = parts[name].measure(build);
      if (figures.length === 0) throw new Error(`${name} gave no figures for ${build.name}`);
      for (const [label, value] of figures) {
        samples[label] ??= { unit: parts[name].unit, release: [], current: [] };
        samples[label][build.name].push(value);
      }
    }
  }
  builds.reverse();
  console.error(`round ${round} of ${rounds}: ${Math.round((Date.now() - start) / 1000)} s`);
}

console.log(`| Median of ${rounds} | Release | Current | Current / release (range) | |\n|---|---|---|---|---|`);
for (const [label, { unit, release, current }] of Object.entries(samples)) {
  const ratios = current.map((value, i) => value / release[i]);
  const ratio = median(ratios);
  const ok = ratio <= 1 + tolerance;
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  const medians = [release, current].map((series) => Math.round(median(series))).join(" | ");
  console.log(`| ${label} (${unit}) | ${medians} | ${ratio.toFixed(2)} (${range}) | ${ok ? "ok" : "SLOWER"} |`);
  if (!ok) process.exitCode = 1;
}
