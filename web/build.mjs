// Builds web/dist: the npm package, the demo page and the console.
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
import { createRequire, isBuiltin } from "node:module";
import { basename, dirname, extname, join, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";
import { build } from "esbuild";
import { goNotices, npmNotices } from "./licenses.mjs";
import { collectManual, linkMentions } from "./manual.mjs";

const web = fileURLToPath(new URL(".", import.meta.url));
const dist = join(web, "dist");
// A node serves no hidden folder, so the console does not appear beside the demo page without --console.
const consoleFolder = ".console";
const module = join(web, "../bin/hyroute.wasm");
const manifest = JSON.parse(readFileSync(join(web, "package.json"), "utf8"));
// The dependencies use these only if they are installed.
const optionalPackages = ["bufferutil", "utf-8-validate", "supports-color"];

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

/**
 * "sideEffects": false in package.json is about the library. The page imports a file for its effect.
 * Ignoring all annotations instead would bundle every algorithm of the cryptography packages.
 * @type {import("esbuild").Plugin}
 */
const keepImports = {
  name: "keep-imports",
  setup: (build) =>
    build.onResolve({ filter: /\.ts$/ }, ({ path, resolveDir }) => ({
      path: resolve(resolveDir, path),
      sideEffects: true,
    })),
};

/** The source file of each script. */
const scripts = {
  hyroute: "index.ts",
  "fallback-ciphers": "base/fallback-ciphers.ts",
  cloudflare: "cloudflare/index.ts",
  node: "node/index.ts",
  react: "adapters/react/index.ts",
  yjs: "adapters/yjs/index.ts",
  "yjs-preload": "adapters/yjs-preload/index.ts",
  "yjs-react": "adapters/yjs-react/index.ts",
};

/**
 * The scripts of the `node` condition. They are not minified, so that a stack has real names and an uncaught error
 * prints a short line. They import only each other, so a program has one copy of each class.
 */
const nodeScripts = {
  "hyroute-node": "node/main.ts",
  "cloudflare-node": scripts.cloudflare,
  "node-node": scripts.node,
  "react-node": scripts.react,
  "yjs-node": scripts.yjs,
  "yjs-preload-node": scripts["yjs-preload"],
  "yjs-react-node": scripts["yjs-react"],
};

/** The scripts for React Native. They have the same names in a folder of their own, so they import each other. */
const reactNativeScripts = {
  hyroute: "react-native.ts",
  react: scripts.react,
  yjs: scripts.yjs,
  "yjs-preload": scripts["yjs-preload"],
  "yjs-react": scripts["yjs-react"],
};

/**
 * Has a script import from the others what must exist only once. Helpers without state are copied instead.
 * @param {string} name
 * @returns {import("esbuild").Plugin}
 */
function importOthers(name) {
  const forNode = name in nodeScripts;
  const main = forNode ? "./hyroute-node.js" : "./hyroute.js";
  const isMain = main === `./${name}.js`;
  const siblings = Object.entries({ ...scripts, ...(forNode && nodeScripts) });
  const others = Object.fromEntries(siblings.map(([script, source]) => [source, `./${script}.js`]));
  others["node/copies.js"] = "./server/copies.js";
  others["index.ts"] = isMain ? undefined : main;
  // The script that preloads a document runs before the client has arrived.
  others["base/hyroute-error.ts"] = isMain || name.startsWith("yjs-preload") ? undefined : main;
  const renamed = `export { _StoredSession as StoredSession } from "${main}";`;
  return {
    name: "import-others",
    setup(build) {
      build.onResolve({ filter: /\.[jt]s$/ }, ({ path, resolveDir, kind }) => {
        const source = relative(join(web, "src"), resolve(resolveDir, path)).replaceAll(sep, "/");
        const script = path === main ? main : others[source];
        return script && kind !== "entry-point" ? { path: script, external: true } : undefined;
      });
      if (!isMain) build.onLoad({ filter: /stored-session\.ts$/ }, () => ({ contents: renamed }));
    },
  };
}

/**
 * Bundles each script into one file.
 * @returns {Promise<string[]>} the bundled source files
 */
async function buildLibrary() {
  const external = [...Object.keys(manifest.peerDependencies), "cloudflare:*", "*.wasm"];
  await build({ ...common, entryPoints: ["src/storage/stay.ts"], format: "iife" });
  const buildEach = (sources, options) =>
    Object.entries(sources).map(([out, source]) => {
      const entryPoints = [{ in: `src/${source}`, out }];
      return build({ ...common, ...options, external, entryPoints, metafile: true, plugins: [importOthers(out)] });
    });
  // React Native's Babel preset lacks some of the newer class syntax.
  const forReactNative = { outdir: "dist/react-native", target: "es2020" };
  const builds = [
    ...buildEach(scripts, {}),
    ...buildEach(nodeScripts, { minify: false }),
    ...buildEach(reactNativeScripts, forReactNative),
  ];
  return (await Promise.all(builds)).flatMap(({ metafile }) => Object.keys(metafile.inputs));
}

/**
 * Writes the script that src/node/copies.d.ts describes. It imports nothing, so that every bundler accepts it.
 * @returns {Promise<string[]>} the bundled source files
 */
async function buildCopies() {
  const loaders = Object.keys(manifest.dependencies).map((name) => `"${name}": () => require("${name}")`);
  const contents = `
    export const packageCopies = { ${loaders.join(", ")} };
    export const moduleCopy = () => "${readFileSync(join(dist, "hyroute.wasm.br"), "base64")}";`;
  /** @type {import("esbuild").Plugin} */
  const importNothing = {
    name: "import-nothing",
    setup(build) {
      build.onResolve({ filter: /^[^.]/ }, ({ path }) =>
        isBuiltin(path) || optionalPackages.includes(path) ? { path, namespace: "outside" } : undefined,
      );
      build.onLoad({ filter: /./, namespace: "outside" }, ({ path }) => ({
        contents: isBuiltin(path)
          ? `module.exports = process.getBuiltinModule("${path}");`
          : `throw new Error("${path} is left out");`,
      }));
    },
  };
  const { metafile } = await build({
    ...common,
    platform: "node",
    stdin: { contents, resolveDir: web },
    outdir: undefined,
    outfile: "dist/server/copies.js",
    metafile: true,
    plugins: [importNothing],
  });
  return Object.keys(metafile.inputs);
}

/** Bundles the package once more, as the CommonJS set-up file for Jest. */
async function buildForJest() {
  /**
   * Jest runs the installed package, which needs no copies.
   * @type {import("esbuild").Plugin}
   */
  const withoutCopies = {
    name: "without-copies",
    setup(build) {
      build.onResolve({ filter: /\/copies\.js$/ }, ({ path }) => ({ path, namespace: "none" }));
      build.onLoad({ filter: /./, namespace: "none" }, () => ({ contents: "module.exports = {};" }));
    },
  };
  await build({
    ...common,
    entryPoints: ["src/node/jest.cjs"],
    outExtension: { ".js": ".cjs" },
    format: "cjs",
    minify: false,
    external: [...Object.keys(manifest.peerDependencies), "@jest/globals", "node:*"],
    banner: { js: '"use strict";const moduleUrl = require("node:url").pathToFileURL(__filename).href;' },
    define: { "import.meta.url": "moduleUrl" },
    plugins: [withoutCopies],
  });
}

/**
 * Bundles a page as an application would: each file but index.html has a hash in its name.
 * @param {string} name the folder of the sources, and the name of the script and style sheet in it
 * @param {{ template: string, outdir: string, splitting?: boolean, plugins?: import("esbuild").Plugin[] }} options
 * @returns {Promise<string[]>} the bundled source files
 */
async function buildPage(name, { template, outdir, splitting, plugins = [] }) {
  mkdirSync(outdir, { recursive: true });
  const hash = createHash("sha256").update(readFileSync(module)).digest("hex");
  const hashedModule = `hyroute-${hash.slice(0, 16)}.wasm`;
  copyFileSync(module, join(outdir, hashedModule));
  /** @type {import("esbuild").Plugin} */
  const useHashedModule = {
    name: "use-hashed-module",
    setup: (build) =>
      build.onLoad({ filter: /module-loader\.ts$/ }, ({ path }) => ({
        contents: readFileSync(path, "utf8").replace('"./hyroute.wasm"', `"./${hashedModule}"`),
        loader: "ts",
      })),
  };
  const entryPoints = [`${name}/${name}.ts`, `${name}/${name}.css`];
  const { metafile } = await build({
    ...common,
    outdir,
    splitting,
    metafile: true,
    entryPoints,
    entryNames: "[name]-[hash]",
    plugins: [...plugins, keepImports, useHashedModule],
  });
  let html = readFileSync(join(web, template), "utf8").replace('"hyroute.wasm"', `"${hashedModule}"`);
  for (const [output, { entryPoint }] of Object.entries(metafile.outputs))
    if (entryPoints.includes(entryPoint)) html = html.replace(`"${name}${extname(output)}"`, `"${basename(output)}"`);
  writeFileSync(join(outdir, "index.html"), html);
  return Object.keys(metafile.inputs);
}

function buildConsole() {
  /** @type {import("esbuild").Plugin} */
  const acceptInvalidJson = {
    name: "accept-invalid-json",
    setup: (build) =>
      build.onResolve({ filter: /^\.\/delivered\.ts$/ }, () => ({ path: join(web, "console/delivered.ts") })),
  };
  return buildPage("console", {
    template: "console/index.html",
    outdir: join(dist, consoleFolder),
    splitting: true,
    plugins: [acceptInvalidJson],
  });
}

/**
 * Writes the notices for everything in dist: the module, the scripts and the pages.
 * @param {string[]} bundled the bundled source files
 */
function writeLicenses(bundled) {
  writeFileSync(join(dist, "THIRD-PARTY-LICENSES"), goNotices("./wasm", "wasip1/wasm") + npmNotices(bundled, web));
  copyFileSync(join(web, "../LICENSE"), join(dist, "LICENSE"));
}

function buildTypes() {
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc");
  execFileSync(process.execPath, [tsc, "-p", join(web, "tsconfig.types.json")], { stdio: "inherit" });
  writeFileSync(join(dist, "types/jest.d.cts"), "export {};\n");
}

/** Copies the manual into the package, and links the doc comments to that copy. */
function writeManual() {
  const folder = join(dist, "manual");
  const manual = collectManual();
  for (const [path, content] of manual) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  const declarations = readdirSync(join(dist, "types"), { recursive: true }).filter((name) => name.endsWith(".d.ts"));
  for (const name of declarations) {
    const path = join(dist, "types", name);
    const way = relative(dirname(path), folder).replaceAll(sep, "/");
    writeFileSync(path, linkMentions(readFileSync(path, "utf8"), manual, way));
  }
}

/** Writes a .br beside each served file. The module takes seconds to compress, so the last build's results are reused. */
function compress() {
  const cache = join(web, "node_modules/.cache/brotli");
  mkdirSync(cache, { recursive: true });
  const unused = new Set(readdirSync(cache));
  const consoleFiles = readdirSync(join(dist, consoleFolder)).map((name) => join(consoleFolder, name));
  for (const name of [...readdirSync(dist), ...consoleFiles].filter((name) => /\.(js|css|html|wasm)$/.test(name))) {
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
const [demoPage, consolePage] = await Promise.all([
  buildPage("page", { template: "../index.html", outdir: dist }),
  buildConsole(),
  buildForJest(),
]);
copyFileSync(module, join(dist, "hyroute.wasm"));
buildTypes();
writeManual();
compress();
const copied = await buildCopies();
writeLicenses([...library, ...copied, ...demoPage, ...consolePage]);
