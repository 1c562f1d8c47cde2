// Lets Node load the TypeScript sources as they are: `node --import ./test/typescript.mjs ...`.
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import module from "node:module";
import { isMainThread } from "node:worker_threads";
import { fileURLToPath } from "node:url";

// Each test file has its own process, which would start esbuild and transform the same sources again.
// `npm ci` empties this folder, so its contents do not outlast a release of esbuild.
const cache = fileURLToPath(new URL("../node_modules/.cache/typescript/", import.meta.url));

/** @type {(file: string) => string} */
function compile(file) {
  const source = readFileSync(file, "utf8");
  const options = { loader: "ts", target: "es2022", sourcefile: file, sourcemap: "inline" };
  const cached = cache + createHash("sha256").update(JSON.stringify(options)).update(source).digest("hex");
  if (existsSync(cached)) return readFileSync(cached, "utf8");
  const { transformSync } = module.createRequire(import.meta.url)("esbuild");
  const { code } = transformSync(source, options);
  const temporary = cache + randomUUID(); // no other process may read half a file
  mkdirSync(cache, { recursive: true });
  writeFileSync(temporary, code);
  renameSync(temporary, cached);
  return code;
}

export function load(url, context, next) {
  if (!url.endsWith(".ts")) return next(url, context);
  return { format: "module", source: compile(fileURLToPath(url)), shortCircuit: true };
}

if (isMainThread) {
  // Node.js 20 has only `register`, which starts a thread, and which 26 deprecates.
  if (module.registerHooks) module.registerHooks({ load });
  else module.register(import.meta.url);
}
