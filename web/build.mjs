// Builds web/dist: the npm package and the demo page. With --no-compress it skips the .br files, which only servers use.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { brotliCompressSync, constants } from "node:zlib";
import { build } from "esbuild";

const { values: flags } = parseArgs({ options: { "no-compress": { type: "boolean" } } });
const web = fileURLToPath(new URL(".", import.meta.url));
const dist = join(web, "dist");
const manifest = JSON.parse(readFileSync(join(web, "package.json"), "utf8"));

/** @type {import("esbuild").BuildOptions} */
const common = {
  absWorkingDir: web,
  outdir: "dist",
  bundle: true,
  minify: true,
  format: "esm",
  platform: "browser",
  target: "es2022",
  legalComments: "none",
  logLevel: "warning",
};

/** The output name of each entry point, by source file. An export's `types` path mirrors the path of its source. */
const exported = new Map(
  Object.values(manifest.exports)
    .filter((target) => target.default?.endsWith(".js"))
    .map((target) => [
      target.types.replace(/^.\/dist\/types(.*)\.d\.ts$/, "src$1.ts"),
      basename(target.default, ".js"),
    ]),
);

/**
 * Bundles the library. Each dynamic import becomes a file with a stable name, because pages preload them by name.
 * @returns {Promise<import("esbuild").Metafile>}
 */
async function buildLibrary() {
  const external = [...Object.keys(manifest.peerDependencies), "cloudflare:*", "*.wasm"];
  const options = { ...common, external, splitting: true, metafile: true, chunkNames: "chunk-[hash]" };
  const found = await build({ ...options, entryPoints: [...exported.keys()], write: false, ignoreAnnotations: true });
  const entryPoints = Object.values(found.metafile.outputs)
    .flatMap((output) => output.entryPoint ?? [])
    .filter((source) => source.startsWith("src/"))
    .map((source) => ({ in: source, out: exported.get(source) ?? basename(source, ".ts") }));
  await build({ ...common, entryPoints: ["src/stay.ts"], format: "iife" });
  const plugins = [
    shareMainChunk(entryPoints.filter(({ out }) => out !== "hyroute").map((entry) => join(web, entry.in))),
  ];
  return (await build({ ...options, entryPoints, plugins, ignoreAnnotations: true })).metafile;
}

/**
 * esbuild makes a chunk for each combination of entry points that share code, which cuts the main code into many small
 * requests. A lazy file only ever loads after the main code, and declaring that keeps the main code in one chunk.
 * @param {string[]} lazyFiles
 * @returns {import("esbuild").Plugin}
 */
function shareMainChunk(lazyFiles) {
  const importMain = `import ${JSON.stringify(join(web, "src/index.ts"))};`;
  return {
    name: "share-main-chunk",
    setup: (build) =>
      build.onLoad({ filter: /\.ts$/ }, ({ path }) =>
        lazyFiles.includes(path) ? { contents: importMain + readFileSync(path, "utf8"), loader: "ts" } : undefined,
      ),
  };
}

/** @param {import("esbuild").Metafile} library */
async function buildPage(library) {
  /** @type {import("esbuild").Plugin} */
  const useBuiltLibrary = {
    name: "use-built-library",
    setup: (build) =>
      build.onResolve({ filter: /\/src\/index\.ts$/ }, () => ({ path: "./hyroute.js", external: true })),
  };
  // "sideEffects": false in package.json is about the library. The page does import a file for its effect.
  await build({
    ...common,
    ignoreAnnotations: true,
    entryPoints: ["page/page.ts", "page/page.css"],
    plugins: [useBuiltLibrary],
  });

  // Without these, the browser needs another round trip to discover the shared chunks.
  const preload = (name) => `<link rel="modulepreload" href="${name}">`;
  const chunks = library.outputs["dist/hyroute.js"].imports.filter(({ kind }) => kind === "import-statement");
  const links = ["hyroute.js", ...chunks.map(({ path }) => basename(path))].map(preload).join("\n  ");
  const html = readFileSync(join(web, "../index.html"), "utf8");
  writeFileSync(join(dist, "index.html"), html.replace(preload("hyroute.js"), links));
}

/**
 * Collects the licences of the bundled libraries, which require that their notices are passed on.
 * @param {import("esbuild").Metafile} library
 */
function writeLicenses(library) {
  const folders = Object.keys(library.inputs).flatMap(
    (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const notices = [...new Set(folders)].sort().map((folder) => {
    return `${folder.split("node_modules/").at(-1)}\n\n${readFileSync(join(web, folder, "LICENSE"), "utf8")}`;
  });
  writeFileSync(join(dist, "THIRD-PARTY-LICENSES"), notices.join("\n\n"));
  copyFileSync(join(web, "../LICENSE"), join(dist, "LICENSE"));
}

function buildTypes() {
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc");
  execFileSync(process.execPath, [tsc, "-p", join(web, "tsconfig.types.json")], { stdio: "inherit" });
}

/** Writes a .br beside each served file. The module takes seconds to compress, so the last build's results are reused. */
function compress() {
  const cache = join(web, "node_modules/.cache/brotli");
  mkdirSync(cache, { recursive: true });
  const unused = new Set(readdirSync(cache));
  for (const name of readdirSync(dist).filter((name) => /\.(js|css|html|wasm)$/.test(name))) {
    const bytes = readFileSync(join(dist, name));
    const hash = createHash("sha256").update(bytes).digest("hex");
    const cached = join(cache, hash);
    if (!existsSync(cached)) {
      const params = {
        [constants.BROTLI_PARAM_QUALITY]: 11,
        [constants.BROTLI_PARAM_LGWIN]: 24,
        [constants.BROTLI_PARAM_SIZE_HINT]: bytes.length,
      };
      writeFileSync(`${cached}.tmp`, brotliCompressSync(bytes, { params }));
      renameSync(`${cached}.tmp`, cached);
    }
    copyFileSync(cached, join(dist, `${name}.br`));
    unused.delete(hash);
  }
  for (const name of unused) rmSync(join(cache, name), { force: true });
}

rmSync(dist, { recursive: true, force: true });
mkdirSync(dist);
const library = await buildLibrary();
await buildPage(library);
writeLicenses(library);
copyFileSync(join(web, "../bin/hyroute.wasm"), join(dist, "hyroute.wasm"));
buildTypes();
if (!flags["no-compress"]) compress();
