// Prints the download sizes of the built web package, and exits with 1 if one is over its budget.
// With --baseline it also builds an empty Go module the same way, to show how much of the module is Go's runtime.
// Given files, it prints their sizes instead.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { brotliCompressSync, constants } from "node:zlib";

// These budgets do not rise: a change that needs more must save as much elsewhere.
const scriptBudget = 132_000;
const moduleBudget = 662_000;

const options = { baseline: { type: "boolean" } };
const { values: flags, positionals: files } = parseArgs({ options, allowPositionals: true });
const root = fileURLToPath(new URL("../..", import.meta.url));
const dist = join(root, "web/dist");

/** @type {(label: string, raw: number | string, brotli: number | string, note?: string) => void} */
function row(label, raw, brotli, note = "") {
  console.log(`${label.padEnd(36)}${String(raw).padStart(10)}${String(brotli).padStart(10)}  ${note}`.trimEnd());
}

/** @type {(name: string, budget?: number) => void} */
function report(name, budget) {
  const [raw, brotli] = ["", ".br"].map((suffix) => statSync(join(dist, name + suffix)).size);
  const over = brotli > budget;
  if (over) process.exitCode = 1;
  row(name, raw, brotli, budget ? `budget ${budget}${over ? ": TOO LARGE" : ""}` : "");
}

/** @type {(label: string, file: string) => void} */
function reportFile(label, file) {
  const bytes = readFileSync(file);
  const params = { [constants.BROTLI_PARAM_QUALITY]: 11, [constants.BROTLI_PARAM_LGWIN]: 24 };
  row(label, bytes.length, brotliCompressSync(bytes, { params }).length);
}

function reportBaseline() {
  const folder = mkdtempSync(join(tmpdir(), "hyroute-size-"));
  try {
    const file = join(folder, "empty.wasm");
    execFileSync("go", ["run", "./wasm/build", "-program", "./wasm/size/empty", file], { cwd: root, stdio: "inherit" });
    reportFile("empty Go module, optimized alike", file);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function reportPackage() {
  report("hyroute.wasm", moduleBudget);
  if (flags.baseline) reportBaseline();
  report("hyroute.js", scriptBudget);
  for (const name of readdirSync(dist)) if (/^(?!page-|hyroute\.js).*\.js$/.test(name)) report(name);
}

row("", "bytes", "brotli");
for (const file of files) reportFile(file, file);
if (files.length === 0) reportPackage();
